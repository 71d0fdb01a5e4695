//! Applies flags on top of an earlier run's settings, for `--rerun-failed`.

use std::path::Path;

use multibeam_model::run::{ClusterSpec, RunSpec};
use multibeam_support::error::Error;

use super::{Selection, extract_settings, kubeconfig_path, parse_suite};
use crate::setup::run_file::clusters::resolve_cluster_flags;
use crate::setup::run_file::generated::SuiteChoice;

impl Selection {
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

    /// Overrides the settings of a run with the flags. Labels, variables, and arguments are added to the existing ones.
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
            let all_clusters = Vec::from_iter((0..).take(spec.clusters.len()));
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
            suite.skip.extend(flags.skip.clone());
            suite.label_filter = settings.label_filter.clone().or(suite.label_filter.take());
            suite.timeout = settings.timeout.unwrap_or(suite.timeout);
            suite.env.extend(settings.env.clone());
            suite.args.extend(settings.args.clone());
        }
        spec.name = settings.name.unwrap_or(std::mem::take(&mut spec.name));
        spec.seed = settings.seed.or(spec.seed);
        spec.fail_fast |= settings.fail_fast;
        Ok(())
    }

    pub(super) fn specifies_clusters(&self) -> bool {
        !self.clusters.kubeconfig.is_empty() || !self.clusters.context.is_empty()
    }
}
