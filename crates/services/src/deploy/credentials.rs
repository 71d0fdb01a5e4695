//! Checks when the credentials in a worker's kubeconfig expire, because nothing renews them in the worker's pod.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::{SignedDuration, Timestamp};
use multibeam_kubernetes::kubeconfig::for_pod::LONG_LIVED_TOKEN_HINT;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;
use serde_json::Value;

/// Credentials that expire within this time get a warning.
const EXPIRY_WARNING_WINDOW: SignedDuration = SignedDuration::from_hours(90 * 24);

/// Refuses expired credentials, and warns about short-lived ones. The kubeconfig is JSON with one user.
pub(crate) fn check_expiry(
    cluster: &str,
    kubeconfig: &[u8],
    notices: &Notices,
) -> Result<(), Error> {
    let kubeconfig: Value = serde_json::from_slice(kubeconfig).unwrap_or_default();
    let user = &kubeconfig["users"][0]["user"];
    let expiries = [
        user["token"].as_str().map(|token| (token_expiry(token), "token")),
        user["client-certificate-data"]
            .as_str()
            .map(|data| (certificate_expiry(data), "client certificate")),
    ];
    // The API server accepts either credential, so the later expiry counts.
    let latest =
        expiries.into_iter().flatten().max_by_key(|(expiry, _)| expiry.unwrap_or(Timestamp::MAX));
    let Some((Some(expiry), kind)) = latest else { return Ok(()) };
    let remaining = expiry.duration_since(Timestamp::now());
    if remaining.is_negative() {
        return Err(Error::input(format!("cluster `{cluster}`: its {kind} expired at {expiry}"))
            .hint(LONG_LIVED_TOKEN_HINT));
    } else if remaining < EXPIRY_WARNING_WINDOW {
        notices.warn(with_hint(
            format!(
                "cluster `{cluster}`: its {kind} expires at {expiry}, and runs will fail after that"
            ),
            LONG_LIVED_TOKEN_HINT,
        ));
    }
    Ok(())
}

/// The claim `exp`, if the token is a JWT.
fn token_expiry(token: &str) -> Option<Timestamp> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?.trim_end_matches('=')).ok()?;
    Timestamp::from_second(serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_f64()? as i64)
        .ok()
}

fn certificate_expiry(data: &str) -> Option<Timestamp> {
    multibeam_trust::certificate_expiry(&STANDARD.decode(data).ok()?)
}
