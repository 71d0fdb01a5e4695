//! Applies flags on top of a run file, or of an earlier run's settings for `--rerun-failed`.

use std::path::Path;

use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_runfile::Mode;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use super::{
    NO_CLUSTER, RunFilePurpose, Selection, extract_settings, filter_with_mode_error,
    kubeconfig_path, parse_registry, parse_suite, validate_flags,
};
use crate::setup::run_file::clusters::{ClusterSelection, resolve_cluster_flags};
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::generated::{ClusterEntry, RunFromFlags, SuiteChoice};
use crate::setup::run_file::load::{LoadedRunFile, SourceFile, load_with_replacements};
use crate::setup::run_file::single_target::SingleTarget;

impl Selection {
    /// Loads a run file, and overrides it with the flags.
    pub(crate) fn load_on_top_of(
        &self,
        path: &Path,
        single_target: Option<&SingleTarget>,
        mode: Option<Mode>,
        purpose: RunFilePurpose,
        path_checks: PathChecks,
        notices: &Notices,
    ) -> Result<LoadedRunFile, Error> {
        let overrides = Self { clusters: ClusterSelection::default(), ..self.clone() };
        let (flags, settings) = extract_settings(&overrides)?;
        if flags.specifies_clusters() {
            return Err(Error::input("the suite's arguments cannot name a cluster for a run file")
                .hint("with --target, --kubeconfig and --context before `--` replace the clusters of that target"));
        }
        let (registry, is_registry_local) = parse_registry(flags.registry.as_deref())?;
        let mut given = RunFromFlags {
            suite: flags.suite.as_deref().map(parse_suite).transpose()?,
            registry,
            is_registry_local,
            focus: flags.focus,
            has_explicit_focus: true,
            skip: flags.skip,
            settings,
            processes: flags.processes,
            clusters: vec![ClusterEntry { name: NO_CLUSTER.to_owned(), ..ClusterEntry::default() }],
            ..RunFromFlags::default()
        };
        let mut file = load_with_replacements(
            SourceFile::read(path)?,
            single_target,
            &given,
            mode,
            path_checks,
            notices,
        )?;
        let is_certified = file.run.certified && purpose != RunFilePurpose::Rerun;
        file.filter_flags = given.filter_flags();
        if let Some(filter) = file.filter_flags.first() {
            if let Some(mode) = mode {
                return Err(filter_with_mode_error(mode));
            } else if is_certified {
                return Err(Error::input(format!(
                    "{} is certified, so it takes no {filter}",
                    file.name
                ))
                .hint("use a copy of the file without `certified`"));
            } else if file.plugins.is_alone {
                return Err(Error::input(format!("{} has no suite for {filter}", file.name))
                    .hint("add --suite"));
            }
        }
        given.mode = is_certified.then_some(Mode::CertifiedConformance);
        validate_flags(&given, None, PathChecks::NOTHING, notices)?;
        // `workers` is a key of its own, which `--processes` leaves alone.
        Self { processes: None, ..overrides }.apply_to(&mut file.run)?;
        for cluster in &mut file.run.clusters {
            cluster.processes = given.processes.unwrap_or(cluster.processes);
        }
        Ok(file)
    }

    /// Whether the suite binary or a kubeconfig is missing.
    pub(crate) fn refers_to_missing_files(&self) -> bool {
        self.suite.as_deref().is_some_and(|text| super::parse_suite(text).is_err())
            || self.clusters.kubeconfig.iter().any(|path| !path.exists())
    }

    pub(crate) fn specifies_cluster_or_suite(&self) -> Result<bool, Error> {
        let (flags, _) = extract_settings(self)?;
        Ok(flags.specifies_clusters() || flags.suite.is_some())
    }

    /// The `--focus` values if any filter is given; otherwise `None`.
    pub(crate) fn focus_if_filtered(&self) -> Result<Option<Vec<String>>, Error> {
        let (flags, settings) = extract_settings(self)?;
        let has_filter =
            !flags.focus.is_empty() || !flags.skip.is_empty() || settings.label_filter.is_some();
        Ok(has_filter.then_some(flags.focus))
    }

    /// Whether the flags replace the earlier run's settings entirely, rather than amend them. This is the case when a
    /// suite must be fetched: the flags name a release or a registry, or they name clusters while the earlier suite
    /// binary no longer exists.
    pub(crate) fn replaces_settings_of(&self, earlier: &RunSpec) -> Result<bool, Error> {
        let is_binary_missing = earlier.pods.is_none()
            && earlier.targets.iter().any(|target| !Path::new(&target.suite.binary).exists());
        Ok(self.registry.is_some()
            || match self.suite.as_deref().map(parse_suite).transpose()? {
                Some(suite) => matches!(suite, SuiteChoice::Release(_)),
                None => is_binary_missing && self.specifies_cluster_or_suite()?,
            })
    }

    /// Overrides the settings of a run with the flags. Labels, variables, arguments, and skips are added to the existing ones.
    pub(crate) fn apply_to(&self, spec: &mut RunSpec) -> Result<(), Error> {
        let (flags, settings) = extract_settings(self)?;
        if let Some(first) = spec.clusters.first().cloned().filter(|_| flags.specifies_clusters()) {
            // Refuse to move targets that ran on different clusters onto the same new clusters. Their names and labels
            // describe the original clusters, and would be misleading.
            if spec.targets.windows(2).any(|pair| pair[0].clusters != pair[1].clusters) {
                return Err(Error::input("specs have failed in several targets, which had different clusters")
                    .hint("give each its new cluster in a run file with -f, or rerun the junit_01.xml of one target"));
            }
            spec.clusters.clear();
            for chosen in resolve_cluster_flags(&flags.clusters)? {
                let kubeconfig = Some(kubeconfig_path(&chosen, None)?);
                spec.clusters.push(ClusterSpec {
                    name: chosen.name,
                    kubeconfig,
                    context: Some(chosen.context),
                    ..first
                });
            }
            let all_clusters: Vec<_> = (0..).take(spec.clusters.len()).collect();
            spec.targets.iter_mut().for_each(|target| target.clusters.clone_from(&all_clusters));
        }
        if let Some(processes) = flags.processes {
            spec.clusters
                .iter_mut()
                .for_each(|cluster| (cluster.workers, cluster.processes) = (1, processes));
        }
        let binary = flags.suite.as_deref().map(parse_suite).transpose()?;
        for target in &mut spec.targets {
            target.labels.extend(settings.labels.clone());
            let suite = &mut target.suite;
            if let Some(SuiteChoice::Binary(path)) = &binary {
                suite.binary.clone_from(path);
            }
            if flags.flake_attempts.is_some() {
                // Remove the earlier value. `settings.args` contains the new one.
                suite.flake_attempts = 1;
                multibeam_ginkgo::argv::given::take_flag_values(
                    &mut suite.args,
                    &["ginkgo.flake-attempts"],
                );
            }
            if !flags.focus.is_empty() {
                suite.focus.clone_from(&flags.focus);
            }
            suite.skip.extend(flags.skip.clone());
            suite.label_filter = settings.label_filter.clone().or(suite.label_filter.take());
            suite.timeout = settings.timeout.unwrap_or(suite.timeout);
            suite.env.extend(settings.env.clone());
            suite.args.extend(settings.args.clone());
        }
        spec.name = settings.name.unwrap_or(std::mem::take(&mut spec.name));
        spec.seed = settings.seed.or(spec.seed);
        spec.fail_fast = settings.fail_fast.unwrap_or(spec.fail_fast);
        Ok(())
    }

    pub(super) fn specifies_clusters(&self) -> bool {
        !self.clusters.kubeconfig.is_empty() || !self.clusters.context.is_empty()
    }
}
