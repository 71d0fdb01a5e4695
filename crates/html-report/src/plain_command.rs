//! The command that repeats a failure for somebody who has only the suite.

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::argv::quote_meta;
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_model::secrets::redact_arguments;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_reader::{TargetRun, Test, TestRole};
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_text::shell::quote_word;

/// Flags that the command sets itself, or that name the files of the author's machine.
const REPLACED_FLAGS: [&str; 13] = [
    "ginkgo.seed",
    "ginkgo.focus",
    "ginkgo.skip",
    "ginkgo.label-filter",
    "ginkgo.focus-file",
    "ginkgo.skip-file",
    "ginkgo.json-report",
    "ginkgo.junit-report",
    "kubeconfig",
    "context",
    "kubectl-path",
    "report-dir",
    "report-prefix",
];

/// Suite nodes and the tests of plugins cannot be run alone, and a shell argument cannot contain NUL.
pub(crate) fn can_run_alone(test: &Test) -> bool {
    test.role == TestRole::Test && !is_plugin_test(&test.name) && !test.name.contains('\0')
}

/// The command that runs one spec of a target with the run's seed and arguments: `e2e.test` for Kubernetes, and `ginkgo`
/// in the suite's directory for any other. `None` for anything but a spec, and if the target's report was not read.
pub fn plain_command(
    run: &RunJson,
    target: &TargetJson,
    results: &TargetRun,
    test: &Test,
) -> Option<String> {
    if !can_run_alone(test) {
        return None;
    }
    let description = &results.suites.first()?.suite_description;
    // Releases before 0.3 have stored secrets among the arguments.
    let mut arguments = redact_arguments(&target.suite.as_ref()?.arguments);
    take_flag_values(&mut arguments, &REPLACED_FLAGS);
    // Escapes keep the pattern on one line, and free of characters that outputs replace.
    let mut focus = "^".to_owned();
    for character in quote_meta(&format!("{description} {}", test.name)).chars() {
        if character.is_control() {
            focus += &format!("\\x{{{:x}}}", u32::from(character));
        } else {
            focus.push(character);
        }
    }
    let focus = quote_word(&(focus + "$"));
    let arguments: String = arguments.iter().map(|word| format!(" {}", quote_word(word))).collect();
    let seed = run.seed;
    Some(if description == KUBERNETES_SUITE {
        format!(
            "./e2e.test --kubeconfig=\"$KUBECONFIG\" --ginkgo.seed={seed} --ginkgo.focus={focus}{arguments}"
        )
    } else if arguments.is_empty() {
        format!("ginkgo --seed={seed} --focus={focus}")
    } else {
        format!("ginkgo --seed={seed} --focus={focus} . --{arguments}")
    })
}
