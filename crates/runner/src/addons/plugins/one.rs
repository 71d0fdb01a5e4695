//! Runs one plugin on one cluster: its pods, their results and logs, and its verdict.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use futures::future::join_all;
use multibeam_kubernetes::plugins::{News, PluginPlace, PluginPod, Trouble, Wanted};
use multibeam_model::outcome::Verdict;
use multibeam_pages::short;
use multibeam_reader::{End, Role, plugins::read};
use multibeam_results::layout::is_plain_name;
use multibeam_results::plugins::{GLOBAL, LOGS, PARTIAL, PLUGINS, PluginJson, PodJson, RESULTS};
use multibeam_text::count;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::plan::{Plan, Plugin};
use super::unpack::unpack;
use crate::support::error::with_causes;
use crate::support::notice::Notices;

/// The shortest pause between two looks at a pod, and what each pod of the plugin adds to it.
const PAUSE: Duration = Duration::from_millis(200);
const PAUSE_PER_POD: Duration = Duration::from_millis(50);

/// How many pods send their files at once.
const TRANSFERS: usize = 8;

/// How long it may take to get the files of a pod that is given up.
const SALVAGE_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// How often progress is shown, and after how long a silent plugin is first named. That time then doubles.
const PROGRESS: Duration = Duration::from_secs(10);
const SILENCE: Duration = Duration::from_secs(60);

/// The grace period of a pod that has nothing left to do. Many plugins sleep, and ignore signals.
const AT_ONCE: Duration = Duration::from_secs(1);

/// A plugin on a cluster.
pub(super) struct PluginRun<'a> {
    pub(super) plan: &'a Plan,
    pub(super) plugin: &'a Plugin,
    pub(super) place: PluginPlace,
    /// The directory of its target.
    pub(super) target: PathBuf,
    /// The names of the target and the plugin, for messages.
    pub(super) title: String,
    pub(super) notices: &'a Notices,
}

impl PluginRun<'_> {
    /// The plugin's pods: those of an earlier try that have results, and those that it needs now.
    pub(super) async fn pods(&self, earlier: &[PodJson]) -> Result<Vec<PodJson>, Trouble> {
        let mut nodes = BTreeSet::from([GLOBAL.to_owned()]);
        if self.plugin.definition.is_daemon_set() {
            nodes =
                self.place.nodes().await?.into_iter().filter(|node| is_plain_name(node)).collect();
            // A node that has left since then must not go unnoticed.
            nodes.extend(earlier.iter().map(|pod| pod.node.clone()));
        }
        let pod = |node: String| PodJson { pod: self.pod(&node).name, node, error: None };
        Ok(nodes.into_iter().map(pod).collect())
    }

    /// Runs the pods that have no results yet, and fills in the verdict.
    pub(super) async fn run(&self, record: &mut PluginJson) -> Result<(), Trouble> {
        self.place.prepare().await?;
        let transfers = Semaphore::new(TRANSFERS);
        let pause = PAUSE + PAUSE_PER_POD * u32::try_from(record.pods.len()).unwrap_or_default();
        let ends =
            join_all(record.pods.iter().map(|pod| self.run_pod(&pod.node, pause, &transfers)))
                .await;
        let is_refused =
            ends.iter().any(|end| matches!(end, Err(Trouble::Cluster(_) | Trouble::Write(_))));
        for (pod, end) in record.pods.iter_mut().zip(ends) {
            pod.error = end.err().map(|trouble| self.without_secrets(trouble.to_string()));
        }
        let (target, copy) = (self.target.clone(), record.clone());
        let found = tokio::task::spawn_blocking(move || read(&target, &copy))
            .await
            .map_err(io::Error::other)?;
        let number = |failed| {
            let counted =
                found.tests.iter().filter(|test| test.role == Role::Test || test.has_failed());
            u32::try_from(counted.filter(|test| test.outcome.failed() == failed).count())
                .unwrap_or(u32::MAX)
        };
        [record.passed, record.failed, record.skipped] =
            [Some(false), Some(true), None].map(number);
        let errors = Vec::from_iter(
            record.pods.iter().filter_map(|pod| Some((&pod.node, pod.error.as_ref()?))),
        );
        record.cause = match (errors.as_slice(), &found.error, &found.end) {
            _ if record.pods.is_empty() => {
                Some("no node has its labels and tolerated taints".to_owned())
            }
            ([(node, error)], ..) if *node == GLOBAL => Some((*error).clone()),
            ([(node, error)], ..) => Some(format!("on {node}: {error}")),
            ([(node, error), rest @ ..], ..) => Some(format!(
                "on {node}: {error}; {} without results",
                count(rest.len(), "more node")
            )),
            ([], Some(error), _) => Some(with_causes(error)),
            ([], None, End::Incomplete(reason)) => Some(reason.to_string()),
            ([], None, _) => None,
        };
        record.verdict = Some(match record.cause {
            Some(_) if is_refused => Verdict::Environment,
            Some(_) => Verdict::Incomplete,
            None if record.failed > 0 => Verdict::Failed,
            None => Verdict::Passed,
        });
        Ok(())
    }

    /// Removes the plugin's pods and other objects. Pods that still run get time to clean up.
    pub(super) async fn remove(&self, pods: &[PodJson]) -> Result<(), Trouble> {
        let removals =
            pods.iter().map(|pod| async { self.pod(&pod.node).remove(self.plan.grace).await });
        join_all(removals).await.into_iter().collect::<Result<(), _>>()?;
        Ok(self.place.remove().await?)
    }

    fn pod<'a>(&'a self, node: &'a str) -> PluginPod<'a> {
        PluginPod::new(&self.place, self.plugin.definition.is_daemon_set().then_some(node))
    }

    fn folder(&self, kind: &str, node: &str) -> PathBuf {
        let name = &self.plugin.definition.config.plugin_name;
        self.target.join(PLUGINS).join(name).join(kind).join(node)
    }

    /// Gets the results of one node. A pod that is lost is replaced.
    async fn run_pod(
        &self,
        node: &str,
        pause: Duration,
        transfers: &Semaphore,
    ) -> Result<(), Trouble> {
        if self.folder(RESULTS, node).is_dir() {
            return Ok(());
        }
        let title =
            if node == GLOBAL { self.title.clone() } else { format!("{} on {node}", self.title) };
        let (pod, limit) = (self.pod(node), self.plugin.timeout);
        let mut reporter = ProgressReporter::new(&title, limit, self.notices);
        let mut attempts = 1..=self.plan.attempts;
        loop {
            attempts.next();
            let left = limit.saturating_sub(reporter.begun.elapsed());
            let ran = timeout(
                left,
                pod.run(pause, |news| reporter.tell(self.news_without_secrets(news))),
            )
            .await;
            let mut ended = ran.unwrap_or_else(|_| Err(Trouble::Failed(reporter.timeout())));
            let turn = transfers.acquire().await;
            if ended.is_ok() {
                self.keep_logs(&pod, node).await;
                ended = self.fetch(&pod, Wanted::Named, self.folder(RESULTS, node)).await;
            } else if matches!(ended, Err(Trouble::Failed(_))) {
                self.keep_logs(&pod, node).await;
            }
            if matches!(ended, Err(Trouble::Failed(_))) && reporter.has_run() {
                let _ = timeout(
                    SALVAGE_TIMEOUT,
                    self.fetch(&pod, Wanted::All, self.folder(PARTIAL, node)),
                )
                .await;
            }
            drop(turn);
            let Err(trouble) = ended else {
                let _ = fs::remove_dir_all(self.folder(PARTIAL, node));
                // What stays is named when the plugin has ended.
                let _ = pod.remove(AT_ONCE).await;
                return Ok(());
            };
            let said = self.without_secrets(trouble.to_string());
            let is_lost = matches!(trouble, Trouble::Lost(_));
            if is_lost {
                pod.remove(Duration::ZERO).await?;
            }
            // A DaemonSet's pod cannot go to another node.
            if !is_lost || attempts.is_empty() || pod.has_lost_its_node().await {
                self.notices.warn(format_args!("{title}: {said}"));
                return Err(trouble);
            }
            self.notices.warn(format_args!("{title}: {said}; it starts again"));
        }
    }

    async fn fetch(&self, pod: &PluginPod<'_>, wanted: Wanted, to: PathBuf) -> Result<(), Trouble> {
        let mut packed = tempfile::tempfile_in(&self.target)?;
        pod.fetch(wanted, &mut packed).await?;
        let redactor = self.plugin.redactor();
        let unpacked = tokio::task::spawn_blocking(move || unpack(packed, &to, &redactor));
        for (name, why) in unpacked.await.map_err(io::Error::other)?? {
            self.notices.warn(format_args!("{}: {name} is left out: {why}", self.title));
        }
        Ok(())
    }

    /// Saves the logs of a pod. A failure is ignored, because logs do not change the verdict.
    async fn keep_logs(&self, pod: &PluginPod<'_>, node: &str) {
        let folder = self.folder(LOGS, node);
        for (container, log) in pod.logs().await.into_iter().filter(|(name, _)| is_plain_name(name))
        {
            let _ = fs::create_dir_all(&folder);
            let _ = fs::write(folder.join(container + ".txt"), self.without_secrets(log));
        }
    }

    fn news_without_secrets(&self, news: News) -> News {
        match news {
            News::Starting(why) => News::Starting(self.without_secrets(why)),
            News::Stuck(why) => News::Stuck(self.without_secrets(why)),
            News::Running(progress) => {
                News::Running(progress.map(|update| self.without_secrets(update)))
            }
        }
    }

    pub(super) fn without_secrets(&self, text: String) -> String {
        self.plugin.redactor().redact(&text).into_owned()
    }
}

/// Tells the user what a pod does, but not too often.
struct ProgressReporter<'a> {
    title: &'a str,
    limit: Duration,
    notices: &'a Notices,
    begun: Instant,
    last: Option<News>,
    /// The last progress that was shown, and how long after the start anything was.
    shown: (String, Duration),
    has_warned: bool,
}

impl<'a> ProgressReporter<'a> {
    fn new(title: &'a str, limit: Duration, notices: &'a Notices) -> Self {
        Self {
            title,
            limit,
            notices,
            begun: Instant::now(),
            last: None,
            shown: Default::default(),
            has_warned: false,
        }
    }

    fn tell(&mut self, news: News) {
        let (title, age) = (self.title, self.begun.elapsed());
        let is_due = self.shown.0.is_empty() || age >= self.shown.1 + PROGRESS;
        match &news {
            News::Stuck(why) if !self.has_warned => {
                self.has_warned = true;
                self.notices.warn(format_args!("{title}: {why}"));
            }
            News::Running(Some(progress)) if *progress != self.shown.0 && is_due => {
                self.notices.info(format_args!("{title}: {progress}"));
                self.shown = (progress.clone(), age);
            }
            _ if age >= SILENCE.max(self.shown.1 * 2) => {
                let (age_text, limit) = (short(age), short(self.limit));
                self.notices.info(format_args!(
                    "{title}: {}, after {age_text} of at most {limit}",
                    what(&news)
                ));
                self.shown.1 = age;
            }
            _ => {}
        }
        self.last = Some(news);
    }

    fn has_run(&self) -> bool {
        matches!(self.last, Some(News::Running(_)))
    }

    fn timeout(&self) -> String {
        let last = self.last.as_ref().map_or("its pod does not answer", what);
        format!("timeout after {}: {last}", short(self.limit))
    }
}

fn what(news: &News) -> &str {
    match news {
        News::Starting(why) | News::Stuck(why) => why,
        News::Running(_) => "it is still running, and has not written its `done` file",
    }
}
