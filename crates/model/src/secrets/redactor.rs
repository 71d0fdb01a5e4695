//! Takes known secrets out of texts.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::REDACTED;
use crate::run::SuiteSpec;

/// Shorter secrets are not searched for in other texts, where they would be found by chance.
const SHORTEST_SEARCHED: usize = 8;

/// Takes the secrets of a suite out of what the suite prints.
#[derive(Clone, Default)]
pub struct Redactor {
    secrets: Vec<String>,
    /// What is searched for. The longest first, because one may contain another.
    forms: Vec<String>,
}

// === impl Redactor ===

impl Redactor {
    /// For the secrets of this suite.
    #[must_use]
    pub fn of(suite: &SuiteSpec) -> Self {
        let mut secrets = Vec::new();
        suite.clone().replace_secrets(|_, value| {
            secrets.push(value.to_owned());
            String::new()
        });
        Self::of_values(secrets)
    }

    /// For these secrets.
    #[must_use]
    pub fn of_values(mut secrets: Vec<String>) -> Self {
        secrets.retain(|secret| secret.len() >= SHORTEST_SEARCHED);
        secrets.sort_by_key(|secret| Reverse(secret.len()));
        let mut forms = Vec::from_iter(secrets.iter().flat_map(|secret| forms(secret)));
        forms.sort_by_key(|form| Reverse(form.len()));
        forms.dedup();
        Self { secrets, forms }
    }

    /// The same without the secrets that `is_public` holds for.
    #[must_use]
    pub fn except(mut self, is_public: impl Fn(&str) -> bool) -> Self {
        self.secrets.retain(|secret| !is_public(secret));
        Self::of_values(self.secrets)
    }

    /// The secrets that it looks for.
    #[must_use]
    pub fn secrets(&self) -> &[String] {
        &self.secrets
    }

    /// The text with [`REDACTED`] in the place of each secret.
    #[must_use]
    pub fn redact<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.forms.iter().fold(Cow::Borrowed(text), |text, secret| {
            if text.contains(secret) { Cow::Owned(text.replace(secret, REDACTED)) } else { text }
        })
    }
}

impl std::fmt::Debug for Redactor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Redactor({} secrets)", self.secrets.len())
    }
}

/// A secret as it is within a JSON string: as most programs write it, and as Go does.
#[must_use]
pub fn json_forms(secret: &str) -> [String; 2] {
    let quoted = serde_json::Value::from(secret).to_string();
    let json = quoted[1..quoted.len() - 1].to_owned();
    let of_go = json.replace('&', r"\u0026").replace('<', r"\u003c").replace('>', r"\u003e");
    [json, of_go]
}

/// How a secret may stand in a text.
fn forms(secret: &str) -> Vec<String> {
    let mut forms = vec![secret.to_owned()];
    forms.extend(json_forms(secret));
    // After `password=`, the text may be masked already, but only up to a space or a quote.
    let ends = [|it: char| it.is_whitespace() || it == '"', |it: char| it == '\''];
    let rests = forms.iter().flat_map(|form| ends.map(|end| Some(&form[form.find(end)?..])));
    let rests = Vec::from_iter(rests.flatten().map(|rest| format!("{REDACTED}{rest}")));
    [forms, rests].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_found_when_it_is_escaped_or_half_masked() {
        let secrets = ["correct horse battery", "p&ss\"word'1"].map(str::to_owned);
        let redactor = Redactor::of_values(secrets.into());
        for text in [
            "[redacted] horse battery",
            "[redacted]\"word'1",
            "[redacted]'1",
            r#"p&ss\"word'1"#,
            r#"p\u0026ss\"word'1"#,
        ] {
            assert_eq!(redactor.redact(&format!("a={text} b")), "a=[redacted] b");
        }
        let fewer = redactor.except(|secret| secret.contains("horse"));
        assert_eq!(fewer.redact("correct horse battery"), "correct horse battery");
    }
}
