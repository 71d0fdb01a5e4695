//! Keeps the released names of renamed methods working.

use std::error::Error as StdError;
use std::io;
use std::path::Path;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_history::History;
use multibeam_images::PlannedCopy;
use multibeam_kubernetes::{Cluster, ClusterAccess};
use multibeam_results::run_json::TargetJson;
use multibeam_rt::endpoints::Endpoints;
use multibeam_runfile::SourcePosition;
use tokio::sync::watch;
use tonic::Code;

use crate::addons::report_dir::ReportDir;
use crate::addons::shards::ShardSettings;
use crate::results::history::{DurationImport, HistoryStore};
use crate::results::page::HtmlReport;
use crate::results::runs::paste::RunAt;
use crate::results::runs::report_file::ReportFile;
use crate::run::Control;
use crate::services::served::RunClient;
use crate::setup::doctor::{ClusterCheckReport, ClusterDiagnoses, PodCheckOptions, PodCheckPlan};
use crate::setup::run_file::clusters::ChosenCluster;
use crate::setup::run_file::load::{LoadedRunFile, SourceFile};
use crate::setup::run_file::origin::RunOrigin;
use crate::setup::suites::arguments::SuiteArguments;
use crate::setup::suites::repo_list::Registries;
use crate::support::error::{Error, ErrorKind};
use crate::support::location::{Location, Tls};
use crate::support::notice::Notices;

impl ReportDir {
    /// The former name of [`Self::from_suite_args`].
    #[must_use]
    pub fn in_arguments(args: &[String]) -> Option<Self> {
        Self::from_suite_args(args)
    }
}

impl ShardSettings {
    /// The former name of [`Self::restrict_to_shard`].
    #[must_use]
    pub fn narrow(&self, full_catalog: Catalog) -> Catalog {
        self.restrict_to_shard(full_catalog)
    }

    /// The former name of [`Self::add_durations_to`].
    #[must_use]
    pub fn add_to(&self, history: History) -> History {
        self.add_durations_to(history)
    }
}

impl HistoryStore {
    /// The former name of [`Self::load`].
    pub async fn recall(&mut self, notices: &Notices) -> Result<History, Error> {
        self.load(notices).await
    }

    /// The former name of [`Self::open`].
    pub async fn at(location: &Location, results: &Path, notices: &Notices) -> Result<Self, Error> {
        Self::open(location, results, notices).await
    }

    /// The former name of [`Self::add_durations`].
    pub async fn learn(&mut self, new_durations: &History) -> Result<(), Error> {
        self.add_durations(new_durations).await
    }
}

impl DurationImport {
    /// The former name of [`Self::dropped_spec_count`].
    pub fn left_out(&self, history: &History) -> usize {
        self.dropped_spec_count(history)
    }
}

impl HtmlReport {
    /// The former name of [`Self::add_causes_to_run_json`].
    #[must_use]
    pub fn with_causes(&self, run_json: &str) -> String {
        self.add_causes_to_run_json(run_json)
    }
}

impl<'a> RunAt<'a> {
    /// The former name of [`Self::from_location`].
    #[must_use]
    pub fn of(location: &'a Location) -> Self {
        Self::from_location(location)
    }
}

impl ReportFile {
    /// The former name of [`Self::for_target`].
    pub fn of(run_dir: &Path, target: &TargetJson) -> Result<Self, Error> {
        Self::for_target(run_dir, target)
    }
}

impl Control {
    /// The former name of [`Self::stop_following`].
    pub fn leave(&self) {
        self.stop_following()
    }
}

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

    /// The former name of [`Self::from_endpoints`].
    pub fn over(endpoints: Endpoints, run: String) -> Self {
        Self::from_endpoints(endpoints, run)
    }
}

impl ClusterDiagnoses {
    /// The former name of [`Self::diagnose`].
    pub async fn look(
        clusters: Vec<ClusterAccess>,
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

    /// The former name of [`Self::plan_pod_checks`].
    pub async fn plan(
        &mut self,
        options: PodCheckOptions,
        notices: &Notices,
    ) -> Result<PodCheckPlan, Error> {
        self.plan_pod_checks(options, notices).await
    }

    /// The former name of [`Self::reachable_clusters`].
    #[must_use]
    pub fn reached(&self) -> Vec<&Cluster> {
        self.reachable_clusters()
    }

    /// The former name of [`Self::into_reports`].
    #[must_use]
    pub fn finish(self) -> Vec<ClusterCheckReport> {
        self.into_reports()
    }
}

impl ChosenCluster {
    /// The former name of [`Self::connection_settings`].
    pub fn access(&self) -> ClusterAccess {
        self.connection_settings()
    }
}

impl LoadedRunFile {
    /// The former name of [`Self::results_dir_for`].
    pub fn results_at<'a>(&'a self, location: &'a Location) -> &'a Path {
        self.results_dir_for(location)
    }
}

impl<'a> RunOrigin<'a> {
    /// The former name of [`Self::kubeconfig_position`].
    pub fn kubeconfig(self, name: &str) -> Option<&'a SourcePosition> {
        self.kubeconfig_position(name)
    }

    /// The former name of [`Self::suite_position`].
    pub fn binary(self, name: &str) -> Option<&'a SourcePosition> {
        self.suite_position(name)
    }
}

impl SuiteArguments {
    /// The former name of [`Self::parse`].
    pub fn of(args: &[String]) -> Result<Self, Error> {
        Self::parse(args)
    }
}

impl Registries {
    /// The former name of [`Self::plan_copies`].
    pub async fn plan(
        &self,
        images: &[String],
        suite: Option<&Path>,
        notices: &Notices,
    ) -> Result<Vec<PlannedCopy>, Error> {
        self.plan_copies(images, suite, notices).await
    }
}

impl Error {
    /// The former name of [`Self::from_error_text`].
    #[must_use]
    pub fn of(kind: ErrorKind, error: &dyn StdError) -> Self {
        Self::from_error_text(kind, error)
    }

    /// The former name of [`Self::with_context`].
    #[must_use]
    pub fn within(self, context: impl Into<String>) -> Self {
        self.with_context(context)
    }

    /// The former name of [`Self::followed_by`].
    #[must_use]
    pub fn and(self, later: Self) -> Self {
        self.followed_by(later)
    }

    /// The former name of [`Self::context`].
    #[must_use]
    pub fn place(&self) -> Option<&str> {
        self.context()
    }

    /// The former name of [`Self::later_errors`].
    #[must_use]
    pub fn later(&self) -> &[Self] {
        self.later_errors()
    }
}

impl ErrorKind {
    /// The former name of [`Self::from_create_dir_error`].
    #[must_use]
    pub fn of_directory(error: &io::Error) -> Self {
        Self::from_create_dir_error(error)
    }

    /// The former name of [`Self::from_grpc_code`].
    #[must_use]
    pub fn of_answer(code: Code) -> Self {
        Self::from_grpc_code(code)
    }
}

impl Location {
    /// The former name of [`Self::results_dir`].
    #[must_use]
    pub fn results(&self) -> &Path {
        self.results_dir()
    }
}

impl Notices {
    /// The former name of [`Self::announce_error`].
    #[must_use]
    pub fn announce(&self, error: Error) -> Error {
        self.announce_error(error)
    }

    /// The former name of [`Self::with_progress`].
    pub async fn while_waiting<T>(&self, activity: &str, work: impl Future<Output = T>) -> T {
        self.with_progress(activity, work).await
    }
}

impl SourceFile {
    /// The former name of [`Self::generated`].
    pub fn written(name: String, text: String) -> Result<Self, Error> {
        Self::generated(name, text)
    }
}
