//! Selectors and pagination for the fake API server's list requests.

use serde_json::Value;

/// The selectors and page of a list request.
#[derive(Debug, Default)]
pub(super) struct Selection {
    labels: Vec<String>,
    fields: Vec<String>,
    limit: Option<usize>,
    /// How many objects earlier pages had.
    offset: usize,
}

impl Selection {
    pub(super) fn from_query(query: &str) -> Self {
        let mut selection = Self::default();
        for (key, value) in form_urlencoded::parse(query.as_bytes()) {
            let parts = || value.split(',').map(str::to_owned).collect();
            match &*key {
                "labelSelector" => selection.labels = parts(),
                "fieldSelector" => selection.fields = parts(),
                "limit" => selection.limit = Some(value.parse().unwrap()),
                "continue" => selection.offset = value.parse().unwrap(),
                _ => {}
            }
        }
        selection
    }

    pub(super) fn matches(&self, object: &Value) -> bool {
        let label = |key: &str| object["metadata"]["labels"][key].as_str();
        let field = |path: &str| path.split('.').try_fold(object, |at, key| at.get(key))?.as_str();
        self.labels.iter().all(|selector| matches_selector(selector, label))
            && self.fields.iter().all(|selector| matches_selector(selector, field))
    }

    /// The objects of the page, and the token for the next one.
    pub(super) fn page(&self, all: Vec<&Value>) -> (Vec<Value>, Option<String>) {
        let end = self.offset + self.limit.unwrap_or(all.len());
        let page =
            all.iter().skip(self.offset).take(end - self.offset).map(|object| (*object).clone());
        (page.collect(), (end < all.len()).then(|| end.to_string()))
    }
}

/// `key`, `!key`, `key=value`, or `key!=value`.
fn matches_selector<'a>(selector: &str, value: impl Fn(&str) -> Option<&'a str>) -> bool {
    if let Some((key, other)) = selector.split_once("!=") {
        return value(key) != Some(other);
    }
    match selector.split_once('=') {
        Some((key, equal)) => value(key) == Some(equal.trim_start_matches('=')),
        None => match selector.strip_prefix('!') {
            Some(key) => value(key).is_none(),
            None => value(selector).is_some(),
        },
    }
}
