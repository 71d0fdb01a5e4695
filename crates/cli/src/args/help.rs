//! The layout of `multibeam --help` and `multibeam run --help`: by what people want to do.

use std::fmt::Write as _;

use clap::Arg;
use clap::builder::{StyledStr, Styles};

/// All commands in groups, with texts short enough for one screen.
const GROUPS: &[(&str, &[(&str, &str)])] = &[
    (
        "Run",
        &[
            ("run", "Start a run, or resume one"),
            ("ginkgo", "Run suites with the flags of the ginkgo command"),
            ("plan, list", "Show how long a run should take; list its specs"),
            ("init, check", "Print an example of a run file; check one"),
        ],
    ),
    (
        "Follow",
        &[
            ("status, attach", "Show the state of a run; follow it live"),
            ("logs", "Print the log of a run"),
            ("runs, web", "List all runs; show them in a browser"),
            ("stop, cancel", "Stop a run so that it can be resumed; end it for good"),
        ],
    ),
    (
        "Results",
        &[
            ("results, report", "Write the files of a run; write its page, with why specs failed"),
            ("merge, compare", "Make one run of shards; show how the results of targets differ"),
            ("grid", "Show the history of tests: new, steady, and flaky failures"),
            ("durations", "Show, export, or import how long specs took (also: history)"),
            ("coverage", "Show which operations of the Kubernetes API tests use"),
            ("export", "Export results for Sonobuoy or TestGrid"),
        ],
    ),
    (
        "Certify",
        &[
            ("verify, bundle", "Check results against the CNCF's rules; make a submission"),
            ("sonobuoy, hydrophone", "Carry out a command line of one of these tools"),
            ("conformance", "Show which tests a release of Kubernetes requires"),
        ],
    ),
    (
        "Clusters",
        &[
            ("doctor, clean", "Say whether clusters are ready; remove what runs have left"),
            ("images", "List the images of a suite, or copy them to a mirror"),
        ],
    ),
    (
        "Services and set-up",
        &[
            ("coordinator, worker", "Start a service"),
            ("aggregator", "Start an aggregator, or manage a group of them"),
            ("pki, install", "Make certificates; copy this program to a volume"),
            ("completions, man", "Print completions for a shell; print manual pages"),
        ],
    ),
];

/// The flags of `run` by their headings. Those without one are the usual ones, and come first.
const RUN_FLAGS: &[(Option<&str>, &[&str])] = &[
    (
        None,
        &[
            "kubeconfig",
            "context",
            "file",
            "suite",
            "focus",
            "skip",
            "mode",
            "processes",
            "results",
            "registry",
            "seed",
            "save",
        ],
    ),
    (Some("The suite"), &["label_filter", "flake_attempts", "timeout", "fail_fast", "env", "args"]),
    (Some("Results"), &["name", "label", "report_dir", "report_prefix"]),
    (Some("Probe of the clusters"), &["require_ready", "no_probe"]),
    (Some("Follow"), &["detach", "web", "json", "plain"]),
    (Some("Resume or repeat"), &["resume", "force", "rerun_failed", "spec"]),
    (
        Some("Flakes and known failures"),
        &["confirm_failures", "confirm_specs", "confirm_timeout", "repeat", "notes"],
    ),
    (Some("Shards"), &["shard", "durations"]),
    (Some("Plugins"), &["plugin", "plugin_env", "plugin_timeout"]),
    (Some("Workers as pods"), &["in_cluster", "namespace", "pod_image"]),
    (Some("Snapshot"), &["snapshot", "journal_pod"]),
    (Some("Services and TLS"), &["endpoint", "ca", "cert", "key", "plaintext"]),
];

/// The template of `multibeam --help`.
pub(super) fn overview() -> StyledStr {
    let styles = Styles::default();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let mut text = "{about}\n{usage-heading} {usage}\n\n".to_owned();
    for (group, commands) in GROUPS {
        let _ = writeln!(text, "{header}{group}:{header:#}");
        for (names, what) in *commands {
            let _ = writeln!(text, "  {literal}{names:<20}{literal:#} {what}");
        }
    }
    (text + "{after-help}").into()
}

/// Puts a flag of `run` in its place.
pub(super) fn place_run_flag(flag: Arg) -> Arg {
    let found = RUN_FLAGS.iter().find_map(|(heading, flags)| {
        Some((*heading, flags.iter().position(|id| flag.get_id() == id)?))
    });
    match found {
        // The flags of all commands, such as --color, have higher numbers.
        Some((heading, order)) => flag.help_heading(heading).display_order(order),
        None => flag,
    }
}
