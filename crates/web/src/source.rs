//! Where the pages get their runs from: a results directory, or a coordinator.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;

use axum::body::Body;
use futures::{StreamExt as _, TryStreamExt as _};
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{FetchRequest, FollowRequest, FollowResponse};
use multibeam_results::layout::{PAGE, RunDirectory, TARGET_FILES, is_plain_name};
use multibeam_results::summary::Summary;
use multibeam_rt::endpoints::Endpoints;
use multibeam_runner::error::Error;
use multibeam_runner::files::{private_scratch, read};
use multibeam_runner::location::Location;
use multibeam_runner::notice::Notices;
use multibeam_runner::page;
use multibeam_runner::runs::access::{RunAccess, still_starting};
use multibeam_runner::runs::conclusion::add_findings;
use multibeam_runner::runs::fetch::{fetch_all, summary};
use multibeam_runner::runs::list::{Listed, served_summaries, summaries};
use multibeam_runner::runs::log::{Filter, from_files};
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::status::current;
use multibeam_runner::runs::stored::Stored;
use multibeam_runner::runs::summarize::of_directory;
use multibeam_runner::runs::{files as sent, timeline};
use multibeam_runner::services::connect;
use multibeam_runner::services::served::Served;
use multibeam_runner::suites::cache;
use multibeam_state::Owner;
use tokio_util::io::ReaderStream;
use tonic::Streaming;

use crate::pages::log::{Tail, Wanted};

/// The largest page of a run that is read. A larger one is made anew.
const MAX_PAGE_BYTES: usize = 256 << 20;

/// The runs that the pages show.
#[derive(Clone, Debug)]
pub struct Source {
    /// Where commands find the runs.
    pub location: Location,
    /// The coordinator of the runs, unless they are in a directory.
    pub coordinator: Option<Served>,
    /// Takes the address of the pages, and warnings about results.
    pub notices: Notices,
}

impl Source {
    /// The runs of a location.
    ///
    /// # Errors
    /// When their coordinator cannot be reached.
    pub async fn at(location: Location, notices: Notices) -> Result<Self, Error> {
        let coordinator = match &location.endpoint {
            Some(urls) => Some(connect::coordinators(urls, &location.tls, &notices).await?),
            None => None,
        };
        let coordinator = coordinator.map(|endpoints| Served::over(endpoints, String::new()));
        Ok(Self { location, coordinator, notices })
    }

    pub(super) fn place(&self) -> RunAt<'_> {
        match self.coordinator {
            Some(_) => RunAt::There(&self.location),
            None => RunAt::Here(self.location.results()),
        }
    }

    pub(super) async fn list(&self) -> Result<Vec<Listed>, Error> {
        match &self.coordinator {
            Some(served) => served_summaries(served.endpoints.clone()).await,
            None => summaries(&self.location, &self.notices).await,
        }
    }

    pub(super) async fn find(&self, run: &str) -> Result<RunAccess, Error> {
        match &self.coordinator {
            Some(served) => {
                Ok(RunAccess::Service(Box::new(Served { run: run.to_owned(), ..served.clone() })))
            }
            None if is_plain_name(run) => {
                RunAccess::find(&self.location, Some(run), &self.notices).await
            }
            None => Err(Error::input(format!("{run:?} is not the id of a run"))),
        }
    }

    /// The summary of a run. No ledger is opened for this: a page that is left open must not keep a run from being
    /// resumed.
    pub(super) async fn summary(&self, run: &str) -> Result<Summary<'static>, Error> {
        let read = |access| async move {
            match access {
                RunAccess::Service(served) | RunAccess::Running(_, served) => {
                    Ok(Summary::live(Cow::Owned(current(&served).await?)))
                }
                RunAccess::Starting(directory) => Err(still_starting(&directory)),
                RunAccess::Finishing(directory, _) | RunAccess::Idle(directory) => {
                    Ok(of_directory(&directory))
                }
            }
        };
        self.find(run).await?.visit(&self.notices, read).await
    }

    /// Adds the messages of failures to the summary of a run whose process has exited. They are in its reports.
    pub(super) async fn with_messages(
        &self,
        run: &str,
        mut summary: Summary<'static>,
    ) -> Result<Summary<'static>, Error> {
        let (RunAccess::Finishing(directory, _) | RunAccess::Idle(directory)) =
            self.find(run).await?
        else {
            return Ok(summary);
        };
        let Some(found) = RunResults::of(directory.path()).map(RunResults::with_plugins) else {
            return Ok(summary);
        };
        let written = tokio::task::block_in_place(|| page::written(&found));
        let targets = summary.status.to_mut().targets.iter_mut().zip(&found.summary.targets);
        for (index, (target, files)) in targets.enumerate() {
            let reported = BTreeMap::from_iter(written.failures(index, files));
            for failure in &mut target.failures {
                if let Some(reported) = reported.get(failure.spec.as_str()) {
                    failure.message.clone_from(&reported.message);
                }
            }
        }
        Ok(summary)
    }

    /// The log of a run up to now.
    pub(super) async fn log(&self, run: &str, wanted: Wanted) -> Result<Tail, Error> {
        match self.find(run).await? {
            RunAccess::Service(served) | RunAccess::Running(_, served) => {
                read_log(&served.results, &served.run, wanted).await
            }
            RunAccess::Starting(directory) => Err(still_starting(&directory)),
            RunAccess::Finishing(directory, _) => {
                tokio::task::block_in_place(|| log_from_files(&directory, &wanted))
            }
            RunAccess::Idle(directory) => {
                let stored = Stored::wait_and_open(&directory, &self.notices).await?;
                let tail = read_log(&stored.results, &stored.record.run.0, wanted).await;
                stored.close().await;
                tail
            }
        }
    }

    /// The page that a run writes at its end, with the results up to now.
    pub(super) async fn report(&self, run: &str) -> Result<String, Error> {
        let made = |directory: &Path, is_running| {
            let make =
                || page::text_of(directory, self.location.results(), self.place(), is_running);
            tokio::task::block_in_place(make)
        };
        match self.find(run).await? {
            RunAccess::Service(served) | RunAccess::Running(_, served) => {
                // The files can be too large for a /tmp that is in memory.
                let files = private_scratch(&cache::directory(&self.notices))?;
                timeline::fetch(&served, files.path()).await;
                let summary = fetch_all(&served.results, &served.run, files.path()).await?;
                let service = self.coordinator.is_some().then_some(&*served);
                if let Some(served) = service {
                    sent::fetch(served, &summary, files.path(), &Notices::default()).await;
                }
                let found = RunResults { summary, directory: files.path().to_owned() };
                add_findings(&Owner::unlocked(files.path()), &found, service).await?;
                made(files.path(), true)
            }
            RunAccess::Starting(directory)
            | RunAccess::Finishing(directory, _)
            | RunAccess::Idle(directory) => {
                let path = directory.path().join(PAGE);
                match tokio::task::spawn_blocking(move || read(&path, MAX_PAGE_BYTES)).await {
                    Ok(Ok(text)) => Ok(String::from_utf8_lossy(&text).into_owned()),
                    _ => made(directory.path(), false),
                }
            }
        }
    }

    /// A file of evidence below the directory of a target.
    pub(super) async fn evidence(
        &self,
        run: &str,
        target: &str,
        path: &str,
    ) -> Result<Body, Error> {
        let parts = || [run, target].into_iter().chain(path.split('/'));
        let is_evidence =
            path.split('/').take(2).any(|part| part == "evidence") && !target.starts_with('.');
        if let Some(served) = self.coordinator.as_ref().filter(|_| is_evidence) {
            let served = Served { run: run.to_owned(), ..served.clone() };
            if let Some(file) = sent::fetch_one(&served, target, path).await {
                return Ok(file.data.into());
            }
        }
        let open = async {
            let results = self.location.results().canonicalize().ok()?;
            let file = parts().fold(results, |path, part| path.join(part));
            // No link may lead out of the results.
            let is_plain =
                parts().all(is_plain_name) && file.canonicalize().ok()? == file && file.is_file();
            tokio::fs::File::open((is_evidence && is_plain).then_some(file)?).await.ok()
        };
        let file = open.await.ok_or_else(|| Error::input("there is no page at this address"))?;
        Ok(Body::from_stream(ReaderStream::new(file)))
    }

    /// A file of a target.
    pub(super) async fn file(&self, run: &str, target: u32, name: &str) -> Result<Body, Error> {
        let unknown = || Error::input(format!("run {run} has no such file"));
        if !TARGET_FILES.contains(&name) {
            return Err(unknown());
        }
        match self.find(run).await? {
            RunAccess::Service(mut served) | RunAccess::Running(_, mut served) => {
                let request =
                    FetchRequest { run: served.run, target: Some(target), file: name.to_owned() };
                let mut chunks = served.results.fetch(request).await?.into_inner();
                // An error can only become a page before the answer has begun.
                let first = futures::stream::iter(chunks.message().await?.map(Ok));
                Ok(Body::from_stream(first.chain(chunks).map_ok(|chunk| chunk.data)))
            }
            RunAccess::Starting(directory)
            | RunAccess::Finishing(directory, _)
            | RunAccess::Idle(directory) => {
                let found = written(&directory)?;
                let target = found.summary.targets.get(target as usize).ok_or_else(unknown)?;
                let (file, _) = found.file(target, name)?;
                Ok(Body::from_stream(ReaderStream::new(tokio::fs::File::from_std(file))))
            }
        }
    }
}

fn written(directory: &RunDirectory) -> Result<RunResults, Error> {
    Ok(RunResults::in_directory(directory.path().to_owned())?)
}

fn log_from_files(directory: &RunDirectory, wanted: &Wanted) -> Result<Tail, Error> {
    let targets =
        Vec::from_iter(written(directory)?.summary.targets.into_iter().map(|target| target.name));
    let target = wanted.target.and_then(|index| targets.get(index as usize));
    let filter = Filter { target: target.map(String::as_str), spec: wanted.spec.as_deref() };
    let (run, notices) = (directory.name(), Notices::default());
    let mut tail = Tail::new(&run, targets.clone(), wanted.clone());
    from_files(directory.results(), Some(&run), filter, &notices, &mut |_, lines| tail.add(lines))?;
    Ok(tail)
}

/// An empty log, and its lines from the beginning.
pub(super) async fn open_log(
    results: &ResultsClient<Endpoints>,
    run: &str,
    wanted: Wanted,
    until_now: bool,
) -> Result<(Tail, Streaming<FollowResponse>), Error> {
    let targets = summary(results, run).await?.targets.into_iter().map(|target| target.name);
    let Wanted { target, spec } = wanted.clone();
    let request = FollowRequest { run: run.to_owned(), target, spec, until_now };
    let lines = results.clone().follow(request).await?.into_inner();
    Ok((Tail::new(run, targets.collect(), wanted), lines))
}

async fn read_log(
    results: &ResultsClient<Endpoints>,
    run: &str,
    wanted: Wanted,
) -> Result<Tail, Error> {
    let (mut tail, mut lines) = open_log(results, run, wanted, true).await?;
    while let Some(part) = lines.message().await? {
        tail.add(part.lines);
    }
    Ok(tail)
}
