//! The first step of a run: reading what to run.

use std::path::Path;

use multibeam_model::compat::idle_waits;
use multibeam_model::run::RunSpec;
use multibeam_text::list;

use super::conflicts::{self, Circumstances};
use super::context::Contexts;
use super::describe::{Run, Source};
use super::given_flags::GivenFlags;
use super::opening::{Opening, record};
use super::options::Options;
use super::request::Request;
use super::rerun::Rerun;
use super::{adapt, compat};
use crate::addons::coverage::sources::Sources;
use crate::addons::plugins::Plugins;
use crate::addons::plugins::plan::Plan;
use crate::addons::report_dir::ReportDir;
use crate::addons::shards::names::ChangingNames;
use crate::addons::shards::{Settings, variables};
use crate::addons::snapshot::Planned;
use crate::results::runs::find::has_only_files;
use crate::results::runs::{earlier, past, scrub};
use crate::services::embedded::Start;
use crate::services::limits::Limit;
use crate::setup::run_file::cell::Cell;
use crate::setup::run_file::disk::Extent;
use crate::setup::run_file::load::load as load_file;
use crate::setup::run_file::load::{Loaded, load_cell};
use crate::setup::suites::selection::{self, Purpose, Selection};
use crate::setup::suites::{releases, repo_list};
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::location::Location;
use crate::support::notice::Notices;

/// A run whose description has been read.
#[derive(Debug)]
#[must_use = "a run does nothing until it is started"]
pub struct Resolved {
    pub(super) start: Start,
    /// The run file, for findings about its lines.
    pub(super) file: Option<Loaded>,
    /// The earlier failures that it repeats.
    pub(super) rerun: Option<Rerun>,
    pub(super) request: Request,
    /// The run to resume; `None` for the newest.
    pub(super) resumes: Option<String>,
    pub(super) flags: GivenFlags,
    pub(super) coverage_sources: Option<Sources>,
    pub(super) changing_names: ChangingNames,
    pub(super) contexts: Contexts,
    pub(super) shards: Settings,
    /// The plugins of a new run.
    pub(super) plugins: Option<Plan>,
    pub(super) snapshot: Option<Planned>,
    pub(super) location: Location,
    pub(super) is_detached: bool,
    pub(super) is_dry: bool,
    pub(super) notices: Notices,
    pub(super) opening: Opening,
}

/// With an `opening`, a described run gets its directory there as soon as its targets are known.
pub(super) async fn resolve(
    mut run: Run,
    opening: Option<&mut Opening>,
) -> Result<Resolved, Error> {
    let flags = GivenFlags::of(&run);
    let is_dry = compat::take_dry_run(&mut run);
    run.settle_options()?;
    run.check_target()?;
    let mut location = run.location.clone();
    let mut options = run.options.clone();
    let mut file = None;
    let mut rerun = None;
    let mut resumes = None;
    let mut start = match &run.source {
        Source::Described(path, wanted) => {
            let opening = opening.filter(|_| !is_dry && location.endpoint.is_none());
            let loaded = load(&run, path.as_deref(), wanted, Purpose::Run, opening).await?;
            let loaded = file.insert(loaded);
            options = options.or(&loaded.options)?;
            location.results = Some(loaded.results_at(&location).to_owned());
            if wanted.save.is_some() {
                name_unsaved(&run);
            }
            Start::New(Box::new(loaded.run.clone()))
        }
        Source::Spec(spec) | Source::Tries(spec) => Start::New(spec.clone()),
        Source::FailuresOf { run: id, only, file: path, flags } => {
            let (mut spec, of_file, earlier) =
                load_rerun(&run, id, only.as_deref(), path.as_deref(), flags).await?;
            options = options.or(&of_file)?;
            rerun = Some(Rerun::new(
                earlier,
                only.clone(),
                flags.filtered()?,
                &mut spec,
                &run.notices,
            )?);
            Start::New(Box::new(spec))
        }
        Source::Resume { .. } if run.plugins != Plugins::default() => {
            return Err(cannot_change("--plugin"));
        }
        Source::Resume { run: id, force, .. } => {
            resumes.clone_from(id);
            Start::Resume { force: *force }
        }
    };
    let shards = match run.source {
        Source::Described(..) | Source::Spec(_) => options.sharding().read(&run.notices)?,
        Source::FailuresOf { .. } => options.sharding().without_variables(&run.notices)?,
        Source::Tries(_) | Source::Resume { .. } => {
            Settings { shard: options.shard, ..Settings::default() }
        }
    };
    options.shard = shards.shard;
    scrub::scrub(location.results(), &run.notices);
    let mut request = Request::new(options);
    let mut plugins = None;
    let mut snapshot = None;
    if let Start::New(spec) = &mut start {
        let options = &mut request.options;
        let is_here = location.endpoint.is_none();
        let listed = file.as_ref().map(|file| &file.plugins);
        options.skip_idle_waits |= spec.certified
            && spec.targets.iter().any(|target| idle_waits::are_skipped(&target.suite));
        let circumstances = Circumstances {
            is_certified: spec.certified,
            is_on_service: !is_here,
            is_detached: run.is_detached,
            is_dry,
            is_rerun: spec.rerun_of.is_some(),
            has_selection: file.is_none(),
            has_plugins: !run.plugins.paths.is_empty()
                || listed.is_some_and(|listed| !listed.entries.is_empty()),
            has_only_plugins: listed.is_some_and(|listed| listed.is_alone),
            targets: spec.targets.len(),
        };
        conflicts::check(options, circumstances)?;
        if !is_here {
            warn_of_limits(&run, spec, file.as_ref());
        }
        adapt::apply(options, spec);
        shards.apply(spec);
        is_here.then(|| repo_list::adopt(spec, &run.notices)).transpose()?;
        plugins = Plan::read(spec, file.as_ref(), &run.plugins, &run.notices)?;
        let plan = |journals| Planned::new(spec, plugins.as_ref(), journals, &run.notices);
        snapshot = options.journals().map(plan).transpose()?;
        if !is_dry && spec.rerun_of.is_none() {
            request.expected = record(&run, options, &spec.name, &spec.targets, file.as_ref());
        }
        request.is_certified = spec.certified;
        request.variables = variables(spec);
        request.flags = flags.digests(spec, &run.notices);
    }
    request.criteria.notes = request.options.notes.as_deref().map(past::notes_text).transpose()?;
    Ok(Resolved {
        start,
        file,
        rerun,
        request,
        resumes,
        flags,
        coverage_sources: None,
        changing_names: ChangingNames::default(),
        contexts: Contexts::default(),
        shards,
        plugins,
        snapshot,
        location,
        is_detached: run.is_detached,
        is_dry,
        notices: run.notices,
        opening: Opening::default(),
    })
}

impl Run {
    /// Only reads the run file or the selection, for a front end that shows a run without starting it.
    ///
    /// # Errors
    /// When the description has mistakes, or the run has none.
    #[doc(hidden)]
    pub async fn describe(self, extent: Extent) -> Result<(Loaded, Settings), Error> {
        self.describe_for(Purpose::Run, extent).await
    }

    /// Like [`Self::describe`], for a front end that only lists the specs. A suite that is named then needs no cluster.
    ///
    /// # Errors
    /// The same.
    #[doc(hidden)]
    pub async fn describe_specs(self, extent: Extent) -> Result<(Loaded, Settings), Error> {
        self.describe_for(Purpose::List, extent).await
    }

    async fn describe_for(
        mut self,
        purpose: Purpose,
        extent: Extent,
    ) -> Result<(Loaded, Settings), Error> {
        self.settle_options()?;
        let Source::Described(path, wanted) = &self.source else {
            return Err(Error::input("expected a run file or a selection"));
        };
        let loaded = self.read(path.as_deref(), wanted, purpose, extent).await?;
        let options = self.options.or(&loaded.options)?;
        if let Some(rounds) = options.repeat {
            self.notices.note(format_args!("this is one of the {rounds} rounds of `repeat`"));
        }
        Ok((loaded, options.sharding().read(&self.notices)?))
    }

    /// Reads the run file or one of its targets. Without a file, it makes one of the selection.
    async fn read(
        &self,
        path: Option<&Path>,
        wanted: &Selection,
        purpose: Purpose,
        extent: Extent,
    ) -> Result<Loaded, Error> {
        let Some((path, target)) = path.zip(self.target.clone()) else {
            return selection::read_run(
                path,
                wanted,
                &self.options,
                purpose,
                extent,
                &self.notices,
            )
            .await;
        };
        let cell = Cell { target, clusters: self.clusters.clone() };
        load_cell(path, &cell, self.options.mode, extent, &self.notices)
    }

    /// Refuses a target without a run file, and clusters that would not be used.
    fn check_target(&self) -> Result<(), Error> {
        let has_file = matches!(
            self.source,
            Source::Described(Some(_), _) | Source::FailuresOf { file: Some(_), .. }
        );
        let has_clusters =
            !self.clusters.kubeconfig.is_empty() || !self.clusters.context.is_empty();
        match &self.target {
            Some(_) if !has_file => {
                Err(Error::input("--target needs a run file").hint("name one with -f"))
            }
            None if has_clusters => {
                Err(Error::input("--kubeconfig and --context cannot be used with a whole run file")
                    .hint("with --target, they replace the clusters of that target"))
            }
            _ if has_clusters && self.location.endpoint.is_some() => {
                Err(Limit::OtherClusters.refusal())
            }
            _ => Ok(()),
        }
    }

    /// Adds the options among the suite's arguments, and makes paths absolute.
    fn settle_options(&mut self) -> Result<(), Error> {
        if let Source::Described(_, flags) | Source::FailuresOf { flags, .. } = &self.source {
            self.options.set_reports(ReportDir::of_both(self.options.reports(), &flags.args)?);
        }
        let here = std::env::current_dir().or_fail(ErrorKind::Environment)?;
        self.options = std::mem::take(&mut self.options).anchored(&here);
        Ok(())
    }
}

impl Resolved {
    /// Takes up the options with which the run began. `is_whole`: whether all of them were stored.
    pub(super) fn continue_with(
        &mut self,
        mut first: Request,
        is_whole: bool,
    ) -> Result<(), Error> {
        let given = &self.request.options;
        let too_late = Options { shard: None, ..given.clone() }.too_late(&first.options)?;
        let mut refused = self.flags.differing_from(&first.flags);
        refused.extend(too_late.iter().filter(|_| is_whole).cloned());
        if !refused.is_empty() {
            return Err(cannot_change(&list(&refused)));
        }
        for flag in too_late {
            self.notices.warn(format_args!(
                "{flag} has no effect: a resumed run keeps its original settings"
            ));
        }
        first.options = given.or(&first.options)?;
        first.criteria.notes = self.request.criteria.notes.take().or(first.criteria.notes);
        let circumstances = Circumstances {
            is_certified: first.is_certified,
            is_on_service: self.location.endpoint.is_some(),
            is_detached: self.is_detached,
            ..Circumstances::default()
        };
        conflicts::check(&first.options, circumstances)?;
        self.request = first;
        Ok(())
    }
}

fn cannot_change(flags: &str) -> Error {
    Error::input(format!("{flags} cannot change a run that has already started")).hint(
        "a resumed run keeps its original settings; to resume with them, leave out what differs",
    )
}

/// Names the settings that have no effect on services.
fn warn_of_limits(run: &Run, spec: &RunSpec, file: Option<&Loaded>) {
    let flags = match &run.source {
        Source::Described(None, flags) | Source::FailuresOf { flags, .. } => Some(flags),
        _ => None,
    };
    // Without --suite, flags mean the release of each cluster, as workers do.
    let chooses_suite = flags.is_none_or(|flags| flags.suite.is_some());
    let limits = [
        (spec.pods.is_some(), Limit::Pods),
        (chooses_suite && file.is_some_and(|file| file.names_release), Limit::Release),
        (flags.is_some_and(|flags| flags.processes.is_some()), Limit::Processes),
        (repo_list::is_inherited(), Limit::Registries),
    ];
    for (_, limit) in limits.into_iter().filter(|(is_met, _)| *is_met) {
        run.notices.warn(limit.warning());
    }
}

/// Names the flags that say where a run takes place. The saved file describes only the run.
fn name_unsaved(run: &Run) {
    let flags = [
        (run.location.results.is_some(), "--results"),
        (run.location.endpoint.is_some(), "--endpoint"),
        (run.is_detached, "--detach"),
    ];
    let given: Vec<&str> =
        flags.into_iter().filter_map(|(is_given, flag)| is_given.then_some(flag)).collect();
    if !given.is_empty() {
        run.notices.note(format_args!("the saved file does not have {}", list(&given)));
    }
}

/// Reads the failures of earlier results, and the settings with which they run again.
async fn load_rerun(
    run: &Run,
    id: &str,
    only: Option<&str>,
    file: Option<&Path>,
    flags: &Selection,
) -> Result<(RunSpec, Options, multibeam_reader::Run), Error> {
    let Run { location, notices, .. } = run;
    // A download may have a ledger too, which must not choose what runs against the user's clusters.
    let results = location.results().canonicalize().ok();
    let is_elsewhere = Path::new(id)
        .canonicalize()
        .is_ok_and(|path| results.is_none_or(|results| !path.starts_with(results)));
    let has_settings = file.is_some() || flags.names_a_place()?;
    let earlier = if has_only_files(location, Some(id)) || is_elsewhere && has_settings {
        earlier::from_files(location, id, notices)?
    } else {
        let (mut spec, earlier) = earlier::from_ledger(location, id, notices).await?;
        Rerun::keep_open_targets(&earlier, only, &mut spec);
        if file.is_none() && !flags.replaces(&spec)? {
            flags.apply_to(&mut spec)?;
            return Ok((spec, Options::default(), earlier));
        }
        earlier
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
    let loaded = load(run, file, flags, Purpose::Rerun, None).await?;
    Ok((loaded.run, loaded.options, earlier))
}

/// Reads a run file, or makes one of the selection, and fetches the suites of its releases.
async fn load(
    run: &Run,
    path: Option<&Path>,
    wanted: &Selection,
    purpose: Purpose,
    opening: Option<&mut Opening>,
) -> Result<Loaded, Error> {
    let Run { location, options, notices, .. } = run;
    let in_cluster = &options.pods;
    let is_here = location.endpoint.is_none();
    // Services have their own kubeconfigs and suites, and pods have the suite in their image.
    let suites = is_here && in_cluster.is_none();
    let results = location.results.is_none() && (is_here || !run.is_detached);
    let extent = Extent { suites, kubeconfigs: is_here, results };
    let loaded = run.read(path, wanted, purpose, extent).await;
    if matches!(run.source, Source::Described(..)) && !compat::asks_for_dry_run(wanted) {
        // This comes before all else that can fail or take long. For that, the targets are read without their files.
        let unchecked = match (&loaded, path) {
            (Err(_), Some(path)) => {
                load_file(path, options.mode, Extent::NOTHING, &Notices::default()).ok()
            }
            _ => None,
        };
        let file = loaded.as_ref().ok().or(unchecked.as_ref());
        let options = file.map_or(Ok(options.clone()), |file| options.or(&file.options))?;
        let opened = match (opening, file, &loaded) {
            (Some(opening), Some(file), _) => opening.open_for(run, &options, file).await,
            (Some(opening), None, Err(error)) if path.is_none() => {
                opening.open_blind(run, wanted, error).await
            }
            _ => Ok(()),
        };
        let spec = file.filter(|_| loaded.is_ok() || run.target.is_none()).map(|file| &file.run);
        options.reports().map_or(Ok(()), |reports| reports.clear(spec))?;
        if loaded.is_ok() {
            opened?;
        }
    }
    let mut loaded = loaded?;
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
