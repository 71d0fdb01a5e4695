//! Fetching the files that workers have sent: what suites wrote into their report directories,
//! evidence, and the facts of clusters.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use multibeam_coordinator::files::folder::TargetFolder;
use multibeam_model::attachment::{CLUSTER_JSON, LOST_JSON, LeftOut};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::files_client::FilesClient;
use multibeam_proto::coordinator::v1::{GetFilesRequest, TargetFile};
use multibeam_report::evidence::lost_text;
use multibeam_results::RunJson;
use multibeam_results::context::{CONTEXT_JSON, Context, Facts, Skip};
use tonic::{Code, Status, Streaming};

use super::fetch::summary;
use crate::run::request::Request;
use crate::services::served::Served;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{MAX_TEXT, read, unwritten, write_json};
use crate::support::notice::Notices;

/// Adds the files that the coordinator has to the directory of a run. Results are complete without them, so a failure
/// is a warning.
pub async fn fetch(served: &Served, summary: &RunJson, directory: &Path, notices: &Notices) {
    let request = Request::fetch(served).await.unwrap_or_else(|why| {
        notices.warn(format_args!("cannot get the reasons for skips: {why}"));
        None
    });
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
            if summary.is_extra() {
                Ok(())
            } else {
                write_context(&place, &files.described.context)
            }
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
        // The facts come before the evidence, which can be large.
        while files.described.names.len() < target.clusters.len() && files.next().await?.is_some() {
        }
        contexts.push(files.described.context);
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
    /// This is complete after the last file.
    described: Described,
}

/// The clusters of a target whose facts have come.
struct Described {
    names: BTreeSet<String>,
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
        Ok(Self { files, described: Described::new(skips) })
    }

    async fn next(&mut self) -> Result<Option<TargetFile>, Status> {
        let Some(files) = &mut self.files else { return Ok(None) };
        while let Some(file) = files.message().await? {
            if !self.described.take(&file) {
                return Ok(Some(file));
            }
        }
        Ok(None)
    }
}

impl Described {
    fn new(skips: Vec<Skip>) -> Self {
        Self { names: BTreeSet::new(), context: Context::new(skips) }
    }

    /// Returns whether a file describes clusters. The first facts of each cluster count, because
    /// later ones are from the middle of the run.
    fn take(&mut self, file: &TargetFile) -> bool {
        // Outside of the ledger, the second such file is `cluster.2.json`.
        if !file.path.starts_with(CLUSTER_JSON.trim_end_matches("json")) {
            return false;
        }
        let clusters: BTreeMap<String, Facts> =
            serde_json::from_slice(&file.data).unwrap_or_default();
        for (name, facts) in clusters {
            if !facts.is_empty() && self.names.insert(name) {
                self.context.add_cluster(facts);
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_facts_of_each_cluster_count() {
        let mut described = Described::new(Vec::new());
        for (path, json, is_taken) in [
            ("evidence/cluster.json", r#"{"east": {}}"#, true),
            ("evidence/cluster.2.json", r#"{"east": {"kernel": ["6.1"]}}"#, true),
            ("evidence/cluster.json", r#"{"east": {"kernel": ["6.2"]}}"#, true),
            ("evidence/cluster-west/evidence.json", r#"{"west": {"kernel": ["6.3"]}}"#, false),
            ("evidence/cluster.json", r#"{"west": {"kernel": ["6.4"]}}"#, true),
        ] {
            let file = TargetFile { path: path.to_owned(), data: json.into() };
            assert_eq!(described.take(&file), is_taken, "{path}");
        }
        let kernels: Vec<&String> = described.context.cluster["kernel"].iter().collect();
        assert_eq!(kernels, ["6.1", "6.4"]);
    }
}
