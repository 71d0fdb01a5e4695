//! Arguments and variables that a run file must not set for the suite, because Multibeam sets them itself, or
//! because they would make the processes of a run differ.

use multibeam_ginkgo::argv::FLAKE_ATTEMPTS_FLAGS;
use multibeam_model::run::stored::is_worker_variable;

/// A forbidden argument or variable, with the explanation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ForbiddenSetting {
    /// The flag or variable, as in its documentation.
    pub(crate) name: String,
    /// The reason, which follows "is not allowed: " in the message.
    pub(crate) reason: &'static str,
    /// What to do instead.
    pub(crate) hint: String,
    /// Whether the setting is forbidden only in a run for CNCF certification.
    pub(crate) certified_only: bool,
}

/// Why a flag is refused.
enum Restriction {
    /// The run file has a key for the flag.
    UseKey(&'static str),
    /// Multibeam sets the flag itself.
    SetByMultibeam,
    /// Each process needs its own value, which Multibeam sets.
    OutputPath,
    /// The binary would print something and exit.
    PrintsAndExits,
    /// The flag is allowed, except in a certified run.
    NotCertified,
}

use Restriction::{NotCertified, OutputPath, PrintsAndExits, SetByMultibeam, UseKey};

/// Flags of Ginkgo, without `ginkgo.`, and why they are refused. Older spellings are included, because
/// Ginkgo still accepts them.
const GINKGO_FLAGS: &[(&str, Restriction)] = &[
    ("seed", UseKey("seed")),
    ("focus", UseKey("suite.focus")),
    ("skip", UseKey("suite.skip")),
    ("label-filter", UseKey("suite.labelFilter")),
    ("timeout", UseKey("suite.timeout")),
    ("fail-fast", UseKey("failFast")),
    ("failFast", UseKey("failFast")),
    ("dry-run", SetByMultibeam),
    ("dryRun", SetByMultibeam),
    ("json-report", OutputPath),
    ("gojson-report", OutputPath),
    ("junit-report", OutputPath),
    ("teamcity-report", OutputPath),
    ("output-dir", OutputPath),
    ("skip-file", NotCertified),
    ("focus-file", NotCertified),
];

/// Flags of `e2e.test` and of Go's test binaries, and why they are refused.
const OTHER_FLAGS: &[(&str, Restriction)] = &[
    ("report-dir", OutputPath),
    ("kubeconfig", UseKey("targets[].clusters[].kubeconfig")),
    ("kube-context", UseKey("targets[].clusters[].context")),
    ("context", UseKey("targets[].clusters[].context")),
    ("test.timeout", UseKey("suite.timeout")),
    ("test.list", PrintsAndExits),
    ("version", PrintsAndExits),
    ("list-conformance-tests", PrintsAndExits),
    ("list-images", PrintsAndExits),
    ("list-tests", PrintsAndExits),
    ("help", PrintsAndExits),
    ("h", PrintsAndExits),
];

/// Why an argument is forbidden, or `None` if it is allowed. For Go, `-flag` and `--flag` are the same.
pub(crate) fn forbidden_argument(arg: &str) -> Option<ForbiddenSetting> {
    let body = arg.strip_prefix("--").or_else(|| arg.strip_prefix('-'))?;
    let flag = body.split_once('=').map_or(body, |(flag, _)| flag);
    let find = |table: &'static [(&str, Restriction)], flag: &str| {
        table.iter().find(|(name, _)| *name == flag).map(|(_, restriction)| restriction)
    };
    let restriction = match flag.strip_prefix("ginkgo.") {
        Some(ginkgo_flag) if ginkgo_flag.starts_with("parallel.") => Some(&SetByMultibeam),
        Some(ginkgo_flag) => find(GINKGO_FLAGS, ginkgo_flag),
        None => find(OTHER_FLAGS, flag),
    }?;
    Some(explain(format!("--{flag}"), restriction))
}

/// Whether an argument makes Ginkgo retry failed specs. A certified run may do that, but with a warning.
pub(crate) fn is_flake_attempts_flag(arg: &str) -> bool {
    let flag = arg.trim_start_matches('-').split('=').next();
    flag.is_some_and(|flag| FLAKE_ATTEMPTS_FLAGS.contains(&flag))
}

/// Why an environment variable is forbidden, or `None` if it is allowed.
pub(crate) fn forbidden_env_var(name: &str) -> Option<ForbiddenSetting> {
    let restriction = match name {
        "KUBECONFIG" => UseKey("targets[].clusters[].kubeconfig, or the flag --kubeconfig"),
        "GINKGO_PARALLEL_PROTOCOL" => SetByMultibeam,
        name if is_worker_variable(name) => UseKey("probe, skipIdleWaits, or keepArguments"),
        _ => return None,
    };
    Some(explain(name.to_owned(), &restriction))
}

fn explain(name: String, restriction: &Restriction) -> ForbiddenSetting {
    let (reason, hint) = match restriction {
        UseKey(key) => ("the run file has a key for it", format!("use the key {key}")),
        SetByMultibeam => ("Multibeam sets it for each process", "remove it".to_owned()),
        OutputPath => (
            "all processes would write to the same place; Multibeam gives each its own",
            "remove it; the reports are in results.dir".to_owned(),
        ),
        PrintsAndExits => ("the binary would print something and exit", "remove it".to_owned()),
        NotCertified => (
            "a certified run must run every selected spec once",
            "remove it, or set certified: false".to_owned(),
        ),
    };
    ForbiddenSetting { name, reason, hint, certified_only: matches!(restriction, NotCertified) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_that_have_a_key_are_refused_and_the_key_is_named() {
        for (arg, key) in [
            ("--ginkgo.seed=1", "key seed"),
            ("-ginkgo.focus", "suite.focus"),
            ("--ginkgo.skip=x=y", "suite.skip"),
            ("--ginkgo.label-filter=a", "suite.labelFilter"),
            ("--ginkgo.timeout=2h", "suite.timeout"),
            ("--ginkgo.fail-fast", "failFast"),
            ("--kubeconfig=/x", "clusters[].kubeconfig"),
        ] {
            let conflict = forbidden_argument(arg).expect(arg);
            assert!(conflict.hint.contains(key), "{arg}: {conflict:?}");
            assert!(!conflict.certified_only, "{arg}");
        }
    }

    #[test]
    fn what_multibeam_sets_is_refused() {
        for arg in [
            "--ginkgo.parallel.process=1",
            "--ginkgo.parallel.total",
            "--ginkgo.parallel.host=x",
            "-ginkgo.dryRun",
            "--ginkgo.json-report=x",
            "--ginkgo.junit-report=x",
            "--report-dir=/tmp",
            "--version",
        ] {
            assert!(forbidden_argument(arg).is_some_and(|c| !c.certified_only), "{arg}");
        }
    }

    #[test]
    fn flags_that_skip_files_are_refused_only_in_certified_runs() {
        assert!(forbidden_argument("--ginkgo.skip-file=a").unwrap().certified_only);
    }

    #[test]
    fn flake_attempts_are_accepted_and_recognised() {
        for arg in ["--ginkgo.flake-attempts=2", "-ginkgo.flakeAttempts"] {
            assert!(forbidden_argument(arg).is_none() && is_flake_attempts_flag(arg), "{arg}");
        }
        assert!(!is_flake_attempts_flag("--ginkgo.v"));
    }

    #[test]
    fn other_arguments_are_accepted() {
        for arg in [
            "--provider=skeleton",
            "--num-nodes=3",
            "--ginkgo.v",
            "--ginkgo.poll-progress-after=60s",
            "--report-prefix=x",
            "ginkgo.seed=1",
            "--ginkgo.focusx",
            "-",
            "--",
            "",
        ] {
            assert_eq!(forbidden_argument(arg), None, "{arg}");
        }
        assert_eq!(forbidden_env_var("HOME"), None);
        assert!(forbidden_env_var("KUBECONFIG").is_some());
    }
}
