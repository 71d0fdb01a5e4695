//! The gRPC services that every server of a coordinator has.

use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::coordinator_server::CoordinatorServer;
use multibeam_proto::coordinator::v1::files_server::FilesServer;
use tonic::service::Routes;

use crate::files::FilesService;
use crate::service::CoordinatorService;

/// Routes to the coordinator and its files. tonic's code for a service is compiled in the crate that adds it to routes.
pub fn coordinator_routes(service: CoordinatorService, files: FilesServer<FilesService>) -> Routes {
    let service = CoordinatorServer::new(service)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    Routes::new(service).add_service(files)
}
