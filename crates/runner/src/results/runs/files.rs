//! Fetching the files that workers have sent: what suites wrote into their report directories, and evidence.

use std::path::Path;

use multibeam_coordinator::files::folder::TargetFolder;
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::GetFilesRequest;
use multibeam_proto::coordinator::v1::files_client::FilesClient;
use multibeam_results::RunJson;
use tonic::{Code, Status};

use crate::notice::Notices;
use crate::services::served::Served;

/// Adds the files that the coordinator has to the directory of a run. Results are complete without them, so a failure
/// is a warning.
pub async fn fetch(served: &Served, summary: &RunJson, directory: &Path, notices: &Notices) {
    let mut client =
        FilesClient::new(served.endpoints.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES);
    for (index, target) in (0..).zip(&summary.targets) {
        let fetched = async {
            let mut folder = TargetFolder::at(directory.join(&target.dir));
            let request = GetFilesRequest { run: served.run.clone(), target: index };
            let mut files = client.get(request).await?.into_inner();
            while let Some(file) = files.message().await? {
                folder
                    .add(&file.path, &file.data)
                    .map_err(|error| Status::unknown(error.to_string()))?;
            }
            Ok::<_, Status>(())
        };
        // Coordinators of earlier versions have none.
        if let Some(status) =
            fetched.await.err().filter(|status| status.code() != Code::Unimplemented)
        {
            let (name, why) = (&target.name, status.message());
            notices.warn(format_args!("cannot get the files that workers sent for {name}: {why}"));
        }
    }
}
