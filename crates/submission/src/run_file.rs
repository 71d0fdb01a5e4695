//! Generates the run file (Multibeam's YAML configuration) with which the reader of a submission selects the same specs.

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_run_format::run_json::{RunJson, SuiteJson, TargetJson};

use crate::paths::portable_arguments;

/// Left out of the run file's `args`, because the seed has its own top-level key.
const SEED_FLAG: &str = "--ginkgo.seed=";

/// Repeatable flags, each with the run file key that replaces it.
const LIST_FLAGS: [(&str, &str); 2] = [("--ginkgo.focus=", "focus"), ("--ginkgo.skip=", "skip")];
const LABEL_FILTER: &str = "--ginkgo.label-filter=";

/// The flag for the path of `kubectl`, if it is not on the `PATH`.
pub(crate) const KUBECTL_PATH_FLAG: &str = "--kubectl-path=";

/// A copy of the suite description whose arguments have no machine-specific paths.
pub(crate) fn with_portable_paths(suite: &SuiteJson) -> SuiteJson {
    let mut arguments = suite.arguments.clone();
    if let Some(path) = take_flag_values(&mut arguments, &["kubectl-path"]).pop() {
        let path = if path.starts_with('/') { "./kubectl" } else { &path };
        arguments.push(format!("{KUBECTL_PATH_FLAG}{path}"));
    }
    SuiteJson { arguments: portable_arguments(&arguments), ..suite.clone() }
}

/// A run file for the same run, on clusters with the same names. Strings are written as JSON, which is also
/// valid YAML.
pub(crate) fn render_run_file(run: &RunJson, target: &TargetJson, suite: &SuiteJson) -> String {
    let mut text = String::from("apiVersion: multibeam.dev/v1\nkind: Run\n");
    // If the run used `--mode`, that flag selects the specs, so the run file must not.
    let has_mode = run.mode.is_some();
    if run.requests_certification() && !has_mode {
        text.push_str("certified: true\n");
    }
    text.push_str(&format!("seed: {}\nsuite:\n  binary: ./e2e.test\n", run.seed));
    for (flag, key) in LIST_FLAGS {
        write_list(&mut text, key, &flag_values(suite, flag), has_mode);
    }
    if !has_mode && let Some(filter) = flag_values(suite, LABEL_FILTER).first() {
        text.push_str(&format!("  labelFilter: {}\n", quoted(filter)));
    }
    let has_no_setting = |argument: &&str| {
        let flags = LIST_FLAGS.iter().map(|(flag, _)| *flag).chain([SEED_FLAG, LABEL_FILTER]);
        !flags.into_iter().any(|flag| argument.starts_with(flag))
    };
    let extra_args: Vec<&str> =
        suite.arguments.iter().map(String::as_str).filter(has_no_setting).collect();
    write_list(&mut text, "args", &extra_args, false);
    text.push_str(&format!("targets:\n  - name: {}\n    clusters:\n", quoted(&target.name)));
    for (number, cluster) in (1..).zip(&target.clusters) {
        let kubeconfig = format!("./cluster-{number}.kubeconfig");
        text.push_str(&format!("      - name: {}\n", quoted(cluster)));
        text.push_str(&format!("        kubeconfig: {kubeconfig}\n"));
    }
    text
}

/// The values of a flag among the suite's arguments, in their order.
pub(crate) fn flag_values<'a>(suite: &'a SuiteJson, flag: &str) -> Vec<&'a str> {
    suite.arguments.iter().filter_map(|argument| argument.strip_prefix(flag)).collect()
}

fn write_list(text: &mut String, key: &str, values: &[&str], omit: bool) {
    if values.is_empty() || omit {
        return;
    }
    let values: Vec<String> = values.iter().map(|value| quoted(value)).collect();
    text.push_str(&format!("  {key}: [{}]\n", values.join(", ")));
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
