//! Tests cause detection on real failures. Each file in `tests/faults` comes from a run of Kubernetes' suite on a
//! cluster with one injected fault. It holds the prefixes of the correct cause titles, and abridged evidence.

mod signs;

use multibeam_evidence::cause::FailureObservations;
use multibeam_evidence::record::{Evidence, FailedSpecEvidence};
use serde_json::{Value, from_value};

use super::explain;
use crate::attempt::{Attempt, AttemptFailure};
use crate::outcome::Outcome;
use crate::output::AttemptText;

fn failed_attempt(message: &str) -> Attempt {
    let failure = AttemptFailure { message: message.to_owned(), ..AttemptFailure::default() };
    Attempt::new(Outcome::failure(multibeam_model::SpecState::Failed), vec![failure])
}

/// Loads each fault fixture, with its file name.
fn faults() -> Vec<(String, Value)> {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/faults")).unwrap();
    let read = |file: std::fs::DirEntry| {
        (
            file.file_name().into_string().unwrap(),
            serde_json::from_slice(&std::fs::read(file.path()).unwrap()).unwrap(),
        )
    };
    files.map(|file| read(file.unwrap())).collect()
}

/// Returns the title of the cause that is detected for a failure, given the evidence in `cluster`.
fn cause_title(failed: &Value, cluster: &Value) -> Option<String> {
    let [spec_requirements, cluster_requirements]: [Evidence; 2] =
        [failed, cluster].map(|part| from_value(part.clone()).unwrap());
    let (spec, cluster): (FailedSpecEvidence, Evidence) =
        (from_value(failed["spec"].clone()).unwrap(), from_value(cluster.clone()).unwrap());
    let log = failed["log"].as_str().unwrap();
    let attempt = Attempt {
        failed_at: failed["at"].as_i64(),
        text: Some(Box::new(AttemptText::from_log(log, log.len(), 0))),
        ..failed_attempt(failed["message"].as_str().unwrap())
    };
    let observations = FailureObservations {
        spec: &spec,
        cluster: &cluster,
        unmet: &spec_requirements.unmet,
        requirement_checks: &cluster_requirements.requirement_checks,
        suspected_faults: None,
    };
    explain(&spec.name, &attempt, Some(observations), true).map(|cause| cause.title)
}

#[test]
fn nine_of_ten_failures_have_the_true_cause_and_none_a_false_one() {
    let (mut right, mut unknown) = (0, 0);
    for (file, fault) in faults() {
        let is_true = |title: &str| {
            fault["titles"]
                .as_array()
                .unwrap()
                .iter()
                .any(|start| title.starts_with(start.as_str().unwrap()))
        };
        for failed in fault["failures"].as_array().unwrap() {
            // Such a spec also fails without the fault.
            let is_unrelated = failed["unrelated"] == true;
            match cause_title(failed, &fault["cluster"]) {
                Some(title) => {
                    assert!(
                        is_true(&title) && !is_unrelated,
                        "{file}: {title}: {}",
                        failed["spec"]["name"]
                    );
                    right += 1;
                }
                None if is_unrelated => {}
                None => {
                    println!("{file}: no cause: {}", failed["spec"]["name"]);
                    unknown += 1;
                }
            }
        }
    }
    println!("{right} failures have the true cause, {unknown} have none");
    assert!(right >= 40 && right >= 9 * unknown, "{right} with a cause, {unknown} without");
}

#[test]
fn a_value_mismatch_is_not_blamed_on_a_concurrent_fault() {
    for (file, mut fault) in faults() {
        let cluster = fault["cluster"].take();
        for failed in fault["failures"].as_array_mut().unwrap() {
            failed["message"] = "Expected\n    <int>: 19\nto equal\n    <int>: 20".into();
            // Many unmet requirements do cause a wrong value, but only in specs that have those requirements.
            if failed["unmet"].is_array() {
                failed["spec"]["name"] = "[sig-apps] another spec".into();
            }
            assert_eq!(cause_title(failed, &cluster), None, "{file}: {}", failed["spec"]["name"]);
        }
    }
}

#[test]
fn a_fault_that_was_fixed_before_a_spec_started_is_not_its_cause() {
    let (_, mut fault) = faults().into_iter().find(|(file, _)| file == "routes.json").unwrap();
    let failed = fault["failures"]
        .as_array()
        .unwrap()
        .iter()
        .find(|failure| failure["unrelated"] != true)
        .unwrap()
        .clone();
    assert!(cause_title(&failed, &fault["cluster"]).is_some());
    let mut broken = fault["cluster"]["probes"][0].take();
    broken["at"] = (failed["spec"]["from"].as_i64().unwrap() / 1_000_000 - 1).into();
    let healthy = serde_json::json!({"at": failed["at"].as_i64().unwrap() / 1_000_000 + 1, "faults": [], "doubts": []});
    fault["cluster"]["probes"] = vec![broken, healthy].into();
    assert_eq!(cause_title(&failed, &fault["cluster"]), None);
}

#[test]
fn without_evidence_only_a_known_message_has_a_cause() {
    let sign =
        |message: &str| explain("a", &failed_attempt(message), None, true).map(|cause| cause.title);
    assert_eq!(sign("etcdserver: leader changed").as_deref(), Some("etcd did not answer"));
    assert_eq!(sign("ErrImagePull").as_deref(), Some("Images could not be pulled"));
    assert_eq!(sign("expected 1 to equal 2").as_deref(), None);
}
