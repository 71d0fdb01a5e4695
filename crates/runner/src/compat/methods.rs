//! Keeps the released names of renamed methods working.

use multibeam_history::History;
use multibeam_kubernetes::Access;
use tokio::sync::watch;

use crate::results::history::HistoryStore;
use crate::services::served::RunClient;
use crate::setup::doctor::Examination;
use crate::setup::doctor::PodCheckPlan;
use crate::setup::run_file::load::LoadedRunFile;
use crate::setup::run_file::load::Source;
use crate::support::error::Error;
use crate::support::location::Tls;
use crate::support::notice::Notices;

impl RunClient {
    /// The former name of [`Self::connect`].
    pub async fn at(
        urls: &[String],
        tls: &Tls,
        run: Option<&str>,
        unfinished_only: bool,
        notices: &Notices,
    ) -> Result<Self, Error> {
        Self::connect(urls, tls, run, unfinished_only, notices).await
    }
}

impl Examination {
    /// The former name of [`Self::diagnose`].
    pub async fn look(
        clusters: Vec<Access>,
        run_file: Option<LoadedRunFile>,
        release: Option<String>,
        _: &Notices,
    ) -> Self {
        Self::diagnose(clusters, run_file, release).await
    }

    /// The former name of [`Self::run_pod_checks`].
    pub async fn try_all(
        &mut self,
        plan: &PodCheckPlan,
        stopped: watch::Receiver<bool>,
        notices: &Notices,
    ) -> Result<bool, Error> {
        self.run_pod_checks(plan, stopped, notices).await
    }
}

impl HistoryStore {
    /// The former name of [`Self::load`].
    pub async fn recall(&mut self, notices: &Notices) -> Result<History, Error> {
        self.load(notices).await
    }
}

impl Source {
    /// The former name of [`Self::generated`].
    pub fn written(name: String, text: String) -> Result<Self, Error> {
        Self::generated(name, text)
    }
}
