//! Fetching the files that workers have sent: what suites wrote into their report directories,
//! evidence, and the facts of clusters.

use std::fs;
use std::path::Path;

use multibeam_coordinator::files::folder::TargetFolder;
use multibeam_model::attachment::{CLUSTER_JSON, LOST_JSON, LeftOut};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::files_client::FilesClient;
use multibeam_proto::coordinator::v1::{GetFilesRequest, TargetFile};
use multibeam_report::evidence::lost_text;
use multibeam_results::RunJson;
use multibeam_results::context::{CONTEXT_JSON, Context, Skip};
use tonic::{Code, Status, Streaming};

use super::fetch::summary;
use crate::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::files::{MAX_TEXT, read, unwritten, write_json};
use crate::notice::Notices;
use crate::run::request::Request;
use crate::services::served::Served;

/// Adds the files that the coordinator has to the directory of a run. Results are complete without them, so a failure
/// is a warning.
pub async fn fetch(served: &Served, summary: &RunJson, directory: &Path, notices: &Notices) {
    let request = Request::fetch(served).await.ok().flatten();
    for (index, target) in (0..).zip(&summary.targets) {
        let name = &target.name;
        let place = directory.join(&target.dir);
        let fetched = async {
            let mut files = Sent::open(served, index, skips_of(request.as_ref(), name)).await?;
            let _ = fs::remove_file(place.join(LOST_JSON));
            let mut folder = TargetFolder::at(place.clone());
            while let Some(file) = files.next().await? {
                folder.add(&file.path, &file.data).or_fail(ErrorKind::Environment)?;
            }
            // No history has other runs.
            if summary.is_extra() { Ok(()) } else { write_context(&place, &files.context) }
        };
        if let Err(why) = fetched.await {
            notices.warn(format_args!("cannot get the files that workers sent for {name}: {why}"));
        }
        if let Some(lost) = lost(&place) {
            notices.warn(format_args!("{name}: {}", lost_text(&lost)));
        }
    }
}

/// The context of each target of a run.
pub(super) async fn contexts(served: &Served, summary: &RunJson) -> Result<Vec<Context>, Error> {
    let request = Request::fetch(served).await?;
    let mut contexts = Vec::new();
    for (index, target) in (0..).zip(&summary.targets) {
        let mut files = Sent::open(served, index, skips_of(request.as_ref(), &target.name)).await?;
        while files.next().await?.is_some() {}
        contexts.push(files.context);
    }
    Ok(contexts)
}

/// Writes the context of a target into its directory, unless it is empty.
pub(crate) fn write_context(target: &Path, context: &Context) -> Result<(), Error> {
    if context.is_empty() {
        return Ok(());
    }
    fs::create_dir_all(target).map_err(|error| unwritten(target, error))?;
    write_json(&target.join(CONTEXT_JSON), context)
}

fn skips_of(request: Option<&Request>, target: &str) -> Vec<Skip> {
    request.and_then(|request| request.skips.get(target)).cloned().unwrap_or_default()
}

/// One file, by the directory of its target and its path there.
#[doc(hidden)]
pub async fn fetch_one(served: &Served, dir: &str, path: &str) -> Option<TargetFile> {
    let summary = summary(&served.results, &served.run).await.ok()?;
    let (index, _) = (0..).zip(&summary.targets).find(|(_, target)| target.dir == dir)?;
    let mut files = Sent::open(served, index, Vec::new()).await.ok()?;
    loop {
        let file = files.next().await.ok()??;
        if file.path == path {
            return Some(file);
        }
    }
}

/// The files that the directory of a target lacks. It may have them from an earlier fetch.
pub(crate) fn lost(target: &Path) -> Option<LeftOut> {
    let lost: LeftOut =
        serde_json::from_slice(&read(&target.join(LOST_JSON), MAX_TEXT).ok()?).ok()?;
    let is_here = |path: &&String| target.join(path).exists();
    (lost.files > lost.paths.iter().filter(is_here).count() as u64).then_some(lost)
}

/// What workers have sent for a target, while it arrives.
struct Sent {
    /// `None` if the coordinator is too old to have files.
    files: Option<Streaming<TargetFile>>,
    /// This gets the facts of each cluster, so it is complete after the last file.
    context: Context,
}

impl Sent {
    async fn open(served: &Served, target: u32, skips: Vec<Skip>) -> Result<Self, Status> {
        let mut client =
            FilesClient::new(served.endpoints.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let files = match client.get(GetFilesRequest { run: served.run.clone(), target }).await {
            Err(status) if status.code() == Code::Unimplemented => None,
            answer => Some(answer?.into_inner()),
        };
        Ok(Self { files, context: Context::new(skips) })
    }

    async fn next(&mut self) -> Result<Option<TargetFile>, Status> {
        let Some(files) = &mut self.files else { return Ok(None) };
        while let Some(file) = files.message().await? {
            if file.path != CLUSTER_JSON {
                return Ok(Some(file));
            }
            self.context.add_cluster(serde_json::from_slice(&file.data).unwrap_or_default());
        }
        Ok(None)
    }
}
