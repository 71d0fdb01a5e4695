//! Sanitizes the output of other programs for display: removes secrets and control characters, and limits the length.

use multibeam_model::secrets::mask_error;

/// The longest text that is shown, in characters. The end is kept, because that is where programs say why
/// they gave up.
const MAX_CHARS: usize = 1_000;

/// Turns a program's output into one line of limited length. Masks each of `secrets` (the program's environment values
/// and arguments), and everything that looks like a token or a PEM block.
pub(crate) fn redact<'a>(text: &str, secrets: impl IntoIterator<Item = &'a str>) -> String {
    let text = mask_error(text, secrets);
    let clean: Vec<&str> = text
        .split(|c: char| c.is_control() || c.is_whitespace())
        .filter(|w| !w.is_empty())
        .collect();
    let clean = clean.join(" ");
    let length = clean.chars().count();
    if length > MAX_CHARS {
        let end: String = clean.chars().skip(length - MAX_CHARS).collect();
        format!("... {end}")
    } else {
        clean
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_kept_and_tokens_are_redacted() {
        let text = "Error: token eyJhbGciOi.eyJzdWIi.c2ln expired;\n\tlog in at https://login.example.com/device";
        assert_eq!(
            redact(text, []),
            "Error: token [redacted] expired; log in at https://login.example.com/device"
        );
    }

    #[test]
    fn long_opaque_strings_and_pem_blocks_are_redacted() {
        let long = "x".repeat(40);
        assert_eq!(redact(&format!("key={long}"), []), "[redacted]");
        let pem = "a -----BEGIN PRIVATE KEY-----\nMIIE\n-----END PRIVATE KEY----- b";
        assert_eq!(redact(pem, []), "a [redacted] b");
        assert_eq!(redact("a -----BEGIN PRIVATE KEY-----\nMIIE", []), "a [redacted]");
    }

    #[test]
    fn long_resource_names_are_kept() {
        let text = "validatingwebhookconfigurations.admissionregistration.k8s.io is forbidden";
        assert_eq!(redact(text, []), text);
        assert_eq!(redact(&format!("{}.k8s.io", "a1B2".repeat(10)), []), "[redacted]");
    }

    #[test]
    fn given_secrets_are_redacted() {
        assert_eq!(
            redact("cannot use hunter22 here", ["hunter22", "he"]),
            "cannot use [redacted] here"
        );
    }

    #[test]
    fn the_end_of_a_long_text_is_kept() {
        let text = format!("{}the end", "word ".repeat(1_000));
        let shown = redact(&text, []);
        assert!(shown.starts_with("... ") && shown.ends_with("the end"));
        assert_eq!(shown.chars().count(), MAX_CHARS + 4);
    }
}
