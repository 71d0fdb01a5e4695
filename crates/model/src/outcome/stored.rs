//! Reads outcomes that `run.json` stores only as sentences.

use super::NotRunCause;

impl NotRunCause {
    /// Parses a cause from its `Display` text. Even if the text is ambiguous, the result displays as the same text.
    pub fn of_text(text: &str) -> Self {
        let without_detail = [Self::FailFast, Self::Aborted, Self::Cancelled];
        if let Some(without_detail) =
            without_detail.into_iter().find(|cause| cause.to_string() == text)
        {
            return without_detail;
        }
        let with_detail: [fn(String) -> Self; 2] = [Self::BeforeSuiteFailed, Self::NoCluster];
        let detail =
            |variant: fn(String) -> Self| text.strip_prefix(&variant(String::new()).to_string());
        let parsed = with_detail
            .into_iter()
            .find_map(|variant| detail(variant).map(|detail| variant(detail.to_owned())));
        parsed.unwrap_or_else(|| Self::Refused(text.to_owned()))
    }
}
