//! Applies flags to the stored settings of an earlier run, for `--rerun-failed`. Those have no run file to patch.

use std::path::Path;

use multibeam_ginkgo::argv::FLAKE_ATTEMPTS_FLAGS;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_model::run::{ClusterSpec, RunSpec, SpecNames};
use multibeam_support::error::{Error, ErrorKind};

use super::given::{Given, SuiteChoice};
use super::targets::kubeconfig_path;
use crate::setup::run_file::clusters::resolve_cluster_flags;
use crate::setup::run_file::name_lists::{ListKind, read_names};

/// What the filters of a rerun select, apart from `--spec`.
#[derive(Debug)]
pub(crate) struct RerunFilters {
    /// The values of `--focus`.
    pub(crate) focus: Vec<String>,
    /// Whether `--spec-list` is given.
    pub(crate) has_spec_list: bool,
}

impl Given {
    pub(crate) fn specifies_cluster_or_suite(&self) -> bool {
        self.names_clusters() || self.suite.is_some()
    }

    /// The filters, if any is given.
    pub(crate) fn rerun_filters(&self) -> Option<RerunFilters> {
        self.has_filters().then(|| RerunFilters {
            focus: self.focus.clone(),
            has_spec_list: !self.spec_lists.is_empty(),
        })
    }

    /// Whether the flags replace the earlier run's settings entirely, rather than amend them. This is the case when a
    /// suite must be fetched: the flags name a release or a registry, or they name clusters while the earlier suite
    /// binary no longer exists.
    pub(crate) fn replaces_settings_of(&self, earlier: &RunSpec) -> bool {
        let is_binary_missing = earlier.pods.is_none()
            && earlier.targets.iter().any(|target| !Path::new(&target.suite.binary).exists());
        self.registry.is_some()
            || match &self.suite {
                Some(suite) => matches!(suite, SuiteChoice::Release(_)),
                None => is_binary_missing && self.names_clusters(),
            }
    }

    /// Overrides the settings of a run with the flags. Labels, variables, arguments, and skips are added to the existing ones.
    pub(crate) fn apply_to(&self, spec: &mut RunSpec) -> Result<(), Error> {
        if self.names_clusters() {
            self.replace_clusters(spec)?;
        }
        if let Some(processes) = self.processes {
            for cluster in &mut spec.clusters {
                cluster.workers = 1;
                cluster.processes = processes;
            }
        }
        let mut names = SpecNames::default();
        for (kind, paths) in
            [(ListKind::Select, &self.spec_lists), (ListKind::Skip, &self.skip_lists)]
        {
            for path in paths {
                read_names(Path::new(path))
                    .and_then(|list| kind.add_to(&mut names, &list))
                    .map_err(|text| Error::from_text(ErrorKind::Input, text))?;
            }
        }
        for target in &mut spec.targets {
            target.labels.extend(self.labels.clone());
            let suite = &mut target.suite;
            if let Some(SuiteChoice::Binary(path)) = &self.suite {
                suite.binary.clone_from(path);
            }
            if let Some(attempts) = self.flake_attempts {
                suite.flake_attempts = attempts;
                take_flag_values(&mut suite.args, &FLAKE_ATTEMPTS_FLAGS);
            }
            suite.skip.extend(self.skip.clone());
            suite.names.selected.clone_from(&names.selected);
            suite.names.skipped.extend(names.skipped.clone());
            suite.label_filter = self.label_filter.clone().or(suite.label_filter.take());
            suite.timeout = self.timeout.unwrap_or(suite.timeout);
            suite.env.extend(self.env.clone());
            suite.args.extend(self.args.clone());
        }
        if let Some(name) = &self.name {
            spec.name.clone_from(name);
        }
        spec.seed = self.options.seed.or(spec.seed);
        spec.fail_fast = self.fail_fast.unwrap_or(spec.fail_fast);
        Ok(())
    }

    fn replace_clusters(&self, spec: &mut RunSpec) -> Result<(), Error> {
        let Some(first) = spec.clusters.first().cloned() else { return Ok(()) };
        // The names and labels of the targets describe their original clusters, and would be misleading.
        if spec.targets.windows(2).any(|pair| pair[0].clusters != pair[1].clusters) {
            return Err(Error::input("specs have failed in several targets, which had different clusters")
                .hint("give each its new cluster in a run file with -f, or rerun the junit_01.xml of one target"));
        }
        spec.clusters.clear();
        for chosen in resolve_cluster_flags(&self.clusters)? {
            let kubeconfig = Some(kubeconfig_path(&chosen, None)?);
            spec.clusters.push(ClusterSpec {
                name: chosen.name,
                kubeconfig,
                context: Some(chosen.context),
                ..first
            });
        }
        let all_clusters: Vec<_> = (0..).take(spec.clusters.len()).collect();
        for target in &mut spec.targets {
            target.clusters.clone_from(&all_clusters);
        }
        Ok(())
    }
}
