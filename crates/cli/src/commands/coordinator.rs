//! `multibeam coordinator`

use multibeam_rt::tasks::Spawner;
use multibeam_rt::tls::Security;

use crate::args::{CoordinatorArgs, RunLocation, TlsArgs};
use crate::error::{CliError, Exit};
use crate::services::coordinator::serve;
use crate::services::served::Served;
use crate::web::{self, Source};

/// Runs a coordinator until it is asked to stop.
pub(super) async fn run(args: CoordinatorArgs) -> Result<Exit, CliError> {
    let (address, notes) = (args.web, args.notes.clone());
    // The commands on the pages are for users, who have certificates of their own.
    let tls = TlsArgs { plaintext: args.tls.plaintext, ..TlsArgs::default() };
    let pages = async |served: Served, url: String, security: &Security, spawner: &Spawner| {
        let Some(address) = address else { return Ok(()) };
        let location = RunLocation { results: None, endpoint: Some(vec![url]), tls };
        let source = Source { location, coordinator: Some(served) };
        web::serve(address, source, notes, security, spawner).await
    };
    serve(args, pages).await.map(|()| Exit::SUCCESS)
}
