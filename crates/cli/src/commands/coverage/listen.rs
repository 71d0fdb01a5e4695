//! `--listen` of `coverage add` and `coverage watch`

use std::net::SocketAddr;

use multibeam_rt::drain::Signals;

use crate::args::{TlsArgs, WebhookArgs};
use crate::audit::webhook::Webhook;
use crate::error::{CliError, Exit, OrFail as _};
use crate::runtime::block_on;
use crate::services::connect::security;
use crate::terminal::say;

/// Gives `take` the events of each list as lines, until a signal comes. The sender is answered after that.
pub(super) fn listen(
    address: SocketAddr,
    args: &WebhookArgs,
    mut take: impl FnMut(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let (ca, cert, key) = (args.ca.clone(), args.cert.clone(), args.key.clone());
    let security = security(&TlsArgs { plaintext: ca.is_none(), ca, cert, key })?;
    let listened = block_on(async {
        let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
        let mut webhook = Webhook::listen(address, &security).await?;
        say(format_args!("listening for audit events at {} until Ctrl-C", webhook.url));
        loop {
            tokio::select! {
                _ = signals.asked() => return Ok(()),
                Some(delivery) = webhook.next() => {
                    take(&delivery.lines)?;
                    delivery.answer(Ok(()));
                }
            }
        }
    });
    listened.or_fail(Exit::ENVIRONMENT)?
}
