//! Runs the Sonobuoy plugins of a run after its suite, and keeps `run.json` up to date.

use std::future::pending;

use futures::future::join_all;
use multibeam_ginkgo::report::GoTime;
use multibeam_model::Timestamp;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::RunSpec;
use multibeam_model::status::RunStatus;
use multibeam_reader::RunResults;
use multibeam_reader::plugins::read_plugin_records;
use multibeam_run_dir::{FinishingStep, Phase, RunDirOwner};
use multibeam_run_format::plugins::{
    Driver, PLUGIN_JSON_FORMAT, PluginJson, PluginState, ResultFormat, latest_time, worst_verdict,
};
use multibeam_run_format::run_json::TargetJson;
use multibeam_run_format::{Remark, RunJson};
use multibeam_runs::plugin_records::{read_all_plugin_records, write_plugin_record};
use multibeam_runs::run_directory::enter_phase;
use multibeam_runs::run_json::update_run_json;
use multibeam_support::clock::now_as_go_time;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use tokio::sync::{Mutex, watch};

use super::plan::PluginPlan;
use super::target;
use super::target::PluginContext;

/// The step of a run that executes its plugins. It exists only in the process that holds the lock on the run's
/// directory.
#[derive(Debug)]
pub(crate) struct PluginStage {
    plan: PluginPlan,
    /// This process's exclusive right to write to the run's directory.
    dir_lock: RunDirOwner,
}

/// Saves the plugin plan in a new run's directory. The run then counts as unfinished until all plugins have finished.
pub(crate) fn save_plugin_plan(
    plan: Option<&PluginPlan>,
    spec: &RunSpec,
    created: Timestamp,
    dir_lock: &RunDirOwner,
    notices: &Notices,
) -> Result<(), Error> {
    let directory = dir_lock.directory();
    let Some(plan) = plan else { return Ok(()) };
    plan.save(directory, notices)?;
    for target in &plan.targets {
        for definition in target.plugins.iter().map(|plugin| &plugin.definition) {
            let record = PluginJson {
                format: PLUGIN_JSON_FORMAT,
                name: definition.config.plugin_name.clone(),
                driver: if definition.is_daemon_set() { Driver::DaemonSet } else { Driver::Job },
                result_format: ResultFormat::named(&definition.config.result_format)
                    .unwrap_or_default(),
                result_files: definition.config.result_files.clone(),
                image: definition.image().to_owned(),
                ..PluginJson::default()
            };
            write_plugin_record(&directory.path().join(&target.dir), &record)?;
        }
    }
    if plan.has_suite {
        return Ok(());
    }
    // `run.json` is normally generated from the suite's results. This run has no suite, so write the initial file here.
    let targets = spec.targets.iter().zip(&plan.targets).map(|(target, planned)| TargetJson {
        name: target.name.clone(),
        dir: target.dir_name.clone(),
        labels: target.labels.clone(),
        clusters: planned.clusters.iter().map(|cluster| cluster.name.clone()).collect(),
        ..TargetJson::default()
    });
    let summary = RunJson {
        multibeam: env!("CARGO_PKG_VERSION").to_owned(),
        name: spec.name.clone(),
        not_certifiable: vec![Remark::only_plugins()],
        targets: targets.collect(),
        ..RunJson::new(directory.name(), GoTime::from_unix_nanos(created.0))
    };
    Ok(update_run_json(dir_lock, summary).map(drop)?)
}

impl PluginStage {
    /// Prepares the plugins of a run; `None` if it has none. A resumed run has no `new_plan`, and uses the saved one.
    pub(crate) fn new(
        new_plan: Option<PluginPlan>,
        dir_lock: &RunDirOwner,
    ) -> Result<Option<Self>, Error> {
        let plan =
            if new_plan.is_some() { new_plan } else { PluginPlan::load(dir_lock.directory())? };
        Ok(plan.map(|plan| Self { plan, dir_lock: dir_lock.clone() }))
    }

    /// Decides whether to skip the suite and go straight to the plugins. Returns the run's summary if so, or `None` if
    /// the suite must run first. `previous_phase` is the phase that the run was in before this process locked its
    /// directory.
    ///
    /// # Errors
    /// When the run has no suite, and all its plugins have their results.
    pub(crate) fn summary_if_plugins_are_next(
        &self,
        previous_phase: &Phase,
    ) -> Result<Option<RunJson>, Error> {
        let results = RunResults::in_directory(self.dir_lock.path().to_owned());
        if self.plan.has_suite && results.is_err() {
            return Ok(None);
        }
        let mut summary = results?.summary;
        if matches!(previous_phase, Phase::Cancelled { .. }) {
            summary.cancelled_by = None;
        }
        let plugins = read_all_plugin_records(&summary, self.dir_lock.path());
        let is_unfinished = summary.ended.is_none()
            || !plugins.iter().all(PluginJson::has_complete_results)
            || *previous_phase != Phase::Ended;
        if !self.plan.has_suite && !is_unfinished {
            return Err(Error::input(format!("run {} has ended, and is complete", summary.run)));
        }
        let suite_is_complete = worst_verdict(summary.targets.iter().map(|target| target.verdict))
            .is_some_and(|verdict| matches!(verdict, Verdict::Passed | Verdict::Failed));
        // If plugin pods are still running, finish the plugins first, even if the suite is incomplete: specs must not
        // overlap plugins.
        let has_pods = plugins.iter().any(|plugin| plugin.state == PluginState::Running);
        let plugins_are_next = !self.plan.has_suite
            || has_pods
            || suite_is_complete && is_unfinished && summary.cancelled_by.is_none();
        Ok(plugins_are_next.then_some(summary))
    }

    /// Runs each plugin that has no complete results yet, until all finish or `stopped` resolves. Runs no plugin if the
    /// suite was stopped or cancelled. Returns the run's status and summary, with the plugins' verdicts.
    pub(crate) async fn run(
        &self,
        (status, mut summary): (RunStatus, RunJson),
        stopped: impl Future<Output = ()>,
        notices: &Notices,
    ) -> Result<(RunStatus, RunJson), Error> {
        let was_stopped =
            self.plan.has_suite && summary.targets.iter().any(|target| target.verdict.is_none());
        if !was_stopped && summary.cancelled_by.is_none() {
            enter_phase(&self.dir_lock, FinishingStep::Plugins.into());
            self.reset_unfinished()?;
            summary = self.write_summary(summary)?;
            self.run_targets(&summary.run, stopped, notices).await?;
            enter_phase(&self.dir_lock, FinishingStep::Conclusion.into());
            summary = self.write_summary(summary)?;
        }
        let verdict = if summary.resumable { None } else { summary.verdict };
        let status = RunStatus { verdict, ..status };
        Ok((status, summary))
    }

    /// Queues the plugins with incomplete results for another attempt. Plugins with running pods are left unchanged.
    fn reset_unfinished(&self) -> Result<(), Error> {
        for target in &self.plan.targets {
            let target = self.dir_lock.path().join(&target.dir);
            for record in read_plugin_records(&target)? {
                if !record.has_complete_results() && record.state != PluginState::Running {
                    let cleared = PluginJson { ended: None, verdict: None, cause: None, ..record };
                    write_plugin_record(
                        &target,
                        &PluginJson { state: PluginState::Waiting, ..cleared },
                    )?;
                }
            }
        }
        Ok(())
    }

    /// Runs the plugins of all targets concurrently. When `stopped` resolves, each target's task deletes its plugin
    /// pods and returns.
    async fn run_targets(
        &self,
        run: &str,
        stopped: impl Future<Output = ()>,
        notices: &Notices,
    ) -> Result<(), Error> {
        let (request_stop, stop) = watch::channel(false);
        let clusters = self.plan.targets.iter().flat_map(|target| &target.clusters);
        let cluster_locks =
            clusters.map(|cluster| (cluster.name.as_str(), Mutex::default())).collect();
        let run = run.to_owned();
        let directory = self.dir_lock.path().to_owned();
        let context = PluginContext {
            plan: &self.plan,
            run_id: run,
            run_dir: directory,
            cluster_locks,
            stop_requested: stop,
            notices,
        };
        let numbered = (1..).zip(&self.plan.targets);
        let targets = join_all(
            numbered.map(|(number, target)| target::run_target_plugins(&context, number, target)),
        );
        let stopping = async {
            stopped.await;
            notices.info("stopping the plugins, and removing their pods");
            request_stop.send_replace(true);
            pending().await
        };
        let results = tokio::select! { results = targets => results, never = stopping => never };
        results.into_iter().collect()
    }

    /// Brings `run.json` up to date.
    fn write_summary(&self, mut summary: RunJson) -> Result<RunJson, Error> {
        let path = self.dir_lock.path();
        summary.resumable = false;
        // Without a suite, the plugins give each target its verdict and its times.
        let plugin_only_target_count = if self.plan.has_suite { 0 } else { summary.targets.len() };
        for index in 0..plugin_only_target_count {
            let plugins = read_plugin_records(&path.join(&summary.targets[index].dir))?;
            let verdict = worst_verdict(plugins.iter().map(|plugin| plugin.verdict_in(&summary)));
            let target = &mut summary.targets[index];
            target.started.get_or_insert_with(now_as_go_time);
            target.verdict = verdict;
            target.ended = verdict.and(latest_time(plugins.iter().map(|plugin| plugin.ended)));
        }
        Ok(update_run_json(&self.dir_lock, summary)?)
    }
}
