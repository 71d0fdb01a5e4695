//! The layout of `multibeam --help` and `multibeam run --help`, grouped by task.

use std::fmt::Write as _;

use clap::builder::{StyledStr, Styles};
use clap::{Arg, ArgAction};

/// All commands, as `(heading, [(command names, description)])`. The descriptions are short, so that the list fits on
/// one screen.
const COMMAND_GROUPS: &[(&str, &[(&str, &str)])] = &[
    (
        "Run",
        &[
            ("run", "Start a run, or resume one"),
            ("ginkgo", "Run suites with the flags of the ginkgo command"),
            ("plan, list", "Estimate how long a run will take; list its specs"),
            ("init, check", "Print an example run file; validate one"),
        ],
    ),
    (
        "Follow",
        &[
            ("status, attach", "Show the state of a run; follow it live"),
            ("logs", "Print the log of a run"),
            ("runs, web", "List all runs; serve the web UI"),
            ("stop, cancel", "Stop a run so that it can be resumed; cancel it permanently"),
        ],
    ),
    (
        "Results",
        &[
            ("results, report", "Write the result files; generate the HTML report"),
            ("merge, compare", "Merge shards into one run; compare the results of targets"),
            ("grid", "Show the test history: regressions, failures, and flakes"),
            ("durations", "Show, export, or import how long specs took (also: history)"),
            ("coverage", "Show which Kubernetes API operations the tests use"),
            ("export", "Export results for Sonobuoy or TestGrid"),
        ],
    ),
    (
        "Certify",
        &[
            ("verify, bundle", "Check results against the CNCF's rules; create a submission"),
            ("sonobuoy, hydrophone", "Run Sonobuoy or Hydrophone commands unchanged"),
            ("conformance", "Show which tests a release of Kubernetes requires"),
        ],
    ),
    (
        "Clusters",
        &[
            ("doctor, clean", "Check cluster readiness; delete resources left by runs"),
            ("images", "List the images of a suite, or copy them to a mirror"),
        ],
    ),
    (
        "Services and setup",
        &[
            ("deploy", "Generate Kubernetes manifests for the services"),
            ("coordinator, worker", "Start a service"),
            ("aggregator", "Start an aggregator, or manage a group of them"),
            ("pki, install", "Generate certificates; copy this binary to a volume"),
            ("completions, man", "Print shell completions; print man pages"),
        ],
    ),
];

/// The most common flags of `run`, with descriptions short enough for the first screen. `multibeam help run` has the
/// full descriptions.
const COMMON_RUN_FLAGS: &[(&str, &str)] = &[
    ("kubeconfig", "The kubeconfig of a cluster. Can be repeated"),
    ("context", "A context in the kubeconfig. Can be repeated"),
    ("file", "A run file that describes the suite and its clusters"),
    ("suite", "A Ginkgo test binary, or a release. Default: the cluster's release"),
    ("focus", "Run the specs whose name matches, such as '\\[sig-network\\]'"),
    ("skip", "Skip the specs whose name matches"),
    ("spec", "Run the spec with this name, or with this part of a name"),
    ("mode", "Run a predefined set of specs"),
    ("processes", "Suite processes per cluster, or auto"),
    ("results", "Directory for the results"),
    ("registry", "A registry mirror, or a directory with e2e.test and kubectl"),
    ("seed", "Ginkgo's random seed"),
    ("save", "Save these settings as a run file"),
];

/// The other flags of `run`, by their headings.
const OTHER_RUN_FLAGS: &[(&str, &[&str])] = &[
    (
        "The suite",
        &[
            "label_filter",
            "spec_list",
            "skip_list",
            "flake_attempts",
            "timeout",
            "fail_fast",
            "skip_idle_waits",
            "env",
            "args",
        ],
    ),
    ("Results", &["name", "label", "report_dir", "report_prefix"]),
    ("Cluster probe", &["require_ready", "no_probe"]),
    ("Follow", &["detach", "web", "json", "plain"]),
    ("Resume or repeat", &["resume", "force", "rerun_failed"]),
    ("Shards", &["target", "shard", "durations"]),
    ("Plugins", &["plugin", "plugin_env", "plugin_timeout"]),
    ("Worker pods", &["in_cluster", "namespace", "pod_image"]),
    ("Snapshot", &["snapshot", "journal_pod"]),
    ("Services and TLS", &["endpoint", "ca", "cert", "key", "plaintext"]),
];

pub(super) fn command_names() -> impl Iterator<Item = &'static str> {
    COMMAND_GROUPS
        .iter()
        .flat_map(|(_, commands)| *commands)
        .flat_map(|(names, _)| names.split(", "))
}

/// The template of `multibeam --help`.
pub(super) fn top_level_template() -> StyledStr {
    let styles = Styles::default();
    let header = styles.get_header();
    let literal = styles.get_literal();
    let mut text = "{about}\n{usage-heading} {usage}\n\n".to_owned();
    for (group, commands) in COMMAND_GROUPS {
        let _ = writeln!(text, "{header}{group}:{header:#}");
        for (names, description) in *commands {
            let _ = writeln!(text, "  {literal}{names:<20}{literal:#} {description}");
        }
    }
    (text + "{after-help}").into()
}

/// A `--help` that prints the compact layout of `-h`. In clap's long layout, `run` would fill ten screens.
pub(super) fn compact_help_flag() -> Arg {
    let flag = Arg::new("help").short('h').long("help").action(ArgAction::HelpShort);
    flag.help("Print help. See `multibeam help run` for details")
        .help_heading(None)
        .display_order(102)
}

/// Gives a flag of `run` its heading and its position in the help.
pub(super) fn place_run_flag(flag: Arg) -> Arg {
    if let Some(order) = COMMON_RUN_FLAGS.iter().position(|(id, _)| flag.get_id() == id) {
        let long_help = flag.get_long_help().or(flag.get_help()).cloned().unwrap_or_default();
        let flag = flag.help(COMMON_RUN_FLAGS[order].1).long_help(long_help);
        // These flags are listed before the global ones, such as --color, whose display order starts at 100.
        return flag.help_heading(None).display_order(order);
    }
    let position = OTHER_RUN_FLAGS.iter().find_map(|(heading, flags)| {
        Some((*heading, flags.iter().position(|id| flag.get_id() == id)?))
    });
    match position {
        Some((heading, order)) => flag.help_heading(heading).display_order(order),
        None => flag,
    }
}
