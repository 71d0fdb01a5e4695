//! `multibeam coordinator`

use crate::args::{CoordinatorArgs, RunLocation, TlsArgs};
use crate::error::{CliError, Exit};
use crate::services::connect;
use crate::services::coordinator::serve;
use crate::web::{Server, Source};

/// Runs a coordinator until it is asked to stop.
pub(super) async fn run(args: CoordinatorArgs) -> Result<Exit, CliError> {
    let security = connect::security(&args.tls)?;
    // If this fails, no other coordinator has been replaced yet.
    let pages = match args.web {
        Some(address) => Some(Server::open(address, &security, args.notes.clone()).await?),
        None => None,
    };
    // The commands on the pages are for users, who have certificates of their own.
    let tls = TlsArgs { plaintext: args.tls.plaintext, ..TlsArgs::default() };
    let served = serve(args, security, |served, url, spawner| {
        if let Some(pages) = pages {
            let location = RunLocation { results: None, endpoint: Some(vec![url]), tls };
            pages.serve(Source { location, coordinator: Some(served) }, spawner);
        }
    });
    served.await.map(|()| Exit::SUCCESS)
}
