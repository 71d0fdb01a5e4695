//! `multibeam coordinator`: starts a coordinator service, and optionally its web UI.

use multibeam_runner::services::connect;
use multibeam_runner::{Location, Tls};
use multibeam_services::Addresses;
use multibeam_services::coordinator::{Settings, serve};
use multibeam_web::{Server, Source};

use crate::args::CoordinatorArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;

/// Runs a coordinator until it is asked to stop.
pub(super) async fn run(args: CoordinatorArgs) -> Result<Exit, CliError> {
    let security = connect::security(&(&args.tls).into())?;
    // Bind the web UI first, so that a failure happens before this coordinator replaces another.
    let web_server = match args.web {
        Some(address) => Some(Server::open(address, &security, args.notes.clone()).await?),
        None => None,
    };
    // The commands shown in the web UI omit certificates, because users have their own.
    let tls = Tls { plaintext: args.tls.plaintext, ..Tls::default() };
    let settings = Settings {
        addresses: Addresses { listen: args.listen, file: args.address_file, admin: args.admin },
        aggregator: args.aggregator,
        name: args.name,
        take_over: args.take_over,
    };
    serve(settings, security, &stderr_notices(), |service, url, spawner| {
        if let Some(web_server) = web_server {
            let location = Location { results: None, endpoint: Some(vec![url]), tls };
            web_server.serve(
                Source { location, coordinator: Some(service), notices: stderr_notices() },
                spawner,
            );
        }
    })
    .await?;
    Ok(Exit::SUCCESS)
}
