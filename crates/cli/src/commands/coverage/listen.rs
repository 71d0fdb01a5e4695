//! `--listen` of `coverage add` and `coverage watch`: receives audit events from an API server as its webhook.

use std::net::SocketAddr;

use multibeam_rt::drain::Signals;
use multibeam_runner::coverage::webhook::Webhook;
use multibeam_runs::grpc::connect::load_security;
use multibeam_support::blocking::block_on;
use multibeam_support::error::Error;
use multibeam_support::location::Tls;

use crate::args::WebhookArgs;
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::terminal::{print_message, warn};

/// Passes each event list to `on_events`, one event per line, until a signal arrives. The API server gets its response
/// only after `on_events` returns.
pub(super) fn receive_audit_events(
    address: SocketAddr,
    args: &WebhookArgs,
    mut on_events: impl FnMut(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let ca = args.ca.clone();
    let cert = args.cert.clone();
    let key = args.key.clone();
    let security = load_security(&Tls { plaintext: ca.is_none(), ca, cert, key })?;
    let result = block_on(async {
        let mut signals = Signals::new().or_exit_status(Exit::ENVIRONMENT)?;
        let mut webhook =
            Webhook::listen(address, &security, |text| warn(text)).await.map_err(Error::from)?;
        print_message(format_args!("listening for audit events at {} until Ctrl-C", webhook.url));
        loop {
            tokio::select! {
                _ = signals.recv() => return Ok(()),
                Some(delivery) = webhook.next() => {
                    on_events(&delivery.lines)?;
                    delivery.answer(Ok(()));
                }
            }
        }
    });
    result.or_exit_status(Exit::ENVIRONMENT)?
}
