//! Fetches the files that workers uploaded: the contents of the suites' report directories, failure evidence, and
//! cluster facts such as versions. A target's *context* is its cluster facts and its reasons for skipping specs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use multibeam_coordinator::files::folder::TargetFileWriter;
use multibeam_model::attachment::{CLUSTER_JSON, LOST_FILES_JSON};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::files_client::FilesClient;
use multibeam_proto::coordinator::v1::{GetFilesRequest, TargetFile};
use multibeam_reader::evidence::{describe_lost_files, is_evidence_file, read_lost_worker_files};
use multibeam_run_format::RunJson;
use multibeam_run_format::context::{CONTEXT_JSON, ClusterFacts, SkipWithReason, TargetContext};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{write_error, write_json};
use multibeam_support::notice::Notices;
use tonic::{Status, Streaming};

use crate::fetch::fetch_summary;
use crate::grpc::served::RunClient;
use crate::request::RunRequest;

/// Downloads the files that workers uploaded to the coordinator into the run's directory. The test results do not
/// depend on these files, so a failure is only a warning.
pub async fn fetch_worker_files(
    client: &RunClient,
    summary: &RunJson,
    directory: &Path,
    notices: &Notices,
) {
    let request = RunRequest::fetch(client).await.unwrap_or_else(|error| {
        notices.warn(format_args!("cannot get the reasons for skips: {error}"));
        None
    });
    for (index, target) in (0..).zip(&summary.targets) {
        let name = &target.name;
        let target_dir = directory.join(&target.dir);
        let download = async {
            let mut files =
                WorkerFileStream::open(client, index, target_skips(request.as_ref(), name)).await?;
            let _ = fs::remove_file(target_dir.join(LOST_FILES_JSON));
            let mut writer = TargetFileWriter::open(target_dir.clone());
            while let Some(file) = files.next().await? {
                writer.add(&file.path, &file.data).or_fail(ErrorKind::Environment)?;
            }
            // Only comparisons between runs use the context, and they ignore reruns and `--repeat` runs.
            if summary.is_rerun_or_repeat() {
                Ok(())
            } else {
                write_target_context(&target_dir, &files.collector.context)
            }
        };
        if let Err(error) = download.await {
            notices
                .warn(format_args!("cannot get the files that workers sent for {name}: {error}"));
        }
        if let Some(lost) = read_lost_worker_files(&target_dir) {
            notices.warn(format_args!("{name}: {}", describe_lost_files(&lost)));
        }
    }
}

/// Fetches what the reader needs beside the reports into `directory`: the context of each target, and the findings in the
/// evidence of those that are `failing`.
pub(crate) async fn fetch_findings(
    client: &RunClient,
    summary: &RunJson,
    failing: &[bool],
    directory: &Path,
) -> Result<(), Error> {
    let request = RunRequest::fetch(client).await?;
    for ((index, target), has_failure) in (0..).zip(&summary.targets).zip(failing) {
        let mut files =
            WorkerFileStream::open(client, index, target_skips(request.as_ref(), &target.name))
                .await?;
        let mut writer = TargetFileWriter::open(directory.join(&target.dir));
        // The clusters' facts come first. The evidence that follows them can be large.
        while (*has_failure || files.collector.cluster_names.len() < target.clusters.len())
            && let Some(file) = files.next().await?
        {
            if is_evidence_file(Path::new(&file.path)) {
                writer.add(&file.path, &file.data).or_fail(ErrorKind::Environment)?;
            }
        }
        write_target_context(&directory.join(&target.dir), &files.collector.context)?;
    }
    Ok(())
}

/// Writes the context of a target into its directory, unless it is empty.
pub fn write_target_context(target_dir: &Path, context: &TargetContext) -> Result<(), Error> {
    if context.is_empty() {
        return Ok(());
    }
    fs::create_dir_all(target_dir).map_err(|error| write_error(target_dir, error))?;
    write_json(&target_dir.join(CONTEXT_JSON), context)
}

fn target_skips(request: Option<&RunRequest>, target: &str) -> Vec<SkipWithReason> {
    request.and_then(|request| request.skip_reasons.get(target)).cloned().unwrap_or_default()
}

/// Fetches one file, identified by its target's directory name and its path in that directory.
pub async fn fetch_worker_file(client: &RunClient, dir: &str, path: &str) -> Option<TargetFile> {
    let summary = fetch_summary(&client.results, &client.run).await.ok()?;
    let (index, _) = (0..).zip(&summary.targets).find(|(_, target)| target.dir == dir)?;
    let mut files = WorkerFileStream::open(client, index, Vec::new()).await.ok()?;
    loop {
        let file = files.next().await.ok()??;
        if file.path == path {
            return Some(file);
        }
    }
}

/// A stream of the files that workers uploaded for a target.
struct WorkerFileStream {
    files: Streaming<TargetFile>,
    /// Complete only after the last file has been read.
    collector: FactsCollector,
}

/// Collects the cluster facts in the stream into a target's context.
struct FactsCollector {
    cluster_names: BTreeSet<String>,
    context: TargetContext,
}

impl WorkerFileStream {
    async fn open(
        run_client: &RunClient,
        target: u32,
        skips: Vec<SkipWithReason>,
    ) -> Result<Self, Status> {
        let mut client = FilesClient::new(run_client.endpoints.clone())
            .max_decoding_message_size(MAX_MESSAGE_BYTES);
        let files =
            client.get(GetFilesRequest { run: run_client.run.clone(), target }).await?.into_inner();
        Ok(Self { files, collector: FactsCollector::new(skips) })
    }

    /// Returns the next file. Files with cluster facts go to `collector` instead of being returned.
    async fn next(&mut self) -> Result<Option<TargetFile>, Status> {
        while let Some(file) = self.files.message().await? {
            if !self.collector.record(&file) {
                return Ok(Some(file));
            }
        }
        Ok(None)
    }
}

impl FactsCollector {
    fn new(skips: Vec<SkipWithReason>) -> Self {
        Self { cluster_names: BTreeSet::new(), context: TargetContext::new(skips) }
    }

    /// If `file` contains cluster facts, records them and returns true. Only the first upload for each cluster is kept,
    /// because later uploads describe the cluster in the middle of the run.
    fn record(&mut self, file: &TargetFile) -> bool {
        // Match only the prefix, because files with the same name may be numbered: `cluster.2.json`.
        if !file.path.starts_with(CLUSTER_JSON.trim_end_matches("json")) {
            return false;
        }
        let clusters: BTreeMap<String, ClusterFacts> =
            serde_json::from_slice(&file.data).unwrap_or_default();
        for (name, facts) in clusters {
            if !facts.is_empty() && self.cluster_names.insert(name) {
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
        let mut collector = FactsCollector::new(Vec::new());
        for (path, json, is_facts_file) in [
            ("evidence/cluster.json", r#"{"east": {}}"#, true),
            ("evidence/cluster.2.json", r#"{"east": {"kernel": ["6.1"]}}"#, true),
            ("evidence/cluster.json", r#"{"east": {"kernel": ["6.2"]}}"#, true),
            ("evidence/cluster-west/evidence.json", r#"{"west": {"kernel": ["6.3"]}}"#, false),
            ("evidence/cluster.json", r#"{"west": {"kernel": ["6.4"]}}"#, true),
        ] {
            let file = TargetFile { path: path.to_owned(), data: json.into() };
            assert_eq!(collector.record(&file), is_facts_file, "{path}");
        }
        let kernels: Vec<&String> = collector.context.cluster_facts["kernel"].iter().collect();
        assert_eq!(kernels, ["6.1", "6.4"]);
    }
}
