//! `multibeam coordinator`: starts a coordinator service, and optionally its web UI.

use multibeam_runs::grpc::connect;
use multibeam_services::coordinator::{Settings, serve};
use multibeam_services::{Addresses, install_signal_handlers};
use multibeam_support::location::{Location, Tls};
use multibeam_web::{WebDataSource, WebServer};

use crate::args::CoordinatorArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;

/// Runs a coordinator until it is asked to stop.
pub(super) async fn run(args: CoordinatorArgs) -> Result<Exit, CliError> {
    let signals = install_signal_handlers()?;
    let security = connect::load_security(&(&args.tls).into())?;
    // Bind the web UI's address first. If binding fails, this coordinator exits before it has replaced the active one.
    let web_server = match args.web {
        Some(address) => Some(WebServer::open(address, &security, args.notes.clone()).await?),
        None => None,
    };
    // The web UI suggests commands to copy. They omit this service's certificate flags, because users have their own
    // certificates.
    let tls = Tls { plaintext: args.tls.plaintext, ..Tls::default() };
    let settings = Settings {
        addresses: Addresses { listen: args.listen, file: args.address_file, admin: args.admin },
        aggregator: args.aggregator,
        name: args.name,
        take_over: args.take_over,
    };
    serve(settings, security, signals, &stderr_notices(), |service, url, spawner| {
        if let Some(web_server) = web_server {
            let location = Location { results: None, endpoint: Some(vec![url]), tls };
            web_server.serve(
                WebDataSource { location, coordinator: Some(service), notices: stderr_notices() },
                spawner,
            );
        }
    })
    .await?;
    Ok(Exit::SUCCESS)
}
