//! The first step of a run: reading what to run.

use std::path::Path;

use multibeam_model::run::RunSpec;
use multibeam_probe::Mode as ProbeMode;

use super::describe::{Run, Source};
use super::rerun::{Failed, join_rounds};
use super::triage::Triage;
use super::{adapt, dry};
use crate::coverage::sources::Sources;
use crate::error::Error;
use crate::location::Location;
use crate::notice::Notices;
use crate::plugins::plan::Plan;
use crate::report_dir::ReportDir;
use crate::run_file::disk::Extent;
use crate::run_file::load::Loaded;
use crate::runs::find::has_only_files;
use crate::runs::{rerun, scrub};
use crate::services::embedded::Start;
use crate::shards::Settings;
use crate::shards::names::ChangingNames;
use crate::snapshot::Planned;
use crate::suites::selection::{FAILED_SPECS, Selection};
use crate::suites::{releases, repo_list, selection};

/// A run whose description has been read.
#[derive(Debug)]
#[must_use = "a run does nothing until it is started"]
pub struct Resolved {
    pub(super) start: Start,
    /// The run file, for findings about its lines.
    pub(super) file: Option<Loaded>,
    /// The earlier failures that it repeats.
    pub(super) failed: Option<Failed>,
    pub(super) triage: Triage,
    /// The run to resume; `None` for the newest.
    pub(super) resumes: Option<String>,
    pub(super) coverage_sources: Option<Sources>,
    pub(super) changing_names: ChangingNames,
    pub(super) keeps_arguments: bool,
    pub(super) report_dir: Option<ReportDir>,
    pub(super) shards: Settings,
    /// The plugins of a new run.
    pub(super) plugins: Option<Plan>,
    pub(super) snapshot: Option<Planned>,
    pub(super) location: Location,
    pub(super) is_detached: bool,
    pub(super) is_dry: bool,
    pub(super) notices: Notices,
}

pub(super) async fn resolve(mut run: Run) -> Result<Resolved, Error> {
    let is_dry = dry::take_request(&mut run);
    let (mut location, mut report_dir) = (run.location.clone(), run.report_dir.clone());
    let (mut file, mut failed, mut resumes) = (None, None, None);
    let is_fresh = matches!(run.source, Source::Described(..) | Source::Spec(_));
    let shards = run.sharding.for_run(is_fresh, &run.notices)?;
    let mut start = match &run.source {
        Source::Described(path, wanted) => {
            report_dir = ReportDir::of_both(report_dir, &wanted.args)?;
            let loaded = file.insert(load(&run, path.as_deref(), wanted).await?);
            location.results = Some(loaded.results_at(&location).to_owned());
            Start::New(Box::new(loaded.run.clone()))
        }
        Source::Spec(spec) | Source::Tries(spec) => Start::New(spec.clone()),
        Source::FailuresOf { run: id, only, file: path, flags } => {
            report_dir = ReportDir::of_both(report_dir, &flags.args)?;
            let (mut spec, mut found) =
                load_rerun(&run, id, only.as_deref(), path.as_deref(), flags).await?;
            found.filtered = flags.filtered()?;
            found.select(&mut spec);
            failed = Some(found);
            Start::New(Box::new(spec))
        }
        Source::Resume { run: id, force } => {
            resumes.clone_from(id);
            Start::Resume { force: *force }
        }
    };
    if is_dry && (shards.shard.is_some() || report_dir.is_some()) {
        return Err(Error::input("a dry run has no shards and no report directory")
            .hint("`multibeam list` shows the specs of a shard"));
    }
    scrub::scrub(location.results(), &run.notices);
    let (mut plugins, mut snapshot) = (None, None);
    if let Start::New(spec) = &mut start {
        let is_here = location.endpoint.is_none();
        spec.seed = run.seed.or(spec.seed);
        adapt::set_probe(spec, run.probe);
        adapt::set_idle_waits(spec, run.skips_idle_waits)?;
        adapt::place_workers(spec, run.in_cluster.as_ref());
        shards.apply(spec, &location)?;
        is_here.then(|| repo_list::adopt(spec, &run.notices)).transpose()?;
        plugins = plan_plugins(&run, spec, file.as_ref(), &shards)?;
        let plan = |journals| Planned::new(spec, plugins.as_ref(), journals, is_here, &run.notices);
        snapshot = run.snapshot.clone().map(plan).transpose()?;
    }
    if run.triage.repeat.is_some() && (shards.shard.is_some() || plugins.is_some() || is_dry) {
        return Err(Error::input("--repeat does not work with shards, plugins, or a dry run"));
    }
    let triage = Triage::new(&run, &mut start)?;
    Ok(Resolved {
        start,
        file,
        failed,
        triage,
        resumes,
        coverage_sources: None,
        changing_names: ChangingNames::default(),
        keeps_arguments: run.keeps_arguments,
        report_dir,
        shards,
        plugins,
        snapshot,
        location,
        is_detached: run.is_detached,
        is_dry,
        notices: run.notices,
    })
}

/// Reads the failures of earlier results, and the settings with which they run again.
async fn load_rerun(
    run: &Run,
    id: &str,
    only: Option<&str>,
    file: Option<&Path>,
    flags: &Selection,
) -> Result<(RunSpec, Failed), Error> {
    let Run { location, notices, .. } = run;
    // A download may have a ledger too, which must not choose what runs against the user's clusters.
    let results = location.results().canonicalize().ok();
    let is_elsewhere = Path::new(id)
        .canonicalize()
        .is_ok_and(|path| results.is_none_or(|results| !path.starts_with(results)));
    let has_settings = file.is_some() || flags.names_a_place()?;
    let failed = if has_only_files(location, Some(id)) || is_elsewhere && has_settings {
        Failed::from_files(location, id, only, notices)?
    } else {
        let (mut spec, summary) = rerun::failures_of(location, id, only, notices).await?;
        let failed = Failed::from_summary(&summary);
        if file.is_none() && !flags.replaces(&spec)? {
            if summary.is_repeated() {
                join_rounds(&mut spec, &summary);
            }
            flags.apply_to(&mut spec)?;
            return Ok((spec, failed));
        }
        failed
    };
    if file.is_none() {
        if !flags.names_a_place()? {
            return Err(Error::input(format!("expected a cluster, a run file, or a suite for the failed specs of {id}"))
                .hint("name a cluster with --kubeconfig, a run file with -f, or a test binary with --suite"));
        }
        notices.note(format_args!(
            "only the names of specs are taken from {id}, not the suite's arguments or variables"
        ));
    }
    let flags = Selection { focus: vec![FAILED_SPECS.to_owned()], ..flags.clone() };
    Ok((load(run, file, &flags).await?.run, failed))
}

/// Reads a run file, or makes one of the selection, and fetches the suites of its releases.
async fn load(run: &Run, path: Option<&Path>, wanted: &Selection) -> Result<Loaded, Error> {
    let Run { location, in_cluster, notices, .. } = run;
    let is_here = location.endpoint.is_none();
    // Services have their own kubeconfigs and suites, and pods have the suite in their image.
    let suites = is_here && in_cluster.is_none();
    let results = location.results.is_none() && (is_here || !run.is_detached);
    let extent = Extent { suites, kubeconfigs: is_here, results };
    let mut loaded = selection::load(path, wanted, run.mode, extent, notices).await?;
    if !is_here || loaded.plugins.is_alone {
        return Ok(loaded);
    }
    if in_cluster.is_some() || loaded.run.pods.is_some() {
        let has_image = in_cluster.as_ref().is_some_and(|pods| pods.image.is_some());
        releases::leave_to_pods(&mut loaded, has_image)?;
    } else {
        releases::fetch(&mut loaded, notices).await?;
    }
    Ok(loaded)
}

fn plan_plugins(
    run: &Run,
    spec: &RunSpec,
    file: Option<&Loaded>,
    shards: &Settings,
) -> Result<Option<Plan>, Error> {
    match Plan::read(spec, file, &run.plugins, &run.location, &run.notices)? {
        Some(_) if shards.shard.is_some() => {
            Err(Error::input("plugins cannot run in a shard").hint("give them a job of their own"))
        }
        Some(plan) if !plan.has_suite && run.probe == Some(ProbeMode::Require) => {
            Err(Error::input("--require-ready needs Kubernetes' suite, not only plugins"))
        }
        plan => Ok(plan),
    }
}
