//! How `run.json` stores remarks and causes: as sentences for people, and beside them as typed keys. What [`stored`]
//! finds in a sentence counts only if the file has no typed key for it.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::remark::Remark;
use crate::run_json::{RunJson, TargetJson};
use crate::stored;
use crate::summary::HaltCause;

/// The typed keys of a file. They are read in a pass of their own, because `serde(flatten)` would keep all unknown keys
/// in memory.
#[derive(Deserialize)]
struct TypedKeys {
    remarks: Option<Vec<Remark>>,
    targets: Vec<TypedTargetKeys>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TypedTargetKeys {
    not_run_cause: Option<StoredCause>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum StoredCause {
    Known(HaltCause),
    OfLaterRelease(IgnoredAny),
}

/// Reads a file. Only sentences without a typed key are parsed.
pub(crate) fn read(bytes: &[u8]) -> serde_json::Result<RunJson> {
    // This is the derived function, which leaves sentences as they are.
    let mut run = RunJson::deserialize(&mut serde_json::Deserializer::from_slice(bytes))?;
    let keys: TypedKeys = serde_json::from_slice(bytes)?;
    match keys.remarks {
        Some(remarks) => replace_remarks(&mut run, remarks),
        None => stored::parse_remarks(&mut run),
    }
    for (target, keys) in run.targets.iter_mut().zip(keys.targets) {
        match keys.not_run_cause {
            Some(StoredCause::Known(cause)) => target.cause = Some(cause),
            Some(StoredCause::OfLaterRelease(_)) => {}
            None => stored::parse_cause_of(target),
        }
    }
    Ok(run)
}

fn replace_remarks(run: &mut RunJson, typed: Vec<Remark>) {
    let by_sentence: BTreeMap<String, Remark> =
        typed.into_iter().map(|remark| (remark.to_string(), remark)).collect();
    for remark in run.not_certifiable.iter_mut().chain(&mut run.notes) {
        if let Some(typed) = by_sentence.get(&remark.text) {
            remark.clone_from(typed);
        }
    }
}

impl Serialize for RunJson {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Keys<'a> {
            #[serde(flatten, with = "RunJson")]
            run: &'a RunJson,
            remarks: Vec<&'a Remark>,
        }
        let notes = self.notes.iter().filter(|note| !self.not_certifiable.contains(note));
        let remarks = self.not_certifiable.iter().chain(notes).collect();
        Keys { run: self, remarks }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RunJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut run = Self::deserialize(deserializer)?;
        stored::parse_remarks(&mut run);
        run.targets.iter_mut().for_each(stored::parse_cause_of);
        Ok(run)
    }
}

pub(crate) fn write_targets<S: Serializer>(
    targets: &[TargetJson],
    out: S,
) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Keys<'a> {
        #[serde(flatten)]
        target: &'a TargetJson,
        #[serde(skip_serializing_if = "Option::is_none")]
        not_run_cause: Option<&'a HaltCause>,
    }
    out.collect_seq(
        targets.iter().map(|target| Keys { target, not_run_cause: target.cause.as_ref() }),
    )
}

/// A list of remarks, as their sentences.
pub(crate) mod remarks {
    use super::{Deserialize, Deserializer, Remark, Serializer};

    pub(crate) fn serialize<S: Serializer>(list: &[Remark], out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(list.iter().map(ToString::to_string))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Remark>, D::Error> {
        Ok(Vec::<String>::deserialize(from)?.into_iter().map(Remark::new).collect())
    }
}

/// Why specs of a target were not run, as a sentence.
pub(crate) mod cause {
    use super::{Deserialize, Deserializer, HaltCause, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        cause: &Option<HaltCause>,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        cause.as_ref().map(ToString::to_string).serialize(out)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<HaltCause>, D::Error> {
        Ok(Option::<String>::deserialize(from)?.map(HaltCause::described))
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::outcome::{NotRunCause, Verdict};
    use serde_json::Value;

    use super::*;
    use crate::remark::RemarkKind;

    fn read(json: &Value) -> RunJson {
        RunJson::read(json.to_string().as_bytes()).unwrap()
    }

    /// A run with each kind of remark and cause.
    fn run() -> RunJson {
        let remarks = [
            Remark::not_requested(),
            Remark::only_plugins(),
            Remark::idle_waits(),
            Remark::not_passed(None),
            Remark::not_passed(Some(Verdict::Failed)),
            Remark::not_passed(Some(Verdict::Incomplete)),
            Remark::not_passed(Some(Verdict::Environment)),
            Remark::shard("2/4"),
            Remark::required_tests_unknown("pass a list"),
            Remark::new("expected 3 targets, found 2: a and b"),
        ];
        let causes = [
            ("a", HaltCause::Stopped),
            ("a: b", HaltCause::Other(NotRunCause::Cancelled)),
            ("c", HaltCause::Other(NotRunCause::FailFast)),
            ("d", HaltCause::Other(NotRunCause::Aborted)),
            ("e", HaltCause::Other(NotRunCause::NoCluster("east is down".to_owned()))),
            ("f", HaltCause::Other(NotRunCause::BeforeSuiteFailed("on east".to_owned()))),
            ("g", HaltCause::described("shard 2 is missing")),
        ];
        let mut run = RunJson::new("r".to_owned(), Default::default());
        for (name, cause) in causes {
            run.targets.push(TargetJson {
                name: name.to_owned(),
                dir: "t".to_owned(),
                cause: Some(cause),
                ..TargetJson::default()
            });
            run.not_certifiable.extend(remarks.clone().map(|remark| remark.about(name)));
        }
        run.notes.extend(remarks);
        run.verdict = Some(Verdict::Incomplete);
        run.notes.push(Remark::incomplete("target h is missing"));
        run.not_certifiable.push(Remark::incomplete("target h is missing"));
        run
    }

    #[test]
    fn the_wording_of_a_remark_or_a_cause_changes_no_fact() {
        let mut run = run();
        for (remark, number) in run.not_certifiable.iter_mut().zip(0..) {
            remark.text = format!("other words {number}");
        }
        run.notes.push(Remark::new("a: only plugins ran"));
        let mut json = serde_json::to_value(&run).unwrap();
        assert_eq!(json["notCertifiable"][14], "a: b: other words 14");
        json["targets"][4]["cause"] = "other words".into();
        assert_eq!(read(&json), run);
    }

    #[test]
    fn a_file_without_typed_keys_has_the_same_facts() {
        let mut json = serde_json::to_value(run()).unwrap();
        let remove = |object: &mut Value, key| object.as_object_mut().unwrap().remove(key).unwrap();
        remove(&mut json, "remarks");
        for target in json["targets"].as_array_mut().unwrap() {
            remove(target, "notRunCause");
        }
        assert_eq!(json["notes"][0], "it does not ask for a certified run");
        assert_eq!(read(&json), run());
    }

    #[test]
    fn remarks_and_causes_of_unknown_kinds_keep_their_sentences() {
        let mut json = serde_json::to_value(run()).unwrap();
        json["remarks"][0]["kind"] = "of-a-later-release".into();
        json["targets"][6]["notRunCause"] = "of-a-later-release".into();
        let read = read(&json);
        assert_eq!(read.targets[6].cause, Some(HaltCause::described("shard 2 is missing")));
        assert_eq!(read.not_certifiable[0].kind, RemarkKind::Other);
    }
}
