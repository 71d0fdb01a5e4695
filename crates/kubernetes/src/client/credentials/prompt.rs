//! Relays an exec plugin's login prompt to the user, such as the URL and code of a device login.

use std::collections::BTreeSet;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::client::redact::redact;

/// Output is shown only if the plugin is still running after this delay. If it fails earlier, the error includes the
/// output.
const SHOW_DELAY: Duration = Duration::from_millis(300);

/// A plugin that is still running this long after printing a URL is assumed to await a login. A URL alone is not
/// enough, because update notices contain URLs too.
const LOGIN_DELAY: Duration = Duration::from_secs(10);

/// How much of a plugin's standard error is shown.
const MAX_BYTES: usize = 16 << 10;

/// How many messages are remembered in order to suppress repeats. Plugins print the same warnings at every start.
const MAX_MESSAGES: usize = 32;

static PROMPT_HANDLER: OnceLock<fn(&str)> = OnceLock::new();
static SHOWN_MESSAGES: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Sets the process-wide function that shows the prompts of exec plugins. Without one, they are logged.
pub fn set_login_prompt_handler(show: fn(&str)) {
    // A second call changes nothing.
    let _ = PROMPT_HANDLER.set(show);
}

/// Collects the standard error of one plugin invocation, shows it to the user, and detects when the plugin waits for a
/// login.
pub(super) struct LoginPrompt<'a> {
    /// Names the cluster and the plugin.
    label: String,
    secrets: Vec<String>,
    /// True while the plugin waits for the user to log in.
    awaits_login: &'a watch::Sender<bool>,
    pub(super) stderr: Vec<u8>,
    /// The redacted output that has been handled so far, whether it was shown or suppressed as a repeat.
    handled_text: String,
    /// Whether some text was suppressed because an earlier invocation had printed it.
    has_suppressed_text: bool,
    /// When to show the pending output, if there is any.
    show_at: Option<Instant>,
    /// When to assume that the plugin awaits a login. Set once it has printed a login URL.
    login_at: Option<Instant>,
}

impl<'a> LoginPrompt<'a> {
    pub(super) fn new(
        label: String,
        secrets: Vec<String>,
        awaits_login: &'a watch::Sender<bool>,
    ) -> Self {
        Self {
            label,
            secrets,
            awaits_login,
            stderr: Vec::new(),
            handled_text: String::new(),
            has_suppressed_text: false,
            show_at: None,
            login_at: None,
        }
    }

    /// Records that [`Self::stderr`] has grown.
    pub(super) fn on_stderr_output(&mut self) {
        if self.stderr.len() <= MAX_BYTES {
            self.show_at.get_or_insert(Instant::now() + SHOW_DELAY);
        }
    }

    /// When [`Self::handle_deadline`] has to be called.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        if self.awaits_login() { self.show_at } else { self.show_at.or(self.login_at) }
    }

    /// At the `show_at` deadline, shows the pending output. At the `login_at` deadline, marks the plugin as awaiting a
    /// login, and shows any text that was suppressed as a repeat.
    pub(super) fn handle_deadline(&mut self) {
        if self.show_at.take().is_none() {
            self.awaits_login.send_replace(true);
            if self.has_suppressed_text {
                self.show(&self.handled_text);
            }
            return;
        }
        // Redact the whole text, because a secret may span chunks.
        let full_text = without_secrets(&String::from_utf8_lossy(&self.stderr), &self.secrets);
        let new_text = full_text.strip_prefix(&self.handled_text).unwrap_or(&full_text).trim();
        if check_and_mark_shown(new_text) {
            self.has_suppressed_text = true;
        } else if !new_text.is_empty() {
            self.show(new_text);
        }
        if full_text.split(' ').any(is_login_url) {
            self.login_at.get_or_insert(Instant::now() + LOGIN_DELAY);
        }
        self.handled_text = full_text;
    }

    pub(super) fn has_login_url(&self) -> bool {
        self.login_at.is_some()
    }

    pub(super) fn awaits_login(&self) -> bool {
        *self.awaits_login.borrow()
    }

    /// The redacted end of the plugin's standard error, for use in an error message.
    pub(super) fn stderr_tail(&self) -> String {
        redact(&String::from_utf8_lossy(&self.stderr), self.secrets.iter().map(String::as_str))
    }

    fn show(&self, text: &str) {
        let line = format!("{} says: {text}", self.label);
        match PROMPT_HANDLER.get() {
            Some(show) => show(&line),
            None => tracing::warn!("{line}"),
        }
    }
}

impl Drop for LoginPrompt<'_> {
    fn drop(&mut self) {
        self.awaits_login.send_replace(false);
    }
}

/// Records `text` as shown. Returns whether it had been shown before.
fn check_and_mark_shown(text: &str) -> bool {
    let mut shown = SHOWN_MESSAGES.lock().unwrap_or_else(PoisonError::into_inner);
    if shown.len() >= MAX_MESSAGES {
        shown.clear();
    }
    !shown.insert(text.to_owned())
}

/// Redacts the text and joins it into one line. Login URLs are kept, although their host names and parameters look like
/// tokens.
fn without_secrets(text: &str, secrets: &[String]) -> String {
    let words: Vec<_> = text.split_inclusive(char::is_whitespace).collect();
    let parts =
        words.chunk_by(|a, b| !is_login_url(a) && !is_login_url(b)).map(|part| match part {
            [address] if is_login_url(address) => address.trim_end().to_owned(),
            _ => redact(&part.concat(), secrets.iter().map(String::as_str)),
        });
    parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Whether a word is a URL that is safe to show: one without parameters, or a public OAuth authorization request.
fn is_login_url(word: &str) -> bool {
    let has = |parts: &[&str]| parts.iter().any(|part| word.to_ascii_lowercase().contains(part));
    (word.starts_with("https://") || word.starts_with("http://"))
        && (!word.contains('=') || has(&["client_id=", "user_code="]))
        && !has(&[
            "@",
            "secret",
            "token=",
            "password",
            "eyj",
            "?code=",
            "&code=",
            "sig=",
            "signature=",
        ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_urls_and_codes_are_kept_and_secrets_are_redacted() {
        let secrets = ["eu-central-1".to_owned(), "hunter22".to_owned()];
        let state = "s".repeat(43);
        for prompt in [
            "To sign in, use a web browser to open the page https://microsoft.com/devicelogin and enter the code FD5KQ2LXP to authenticate.",
            "open https://device.sso.eu-central-1.amazonaws.com/?user_code=BCDF-GHJK Then enter the code: BCDF-GHJK",
            &format!("Please visit https://id.example/auth?client_id=kubernetes&state={state}"),
        ] {
            assert_eq!(without_secrets(&format!("\n{prompt}\n"), &secrets), prompt);
        }
        for leak in [
            format!("GET https://sts.example/?X-Amz-Signature={state}"),
            format!("https://id.example/?client_id=a&client_secret={state}"),
            format!("https://id.example/?client_id=a&code={state}"),
            "https://kim:hunter22@id.example/ with hunter22".to_owned(),
        ] {
            let shown = without_secrets(&leak, &secrets);
            assert!(!shown.contains(&state) && !shown.contains("hunter22"), "{shown}");
        }
    }

    #[test]
    fn a_plugin_awaits_a_login_only_if_it_keeps_running_after_printing_a_url() {
        for (text, awaits_login) in
            [("an update is available", false), ("open https://id.example/", true)]
        {
            let flag = watch::Sender::new(false);
            let mut prompt = LoginPrompt::new(String::new(), Vec::new(), &flag);
            prompt.stderr.extend(text.bytes());
            prompt.on_stderr_output();
            prompt.handle_deadline();
            assert!(!prompt.awaits_login());
            while prompt.next_deadline().is_some() {
                prompt.handle_deadline();
            }
            assert_eq!(*flag.borrow(), awaits_login);
            drop(prompt);
            assert!(!*flag.borrow());
        }
    }
}
