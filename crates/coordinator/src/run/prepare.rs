//! Prepares a run's targets. Each worker independently builds a catalog, the list of its suite's specs, and may serve a
//! target only if its suite matches the one chosen for that target.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_ginkgo::catalog::{Catalog, SpecIndex};
use multibeam_model::command::Decision;
use multibeam_model::event::{EventKind, Work};
use multibeam_model::link::{
    ClusterIdentity, CoordinatorMessage, DiscoverySummary, Prepare, PrepareError,
};
use multibeam_model::load::AUTO;
use multibeam_model::plan::TargetPlan;
use multibeam_model::round::Round;
use multibeam_model::run::TargetSpec;
use multibeam_model::{ClusterId, GroupId, Moment, TargetId, Timestamp, WorkerId};
use multibeam_text::release::MinorRelease;
use multibeam_text::version::ClusterVersion;
use multibeam_text::{Hinted, with_hint};

use super::ActiveRun;
use super::suite::SuiteDigests;
use crate::catalog::ReceivedCatalog;
use crate::clock::wall_time;
use crate::effects::Effect;
use crate::plan::{has_mostly_guessed_durations, specs_of_group};

/// The limit for the names of a target's serial specs, in which a common beginning counts once. By default, Linux
/// allows 2 MiB for all arguments and variables of a process.
const MAX_SERIAL_NAME_BYTES: usize = 1_900_000;

/// The typical number of busy processes with `processes: auto`, for the first estimate.
const TYPICAL_AUTO_PROCESSES: u32 = 20;

/// Why a target cannot run on its clusters.
#[derive(Debug, thiserror::Error, Hinted)]
enum ClusterMismatch {
    #[message(
        "clusters {first} and {name} are the same (its kube-system namespace has the UID {uid})"
    )]
    #[hint("name it once")]
    Duplicate { first: String, name: String, uid: String },
    #[message("{_0}")]
    #[hint("all clusters of a target must have one version, except for the vendor's build")]
    MixedVersions(String),
    #[message("{_0}")]
    #[hint("in a certified run, all clusters of a target must have one version")]
    MixedBuilds(String),
    #[message("{_0}")]
    #[hint("a certified run needs the same minor version")]
    Uncertifiable(String),
}

impl ActiveRun {
    /// Asks a worker to list the specs of each target that its cluster serves.
    pub(super) fn request_target_preparation(&mut self, worker: &WorkerId, cluster: ClusterId) {
        let targets = (0u32..).zip(self.spec.targets.iter().zip(&self.targets));
        let targets = targets.filter(|(_, (_, state))| !state.already_ended);
        let targets = targets.map(|(index, (target, _))| (index, target));
        let targets = targets.filter(|(_, target)| target.clusters.contains(&cluster.0));
        let orders = targets.map(|(index, target)| self.prepare_order(TargetId(index), target));
        let messages: Vec<_> = orders.map(|order| (worker.clone(), order)).collect();
        self.outgoing_messages.extend(messages);
    }

    fn prepare_order(&self, id: TargetId, target: &TargetSpec) -> CoordinatorMessage {
        CoordinatorMessage::Prepare(Box::new(Prepare {
            run: self.id.clone(),
            target: id,
            target_name: Round::parse(self.spec.mode.as_ref(), &target.name).target.to_owned(),
            suite: target.suite.clone(),
            seed: self.seed,
            certified: self.spec.certified,
            limits: self.spec.limits.clone(),
            holder: self.lock_holder.clone(),
        }))
    }

    /// Handles a worker's answer to the request to prepare a target.
    pub(crate) fn on_prepared(
        &mut self,
        worker: &WorkerId,
        target: TargetId,
        result: Result<DiscoverySummary, PrepareError>,
        now: Moment,
    ) {
        let Some(cluster) = self.workers.get(worker).copied() else { return };
        let prepared = match result {
            Ok(prepared) => prepared,
            Err(PrepareError { message, .. }) => {
                self.reassign_catalog_request(target, worker);
                return self.on_prepare_failed(target, worker, cluster, message, now);
            }
        };
        // Refuse the whole target: when two clusters conflict, there is no telling which is misconfigured.
        if let Err(reason) =
            self.check_cluster_identity(target, worker, cluster, prepared.cluster.as_ref())
        {
            return self.refuse_target(target, reason.to_string(), now);
        }
        if let Some(identity) = prepared.cluster {
            self.record_cluster_identity(cluster, identity);
        }
        let Some(state) = self.target_mut(target) else { return };
        state.prepare_errors.remove(worker);
        let digests =
            SuiteDigests { binary: prepared.suite_digest, catalog: prepared.catalog_digest };
        state.pending_suites.insert(worker.clone(), digests);
        self.try_choose_suite_binary(target, now);
    }

    /// Checks that a cluster is not a duplicate of another in the run, and has the same version as the target's other
    /// clusters.
    fn check_cluster_identity(
        &mut self,
        target: TargetId,
        worker: &WorkerId,
        cluster: ClusterId,
        identity: Option<&ClusterIdentity>,
    ) -> Result<(), ClusterMismatch> {
        let Some(identity) = identity else { return Ok(()) };
        let first = *self.clusters_by_uid.entry(identity.uid.clone()).or_insert(cluster);
        let name = self.cluster_name(cluster).to_owned();
        if first != cluster {
            let first = self.cluster_name(first).to_owned();
            return Err(ClusterMismatch::Duplicate { first, name, uid: identity.uid.clone() });
        }
        let Some(state) = self.target_mut(target) else { return Ok(()) };
        let name = format!("cluster {name} (worker {worker})");
        let reported = ClusterVersion::parse(&identity.git_version);
        let (first, version) =
            state.first_cluster_version.get_or_insert((name.clone(), reported.clone()));
        if *version == reported {
            return Ok(());
        }
        let text = format!("{name} runs {reported}, but {first} runs {version}");
        if !reported.is_other_build_of(version) {
            return Err(ClusterMismatch::MixedVersions(text));
        }
        let is_new = state.other_builds.insert(reported);
        if self.spec.certified {
            return Err(ClusterMismatch::MixedBuilds(text));
        } else if is_new {
            let message =
                format!("{text}; they share the specs, so each spec tests only one of the builds");
            self.publish(EventKind::warning(message));
        }
        Ok(())
    }

    /// The version of a target's clusters, once a worker has reported it.
    pub(crate) fn cluster_version(&self, target: TargetId) -> Option<String> {
        self.targets
            .get(target.0 as usize)?
            .first_cluster_version
            .as_ref()
            .map(|(_, version)| version.to_string())
    }

    /// Validates and stores the catalog that a worker has sent.
    pub(crate) fn on_catalog(&mut self, target: TargetId, received: ReceivedCatalog, now: Moment) {
        let ReceivedCatalog { digest, bytes, catalog, priority_order } = received;
        let chosen = self.target_mut(target).and_then(|target| target.chosen_suite.clone());
        if chosen.is_none_or(|(_, chosen)| chosen.catalog != digest)
            || self.catalog_of(target).is_some()
        {
            return;
        }
        let catalog = match catalog {
            Ok(catalog) => catalog,
            Err(error) => {
                let reason = format!("the suite's catalog cannot be read: {error}");
                return self.refuse_target(target, reason, now);
            }
        };
        if let Err(reason) = self.check_suite_version(target, &catalog) {
            return self.refuse_target(target, reason.to_string(), now);
        }
        let suite = &self.spec.targets[target.0 as usize].suite;
        if let Err(reason) = catalog.check_disruptive_specs(self.spec.disruptive_specs, suite) {
            return self.refuse_target(target, reason.to_string(), now);
        }
        if let Err(reason) = self.check_serial_names(target, &catalog) {
            return self.refuse_target(target, reason, now);
        }
        if self.spec.certified {
            self.warn_of_hardcoded_settings(target, &catalog);
        }
        if self.spec.has_user_filters() && !self.spec.has_checked_filters {
            self.warn_of_filters(target, &catalog);
        }
        let decision = Decision::AdmitCatalog { target, digest, catalog: bytes, at: wall_time() };
        self.queue_effect(Effect { decisions: vec![decision], ..Effect::default() });
        self.set_priority_order(target, &catalog, priority_order);
        self.schedule_target(target, catalog, now);
    }

    /// Checks that the serial specs can be divided over a target's clusters. Process 1 gets the names of those that it
    /// must leave out as arguments.
    fn check_serial_names(&self, target: TargetId, catalog: &Catalog) -> Result<(), String> {
        if self.spec.targets.get(target.0 as usize).is_none_or(|target| target.clusters.len() < 2) {
            return Ok(());
        }
        let patterns = catalog.skip_all_serial_but(&BTreeSet::new());
        match patterns.map(|patterns| patterns.iter().map(String::len).sum()) {
            Ok(0..=MAX_SERIAL_NAME_BYTES) => Ok(()),
            Ok(bytes) => Err(with_hint(
                format!(
                    "the serial specs cannot be divided over clusters: expected at most {MAX_SERIAL_NAME_BYTES} bytes \
                     of names, got {bytes}"
                ),
                "select fewer serial specs, or give the target one cluster",
            )),
            Err(error) => Err(with_hint(
                format!("the serial specs cannot be divided over clusters: {error}"),
                "give the target one cluster",
            )),
        }
    }

    /// Tells the scheduler which groups of specs start first. A target that runs one spec at a time keeps Ginkgo's
    /// order, because reordering would save no time.
    pub(super) fn set_priority_order(
        &mut self,
        target: TargetId,
        catalog: &Catalog,
        mut priority_order: BTreeMap<GroupId, u32>,
    ) {
        if self.runs_one_spec_at_a_time(target) {
            priority_order =
                catalog.selected_groups().map(|group| (GroupId(group.0), group.0)).collect();
        }
        self.scheduler.set_priorities(target, priority_order);
    }

    fn runs_one_spec_at_a_time(&self, target: TargetId) -> bool {
        let clusters = self.spec.targets.get(target.0 as usize).map(|target| &target.clusters[..]);
        let Some(&[index]) = clusters else { return false };
        let cluster = &self.spec.clusters[index as usize];
        (cluster.workers, cluster.processes) == (1, 1)
            || self.spec.limits.concurrency.per_cluster == Some(1)
    }

    fn warn_of_filters(&mut self, target: TargetId, catalog: &Catalog) {
        let target = &self.spec.targets[target.0 as usize];
        let start = format!("target {}: ", target.name);
        for warning in catalog.filter_warnings(&target.suite) {
            self.publish(EventKind::warning(warning.after(&start).to_string()));
        }
    }

    /// Warns of settings that are hard-coded in the suite. In a certified run, only arguments should change its
    /// behavior.
    fn warn_of_hardcoded_settings(&mut self, target: TargetId, catalog: &Catalog) {
        let name = self.target_name(target);
        let warnings = catalog.own_settings.iter().map(|setting| {
            format!("the suite of target {name} {setting}: this is set in its own code, not by an argument")
        });
        for message in warnings.collect::<Vec<_>>() {
            self.publish(EventKind::warning(message));
        }
    }

    /// Warns if disruptive specs may run concurrently with others, as they do under `ginkgo`.
    pub(super) fn warn_of_concurrent_disruptive_specs(
        &mut self,
        catalog: &Catalog,
        plan: &TargetPlan,
    ) {
        let parallel_groups =
            || plan.groups.iter().filter(|group| !group.needs_exclusive_cluster());
        let specs = parallel_groups().flat_map(|group| specs_of_group(catalog, group.id));
        let specs = specs.filter(|spec| catalog.spec(**spec).is_selected());
        let disruptive = specs.filter(|spec| catalog.runs_exclusively(**spec)).count();
        let runs_one_at_a_time =
            parallel_groups().count() == 1 || self.spec.limits.concurrency.per_cluster == Some(1);
        if disruptive > 0 && !runs_one_at_a_time {
            let message = with_hint(
                format!(
                    "[Disruptive] specs ({disruptive} selected) may run beside others, and make them fail"
                ),
                "`multibeam run` runs them alone",
            );
            self.publish(EventKind::warning(message));
        }
    }

    /// Asks another worker for the catalogs that a lost worker should have sent.
    pub(super) fn reassign_catalog_requests(&mut self, failed_worker: &WorkerId) {
        for target in self.target_ids() {
            self.reassign_catalog_request(target, failed_worker);
        }
    }

    /// Asks another worker for a target's catalog, because `failed_worker` was lost or could not send it.
    fn reassign_catalog_request(&mut self, id: TargetId, failed_worker: &WorkerId) {
        let Some(target) = self.targets.get_mut(id.0 as usize) else { return };
        target.prepared_workers.remove(failed_worker);
        target.pending_suites.remove(failed_worker);
        target.mismatched_workers.remove(failed_worker);
        target.prepare_errors.remove(failed_worker);
        if target.catalog.is_some() {
            return;
        }
        let Some((source, ..)) = &mut target.chosen_suite else { return };
        if source != failed_worker {
            return;
        }
        match target.prepared_workers.first() {
            Some(next) => {
                *source = next.clone();
                let request = CoordinatorMessage::SendCatalog { run: self.id.clone(), target: id };
                self.outgoing_messages.push((next.clone(), request));
            }
            // No remaining worker has the chosen suite. Discard the choice, and ask the workers that were refused for a
            // different suite to prepare again.
            None => {
                target.chosen_suite = None;
                let mismatched = std::mem::take(&mut target.mismatched_workers);
                if let Some(spec) = self.spec.targets.get(id.0 as usize) {
                    let order = self.prepare_order(id, spec);
                    self.outgoing_messages
                        .extend(mismatched.into_iter().map(|worker| (worker, order.clone())));
                }
            }
        }
    }

    /// Checks whether the suite was built for the clusters' version. For a certified run the minor versions
    /// must be equal.
    fn check_suite_version(
        &mut self,
        target: TargetId,
        catalog: &Catalog,
    ) -> Result<(), ClusterMismatch> {
        let Some(suite) = catalog.suite_version.as_deref() else { return Ok(()) };
        let cluster =
            self.target_mut(target).and_then(|target| target.first_cluster_version.clone());
        let cluster = cluster.map(|(_, version)| version);
        let Some(cluster) =
            cluster.filter(|cluster| cluster.api_release() != MinorRelease::parse(suite))
        else {
            return Ok(());
        };
        let text = format!("the suite is of {suite}, but the clusters run {cluster}");
        if self.spec.certified {
            return Err(ClusterMismatch::Uncertifiable(text));
        }
        self.publish(EventKind::warning(text));
        Ok(())
    }

    /// Builds the event that announces a prepared target, with its spec counts and a first time estimate. Groups that
    /// were completed (`sealed`) or given up before a resume count as done.
    pub(super) fn target_prepared_event(
        &self,
        target: TargetId,
        catalog: &Catalog,
        plan: &TargetPlan,
    ) -> EventKind {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let recovered = self.recovered.as_ref().and_then(|r| r.targets.get(&target));
        let (done, unfinished): (Vec<_>, Vec<_>) = plan.groups.iter().partition(|group| {
            recovered
                .and_then(|recovered| recovered.groups.get(&group.id))
                .is_some_and(|group| group.sealed.is_some() || group.given_up.is_some())
        });
        let has_estimate = !unfinished.is_empty()
            && !has_mostly_guessed_durations(catalog, self.expected_durations.for_target(target));
        let expected = if has_estimate { self.min_duration(target, plan) } else { Duration::ZERO };
        let mut work = Work::default();
        for group in unfinished {
            *work.part_mut(group.serial) += group.expected;
        }
        let done = done.into_iter().flat_map(|group| specs_of_group(catalog, group.id));
        let exclusive_specs = (0..count(catalog.specs.len()))
            .map(SpecIndex)
            .filter(|spec| catalog.spec(*spec).is_selected() && catalog.runs_exclusively(*spec));
        EventKind::TargetPrepared {
            target,
            selected: count(catalog.selected_spec_count()),
            total: count(catalog.specs.len()),
            serial: count(exclusive_specs.count()),
            done: count(done.filter(|spec| catalog.spec(**spec).is_selected()).count()),
            expected,
            work,
            since: self.target_start_time(target),
        }
    }

    /// The time from which a target's elapsed time counts: when its catalog was stored or, if later, when the
    /// unfinished target was last resumed.
    pub(crate) fn target_start_time(&self, target: TargetId) -> Timestamp {
        let Some(state) = self.targets.get(target.0 as usize) else { return wall_time() };
        let resumed = if state.already_ended { None } else { self.resumed_at };
        let stored = state.stored_catalog.as_ref().map(|stored| stored.at);
        stored.map_or_else(wall_time, |at| resumed.map_or(at, |resumed| resumed.max(at)))
    }

    /// How long the target takes if every cluster is busy to the end. This is a lower bound, which is soon
    /// corrected by the measured pace.
    fn min_duration(&self, target: TargetId, plan: &TargetPlan) -> Duration {
        let groups = |serial: bool| {
            plan.groups.iter().filter(move |group| group.needs_exclusive_cluster() == serial)
        };
        let parallel: Duration = groups(false).map(|group| group.expected).sum();
        let serial: Duration = groups(true).map(|group| group.expected).sum();
        let clusters = &self.spec.targets[target.0 as usize].clusters;
        let slots = clusters.iter().map(|cluster| {
            let cluster = &self.spec.clusters[*cluster as usize];
            match cluster.processes {
                AUTO => TYPICAL_AUTO_PROCESSES,
                processes => cluster.workers.saturating_mul(processes),
            }
        });
        let slots = slots.fold(0u32, u32::saturating_add);
        let longest = plan.groups.iter().map(|group| group.expected).max().unwrap_or_default();
        let cluster_count = u32::try_from(clusters.len()).unwrap_or(1).max(1);
        (parallel / slots.max(1) + serial / cluster_count).max(longest)
    }
}
