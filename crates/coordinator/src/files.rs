//! Receives files, such as failure evidence, from workers, and serves them to users. No verdict depends on them, so the
//! ledger gives them limited space. Files that do not fit stay on the coordinator that received them.

mod durable;
pub mod folder;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use multibeam_files::files_below;
use multibeam_model::{RunId, TargetId};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::files_server::{Files, FilesServer};
use multibeam_proto::coordinator::v1::{
    GetFilesRequest, PutFileRequest, PutFileResponse, TargetFile,
};
use multibeam_rt::access::Peer;
use multibeam_rt::background::spawn_for_reader;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use self::durable::LocalOnlyFiles;
use self::folder::{AddError, SUBDIRECTORIES, TargetFileWriter, is_acceptable_file};
use crate::attachments::UncompressedAttachment;
use crate::service::CoordinatorService;

/// The maximum size of the files that a coordinator service keeps locally. The oldest runs are evicted first.
const MAX_LOCAL_BYTES: u64 = 4 << 30;

/// The gRPC service that receives files from workers and serves them to users.
#[derive(Clone, Debug)]
pub struct FilesService {
    coordinator: CoordinatorService,
    store: Arc<Mutex<Store>>,
}

/// The files that this coordinator keeps on its own disk.
#[derive(Debug, Default)]
struct Store {
    /// In a single-run coordinator, each target's results directory. If empty, files are kept in `temporary`.
    results_directories: Vec<PathBuf>,
    /// Created when the first file arrives.
    temporary: Option<TempDir>,
    /// Each target's file writer, and the list of its files that are not in the ledger. The oldest run sorts first,
    /// because run ids start with a timestamp.
    directories: BTreeMap<(RunId, TargetId), (TargetFileWriter, LocalOnlyFiles)>,
}

impl FilesService {
    /// The service for a coordinator of one run, which writes the files into the directories of its targets.
    pub fn writing_to_directories(
        coordinator: CoordinatorService,
        results: Vec<PathBuf>,
    ) -> FilesServer<Self> {
        let store =
            Arc::new(Mutex::new(Store { results_directories: results, ..Store::default() }));
        FilesServer::new(Self { coordinator, store })
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    /// The service for a long-running coordinator. Files that the ledger does not accept are kept in a temporary
    /// directory until the process exits.
    pub fn with_temporary_storage(coordinator: CoordinatorService) -> FilesServer<Self> {
        Self::writing_to_directories(coordinator, Vec::new())
    }

    async fn with_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Store) -> T + Send + 'static,
    ) -> Result<T, Status> {
        let store = Arc::clone(&self.store);
        let work = move || work(&mut store.lock().unwrap_or_else(PoisonError::into_inner));
        tokio::task::spawn_blocking(work).await.map_err(|error| Status::internal(error.to_string()))
    }
}

#[tonic::async_trait]
impl Files for FilesService {
    type GetStream = ReceiverStream<Result<TargetFile, Status>>;

    async fn put(
        &self,
        request: Request<PutFileRequest>,
    ) -> Result<Response<PutFileResponse>, Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let PutFileRequest { run, target, file } = request.into_inner();
        let run = RunId(run);
        let target = TargetId(target);
        let file = file.unwrap_or_default();
        self.coordinator.authorize_upload(peer, &run, target, "files").await?;
        let hub = &self.coordinator.hub;
        let should_try_ledger = hub.ledger.is_service && is_acceptable_file(&file.path, &file.data);
        if should_try_ledger && durable::store_in_ledger(hub, &run, target, &file).await {
            return Ok(Response::new(PutFileResponse {}));
        }
        let key = (run.clone(), target);
        match self.with_store(move |store| store.add(key, &file)).await? {
            Ok(local_file_list) => {
                if let Some(local_file_list) = local_file_list {
                    hub.ledger.attach_with_timeout(&run, local_file_list).await;
                }
                Ok(Response::new(PutFileResponse {}))
            }
            Err(error @ AddError::Path { .. }) => Err(Status::invalid_argument(error.to_string())),
            // Use a status that the worker does not retry, because the upload would fail again.
            Err(error) => Err(Status::failed_precondition(error.to_string())),
        }
    }

    async fn get(
        &self,
        request: Request<GetFilesRequest>,
    ) -> Result<Response<Self::GetStream>, Status> {
        let GetFilesRequest { run, target } = request.into_inner();
        let key = (RunId(run), TargetId(target));
        let attachments = self.coordinator.hub.ledger.attachments(&key.0, Some(key.1)).await?;
        let (local_directory, local_holder) =
            self.with_store(move |store| store.directory_and_holder(&key)).await?.unzip();
        let (sender, stream) = mpsc::channel(1);
        // Not joined: the task ends after the last file, or when the client disconnects.
        spawn_for_reader(move || {
            let local_files =
                local_directory.iter().flat_map(|directory| read_target_files(directory));
            let mut files =
                durable::files_from_attachments(&attachments, local_holder).chain(local_files);
            files.all(|file| sender.blocking_send(file).is_ok())
        })
        .await;
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

fn read_target_files(directory: &Path) -> impl Iterator<Item = Result<TargetFile, Status>> {
    let paths = SUBDIRECTORIES.iter().flat_map(|subdirectory| {
        files_below(&directory.join(subdirectory))
            .map(move |path| Path::new(subdirectory).join(path))
    });
    paths.map(|path| {
        let data = fs::read(directory.join(&path))?.into();
        Ok(TargetFile { path: path.to_string_lossy().into_owned(), data })
    })
}

impl Store {
    /// Writes a file to the local disk, evicting older runs if temporary storage is full. If the file is new, returns a
    /// ledger attachment that lists the target's files that exist only on this coordinator.
    fn add(
        &mut self,
        key: (RunId, TargetId),
        file: &TargetFile,
    ) -> Result<Option<UncompressedAttachment>, AddError> {
        if !self.directories.contains_key(&key) {
            let directory = match self.results_directories.get(key.1.0 as usize) {
                Some(directory) => directory.clone(),
                None => self.new_directory()?,
            };
            self.directories
                .insert(key.clone(), (TargetFileWriter::open(directory), LocalOnlyFiles::new()));
        }
        while self.temporary.is_some()
            && self.directories.values().map(|(writer, _)| writer.total_bytes()).sum::<u64>()
                > MAX_LOCAL_BYTES
        {
            let oldest = self.directories.keys().find(|other| other.0 != key.0).cloned();
            let oldest =
                oldest.and_then(|key| self.directories.remove(&key)).ok_or(AddError::Full)?;
            fs::remove_dir_all(oldest.0.directory())?;
        }
        let Some((writer, local_files)) = self.directories.get_mut(&key) else {
            return Ok(None);
        };
        let previous_file_count = writer.file_count();
        writer.add(&file.path, &file.data)?;
        Ok((writer.file_count() > previous_file_count).then(|| local_files.add(key.1, file)))
    }

    /// Creates a directory for files. Its name is random, because run ids are user input.
    fn new_directory(&mut self) -> std::io::Result<PathBuf> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("multibeam-").permissions(fs::Permissions::from_mode(0o700));
        let root = self.temporary.take().map_or_else(|| builder.tempdir(), Ok)?;
        Ok(TempDir::new_in(self.temporary.insert(root))?.keep())
    }

    /// Returns the local directory of a target's files, and the holder id, which tells the ledger which coordinator has
    /// those files.
    fn directory_and_holder(&self, key: &(RunId, TargetId)) -> Option<(PathBuf, u64)> {
        let (writer, local_files) = self.directories.get(key)?;
        Some((writer.directory().to_owned(), local_files.holder_id))
    }
}
