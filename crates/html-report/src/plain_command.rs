//! The command that repeats a failure for somebody who has only the suite.

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::argv::quote_meta;
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_model::run::stored::is_worker_variable;
use multibeam_model::secrets::redact_arguments;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_reader::{TargetRun, Test, TestRole};
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_text::is_unsafe;
use multibeam_text::shell::quote_word;

/// Flags that the command sets itself, or that name the files of the author's machine.
const REPLACED_FLAGS: [&str; 8] = [
    "ginkgo.seed",
    "ginkgo.json-report",
    "ginkgo.junit-report",
    "kubeconfig",
    "context",
    "kubectl-path",
    "report-dir",
    "report-prefix",
];

/// The flags that select specs.
const FILTER_FLAGS: [&str; 5] =
    ["ginkgo.focus", "ginkgo.skip", "ginkgo.label-filter", "ginkgo.focus-file", "ginkgo.skip-file"];

/// Suite nodes and the tests of plugins cannot be run alone, and a shell argument cannot contain NUL.
pub(crate) fn can_run_alone(test: &Test) -> bool {
    test.role == TestRole::Test && !is_plugin_test(&test.name) && !test.name.contains('\0')
}

/// The command that repeats a failure of a target with the run's seed and arguments: `e2e.test` for Kubernetes, and
/// `ginkgo` in the suite's directory for any other. It runs the spec, or its Ordered container. For a failure outside of
/// specs, it runs what the run had selected. `None` for the test of a plugin, and if the target's report was not read.
pub fn plain_command(
    run: &RunJson,
    target: &TargetJson,
    results: &TargetRun,
    test: &Test,
) -> Option<String> {
    if is_plugin_test(&test.name) || test.name.contains('\0') {
        return None;
    }
    let description = &results.suites.first()?.suite_description;
    let suite = target.suite.as_ref()?;
    // Releases before 0.3 have stored secrets among the arguments.
    let mut arguments = redact_arguments(&suite.arguments);
    take_flag_values(&mut arguments, &REPLACED_FLAGS);
    let failure = target.failures.iter().find(|failure| failure.spec == test.name);
    let focus = if test.role != TestRole::Test {
        None
    } else if let Some(container) = failure.and_then(|failure| failure.ordered_container.as_ref()) {
        // The other filters still keep out what the run has left out.
        take_flag_values(&mut arguments, &["ginkgo.focus"]);
        Some(pattern_for_start(&format!("{} ", format!("{description} {container}").trim_end())))
    } else {
        take_flag_values(&mut arguments, &FILTER_FLAGS);
        Some(pattern_for_start(&format!("{description} {}", test.name)) + "$")
    };

    // The results have only the names of the run's variables.
    let variables = suite.environment.iter().filter(|name| is_users_variable(name));
    let mut words: Vec<String> = variables.map(|name| format!("{name}=\"${name}\"")).collect();
    let is_kubernetes = description == KUBERNETES_SUITE;
    let (program, prefix) = if is_kubernetes {
        ("./e2e.test --kubeconfig=\"$KUBECONFIG\"", "--ginkgo.")
    } else {
        ("ginkgo", "--")
    };
    words.push(format!("{program} {prefix}seed={}", run.seed));
    if let Some(focus) = focus {
        words.push(format!("{prefix}focus={}", quote_word(&focus)));
    }
    if !is_kubernetes && !arguments.is_empty() {
        words.push(". --".to_owned());
    }
    words.extend(arguments.iter().map(|word| quote_word(word).to_string()));
    Some(words.join(" "))
}

/// Whether a variable is for the suite, and a shell can set it.
fn is_users_variable(name: &str) -> bool {
    !is_worker_variable(name)
        && name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
}

/// A pattern for the texts that begin with `text`. Escapes keep it on one line, and free of characters that outputs
/// replace.
fn pattern_for_start(text: &str) -> String {
    let mut pattern = "^".to_owned();
    for character in quote_meta(text).chars() {
        if is_unsafe(character) {
            pattern += &format!("\\x{{{:x}}}", u32::from(character));
        } else {
            pattern.push(character);
        }
    }
    pattern
}
