//! Reads `started.json` and `finished.json`, which Prow and [`export::testgrid`](crate::export::testgrid) put
//! beside the files of a build.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::export::testgrid::RESERVED_KEYS;

/// The keys that can hold the tested version, in order of preference.
const VERSION_KEYS: [&str; 4] = ["job-version", "repo-version", "revision", "repo-commit"];

/// A Prow build's metadata. Missing values are `None` or empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProwBuild {
    /// When the build started, in seconds since 1970.
    pub started: Option<i64>,
    /// When the build finished, in seconds since 1970.
    pub ended: Option<i64>,
    /// Whether the build passed.
    pub passed: Option<bool>,
    /// The version under test.
    pub version: Option<String>,
    /// Multibeam's id of the run.
    pub run: Option<String>,
    /// The name of the target: the cluster configuration that the build tested.
    pub target: Option<String>,
    /// The target's verdict.
    pub verdict: Option<String>,
    /// The target's labels.
    pub labels: BTreeMap<String, String>,
}

impl ProwBuild {
    /// Parses whichever of the two files exist. An unfinished build has no `finished.json`.
    ///
    /// # Errors
    /// When either file is not a JSON object.
    pub fn read(
        started: Option<&[u8]>,
        finished: Option<&[u8]>,
    ) -> Result<Self, serde_json::Error> {
        let object = |bytes: Option<&[u8]>| -> Result<Map<String, Value>, serde_json::Error> {
            bytes.map_or_else(|| Ok(Map::new()), serde_json::from_slice)
        };
        let started = object(started)?;
        let finished = object(finished)?;
        let empty = Map::new();
        let metadata = finished.get("metadata").and_then(Value::as_object).unwrap_or(&empty);
        let text = |fields: &Map<String, Value>, key: &str| {
            fields
                .get(key)
                .and_then(Value::as_str)
                .filter(|text| !text.is_empty())
                .map(str::to_owned)
        };
        let time = |fields: &Map<String, Value>| fields.get("timestamp").and_then(Value::as_i64);
        let version = |key: &&str| {
            [metadata, &finished, &started].into_iter().find_map(|fields| text(fields, key))
        };
        let passed = finished.get("passed").and_then(Value::as_bool);
        let run = [&finished, &started]
            .into_iter()
            .find_map(|file| text(file.get("metadata")?.as_object()?, "multibeam-run"));
        Ok(Self {
            started: time(&started),
            ended: time(&finished),
            passed: passed.or_else(|| text(&finished, "result").map(|result| result == "SUCCESS")),
            version: VERSION_KEYS.iter().find_map(version),
            target: text(metadata, "multibeam-target"),
            verdict: text(metadata, "multibeam-verdict"),
            // Only builds that Multibeam exported have labels. Other tools' metadata is unsuitable as labels, because
            // it has values that differ in every build, such as a pod name.
            labels: if run.is_some() { labels(metadata) } else { BTreeMap::new() },
            run,
        })
    }
}

/// The user's labels among the metadata. The export adds `label-` to labels whose keys TestGrid reserves; that prefix
/// is removed here.
fn labels(metadata: &Map<String, Value>) -> BTreeMap<String, String> {
    let labels = metadata.iter().filter_map(|(key, value)| {
        let unprefixed =
            key.strip_prefix("label-").filter(|unprefixed| RESERVED_KEYS.contains(unprefixed));
        let is_label = !RESERVED_KEYS.contains(&key.as_str()) && !key.starts_with("multibeam-");
        is_label.then_some((unprefixed.unwrap_or(key).to_owned(), value.as_str()?.to_owned()))
    });
    labels.collect()
}

#[cfg(test)]
mod tests {
    use multibeam_ginkgo::render::ReportDialect;
    use multibeam_model::outcome::Verdict;

    use super::*;
    use crate::export::{ExportMetadata, testgrid};

    #[test]
    fn an_exported_target_is_read_back() {
        let labels = [("cni", "cilium"), ("repo", "mine")].map(|(k, v)| (k.into(), v.into()));
        let metadata = ExportMetadata {
            run: "20260101-000000-aaaa".to_owned(),
            target: "v1.36 cilium".to_owned(),
            labels: BTreeMap::from(labels),
            started: 5,
            ended: Some(9),
            verdict: Some(Verdict::Failed),
            cancelled: false,
            suite_version: Some("v1.36.2".to_owned()),
            ginkgo: ReportDialect::OLDEST,
            arguments: Vec::new(),
        };
        let started = testgrid::started_json(&metadata).unwrap();
        let finished = testgrid::finished_json(&metadata).unwrap();
        let expected = ProwBuild {
            started: Some(5),
            ended: Some(9),
            passed: Some(false),
            version: metadata.suite_version,
            run: Some(metadata.run),
            target: Some(metadata.target),
            verdict: Some("failed".to_owned()),
            labels: metadata.labels,
        };
        assert_eq!(ProwBuild::read(Some(&started), Some(&finished)).unwrap(), expected);
        let running = ProwBuild { started: Some(5), run: expected.run, ..ProwBuild::default() };
        assert_eq!(ProwBuild::read(Some(&started), None).unwrap(), running);
    }

    #[test]
    fn builds_of_other_tools_have_no_labels() {
        let started =
            br#"{"timestamp":7,"repo-commit":"0123abc","repos":{"a/b":"main"},"pull":null}"#;
        let finished = br#"{"timestamp":8,"result":"SUCCESS","metadata":{"pod":"x-1","links":{}}}"#;
        let expected = ProwBuild {
            started: Some(7),
            ended: Some(8),
            passed: Some(true),
            version: Some("0123abc".to_owned()),
            ..ProwBuild::default()
        };
        assert_eq!(ProwBuild::read(Some(started), Some(finished)).unwrap(), expected);
        assert!(ProwBuild::read(Some(b"[]"), None).is_err());
        assert_eq!(ProwBuild::read(None, None).unwrap(), ProwBuild::default());
    }
}
