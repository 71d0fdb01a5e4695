//! Checks when the credentials of a worker expire. Nothing renews them in its pod.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::{SignedDuration, Timestamp};
use multibeam_kubernetes::kubeconfig::for_pod::LASTING_TOKEN;
use multibeam_runner::{Error, Notices};
use serde_json::Value;

/// Credentials with less time left get a warning.
const SHORT_LIVED: SignedDuration = SignedDuration::from_hours(90 * 24);

/// Refuses expired credentials, and warns about short-lived ones. The kubeconfig is JSON with one user.
pub(crate) fn check(cluster: &str, kubeconfig: &[u8], notices: &Notices) -> Result<(), Error> {
    let kubeconfig: Value = serde_json::from_slice(kubeconfig).unwrap_or_default();
    let user = &kubeconfig["users"][0]["user"];
    let ends = [
        user["token"].as_str().map(|token| (token_expiry(token), "token")),
        user["client-certificate-data"]
            .as_str()
            .map(|data| (certificate_expiry(data), "client certificate")),
    ];
    // Either of them is enough for the API server.
    let last = ends.into_iter().flatten().max_by_key(|(end, _)| end.unwrap_or(Timestamp::MAX));
    let Some((Some(end), what)) = last else { return Ok(()) };
    let left = end.duration_since(Timestamp::now());
    if left.is_negative() {
        return Err(Error::input(format!("cluster `{cluster}`: its {what} expired at {end}"))
            .hint(LASTING_TOKEN));
    } else if left < SHORT_LIVED {
        notices.warn(format_args!("cluster `{cluster}`: its {what} expires at {end}, and runs will fail after that (hint: {LASTING_TOKEN})"));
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
    multibeam_trust::not_after(&STANDARD.decode(data).ok()?)
}
