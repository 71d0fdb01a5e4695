//! Rejects incompatible run options, whether they come from flags, a run file, or the API.

use multibeam_model::run::ProbeMode;
use multibeam_runfile::bounds::{MAX_ISOLATED_RETRY_SPECS, MAX_TARGETS};
use multibeam_runs::grpc::limitations::ServiceLimitation;
use multibeam_runs::request::options::RunOptions;
use multibeam_support::error::Error;
use multibeam_text::count;

/// The properties of a run that determine which options it accepts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RunProperties {
    pub(super) is_certified: bool,
    pub(super) is_on_service: bool,
    pub(super) is_detached: bool,
    pub(super) is_dry_run: bool,
    pub(super) is_rerun: bool,
    /// Whether the specs to run are already fixed, so that `--mode` cannot select them.
    pub(super) has_fixed_specs: bool,
    pub(super) has_plugins: bool,
    pub(super) has_only_plugins: bool,
    pub(super) target_count: usize,
}

/// The error for a run that requests certification and also lists known failures with `--notes`.
pub(crate) fn certified_run_with_notes_error() -> Error {
    Error::input("a certified run takes no --notes: each of its specs has to pass")
        .hint(r"leave out --notes, or use --focus '\[Conformance\]' instead of the mode or key that asks for certification")
}

/// Fails with an error that names the first option that could not take effect.
pub(super) fn reject_conflicting_options(
    options: &RunOptions,
    run: RunProperties,
) -> Result<(), Error> {
    let is_shard = options.shard.is_some();
    let repeats = options.repeat.is_some();
    let confirms_failures = options.confirm_failures;
    let has_report_dir = options.report_dir.is_some();
    if run.is_certified && !repeats && options.notes.is_some() {
        return Err(certified_run_with_notes_error());
    }
    let max_rounds = MAX_TARGETS / run.target_count.max(1);
    if let Some(rounds) =
        options.repeat.filter(|rounds| !(1..=max_rounds).contains(&(*rounds as usize)))
    {
        let targets = count(run.target_count, "target");
        return Err(Error::input(format!(
            "--repeat: expected 1 to {max_rounds} rounds for {targets}, got {rounds}"
        )));
    }
    if let Some(specs) =
        options.confirm_specs.filter(|specs| !(1..=MAX_ISOLATED_RETRY_SPECS).contains(specs))
    {
        return Err(Error::input(format!(
            "--confirm-specs: expected 1 to {MAX_ISOLATED_RETRY_SPECS}, got {specs}"
        )));
    }
    let service_limitations = [
        (run.has_plugins, ServiceLimitation::Plugins),
        (options.snapshot, ServiceLimitation::Snapshot),
        (options.pods.is_some(), ServiceLimitation::InCluster),
        (is_shard, ServiceLimitation::Shard),
        (run.is_detached && has_report_dir, ServiceLimitation::DetachedReportDir),
    ];
    if let Some((_, limitation)) = service_limitations
        .into_iter()
        .find(|(applies_to_run, _)| *applies_to_run && run.is_on_service)
    {
        return Err(limitation.into_error());
    }
    let conflicts = [
        (
            run.is_certified && options.skip_idle_waits,
            "a certified run cannot skip idle waits",
            "leave out --skip-idle-waits, or the mode or key that asks for certification",
        ),
        (
            run.has_fixed_specs && options.mode.is_some(),
            "--mode cannot select the specs of this run",
            "give it a run file or a selection",
        ),
        (is_shard && run.is_rerun, "a rerun cannot be sharded", "leave out --shard"),
        (
            is_shard && run.has_plugins,
            "plugins cannot run in a shard",
            "run them in a separate job",
        ),
        (
            run.is_dry_run && (is_shard || has_report_dir),
            "a dry run has no shards and no report directory",
            "`multibeam list` shows the specs of a shard",
        ),
        (
            run.is_dry_run && (confirms_failures || options.notes.is_some()),
            "a dry run has no failures",
            "leave out --notes and --confirm-failures",
        ),
        (
            repeats && (is_shard || run.has_plugins || run.is_dry_run),
            "--repeat does not work with shards, plugins, or a dry run",
            "use a separate run for --repeat",
        ),
        (
            repeats && confirms_failures,
            "--confirm-failures cannot be used with --repeat",
            "the rounds show how often a spec fails",
        ),
        (
            !confirms_failures
                && (options.confirm_specs.is_some() || options.confirm_timeout.is_some()),
            "--confirm-specs and --confirm-timeout need --confirm-failures",
            "add it",
        ),
        (
            !has_report_dir && options.report_prefix.is_some(),
            "--report-prefix needs --report-dir",
            "add it",
        ),
        (
            !options.snapshot && options.journal_pod.is_some(),
            "--journal-pod needs --snapshot",
            "add it",
        ),
        (
            run.has_only_plugins && options.probe == Some(ProbeMode::Require),
            "--require-ready needs Kubernetes' suite, not only plugins",
            "--mode or --focus adds the suite",
        ),
    ];
    let first_conflict = conflicts.into_iter().find(|(applies, ..)| *applies);
    first_conflict.map_or(Ok(()), |(_, message, hint)| Err(Error::input(message).hint(hint)))
}
