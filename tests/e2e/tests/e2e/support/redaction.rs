//! Runs specs that print and save secrets according to a plan, and checks that the secrets are redacted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde::Serialize;
use serde_json::{Value, json};

use super::lab::{Cluster, target};
use super::processes;

/// A text that is in no secret.
pub(crate) const HARMLESS: &str = "all well";

/// This many consecutive letters and digits of a secret count as a leak.
const MIN_LEAK_LEN: usize = 10;

/// Shorter secrets, such as `true`, may be too common to redact.
const MIN_SECRET_LEN: usize = 8;

/// The secrets that the suite prints and saves, and where. tests/suites/quirks/secrets_test.go reads it.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Plan {
    pub(crate) word: String,
    pub(crate) outside: Vec<PlannedOutput>,
    pub(crate) shared: Vec<PlannedOutput>,
    pub(crate) specs: Vec<Spec>,
    #[serde(skip)]
    pub(crate) env: Vec<(String, String)>,
    /// The secrets that are also in names, keys, or times.
    #[serde(skip)]
    pub(crate) common: Vec<String>,
    /// Stops the run when a spec has the state `waits`. It is then resumed.
    #[serde(skip)]
    pub(crate) stop: Option<Signal>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Spec {
    pub(crate) name: String,
    pub(crate) state: &'static str,
    pub(crate) says: Vec<PlannedOutput>,
}

#[derive(Debug, Serialize)]
pub(crate) struct PlannedOutput {
    pub(crate) text: String,
    pub(crate) forms: Vec<&'static str>,
    pub(crate) to: String,
}

impl Plan {
    /// Runs the plan with `--report-dir out`, and checks that no secret leaks and nothing else has changed.
    pub(crate) fn check(&self, cluster: Option<&Cluster<'_>>) -> Scratch {
        let scratch = Scratch::new();
        let plan_dir = scratch.path().join("told");
        fs::create_dir(&plan_dir).unwrap();
        scratch.write("told/plan.json", &serde_json::to_string(self).unwrap());
        let file = RunFile::new(&suites::quirks(suites::KUBERNETES))
            .set(&["suite", "focus"], json!(["Secrets"]))
            .processes(2);
        let file = self.env.iter().fold(file, |file, (name, value)| file.env(name, value));
        let file = match cluster {
            Some(cluster) => file.target_json(target("t", &[cluster])),
            None => file.target("t", &["a"]),
        };
        scratch.write("run.yaml", &file.text());

        let start = |args: &[&str]| {
            let mut command = scratch.multibeam(args);
            command.env("QUIRK_TOLD", &plan_dir);
            Program::start(command)
        };
        let mut program = start(&["run", "--plain", "-f", "run.yaml", "--report-dir", "out"]);
        if let Some(signal) = self.stop {
            self.interrupt(program, signal, &scratch);
            program = start(&["run", "--plain", "--resume"]);
        }
        let has_failure = self.specs.iter().any(|spec| matches!(spec.state, "failed" | "panicked"));
        let output = program.wait().expect(has_failure.into());
        self.assert_no_leak(&scratch, &[&output.stdout, &output.stderr]);
        self.assert_specs_are_unchanged(&scratch);
        // The files of a process that was killed are lost.
        if self.stop.is_none() {
            let planned_outputs = self.specs.iter().flat_map(|spec| &spec.says);
            for planned in planned_outputs.filter(|planned| planned.to.contains('.')) {
                assert_file_is_redacted_safely(&scratch, planned, &output);
            }
        }
        scratch
    }

    fn interrupt(&self, mut program: Program, signal: Signal, scratch: &Scratch) {
        let waits = scratch.path().join("told/waits");
        wait_for("a spec that waits", || (waits.exists() || program.has_ended()).then_some(()));
        program.signal(signal);
        let output = program.wait();
        processes::wait_for_suites_to_exit(scratch.path());
        self.assert_no_leak(scratch, &[&output.stdout, &output.stderr]);
        scratch.write("told/gate", "");
    }

    fn assert_no_leak(&self, scratch: &Scratch, printed: &[&str]) {
        let (mut full_texts, mut pieces) = (BTreeSet::new(), BTreeSet::new());
        for [secret, emitted] in read_suite_records(scratch, "said.jsonl") {
            if secret == HARMLESS || secret.len() < MIN_SECRET_LEN {
                continue;
            }
            let runs = emitted.split(|letter: char| !letter.is_ascii_alphanumeric());
            let is_common = |piece: &[u8]| {
                self.common.iter().any(|word| word.contains(str::from_utf8(piece).unwrap()))
            };
            let all = runs.flat_map(|run| run.as_bytes().windows(MIN_LEAK_LEN));
            pieces.extend(all.filter(|piece| !is_common(piece)).map(<[u8]>::to_vec));
            full_texts.insert(format!("said {emitted}"));
        }
        let files = files(scratch.path())
            .into_iter()
            .map(|path| (fs::read(&path).unwrap_or_default(), path));
        let printed = printed.iter().map(|text| (text.as_bytes().to_vec(), "the terminal".into()));
        for (bytes, location) in files.chain(printed) {
            let text = String::from_utf8_lossy(&bytes);
            let leak = full_texts.iter().find(|emitted| text.contains(*emitted));
            assert_eq!(leak, None, "in {}", location.display());
            let runs = bytes.split(|byte| !byte.is_ascii_alphanumeric());
            let leak = runs
                .flat_map(|run| run.windows(MIN_LEAK_LEN))
                .find(|piece| pieces.contains(*piece));
            assert_eq!(leak.map(String::from_utf8_lossy), None, "in {}", location.display());
        }
    }

    fn assert_specs_are_unchanged(&self, scratch: &Scratch) {
        let results = scratch.results();
        let report: Value = serde_json::from_str(&results.read("t/report.json")).unwrap();
        let (junit, log) = (results.junit("t"), results.log("t"));
        // A spec that was stopped has started twice.
        let start_times = BTreeMap::from_iter(
            read_suite_records(scratch, "begun.jsonl").into_iter().map(|[name, time]| (name, time)),
        );
        for spec in &self.specs {
            let mut reports = report[0]["SpecReports"].as_array().unwrap().iter();
            let report =
                reports.find(|report| report["LeafNodeText"] == *spec.name).expect(&spec.name);
            let state = if spec.state == "waits" { "passed" } else { spec.state };
            assert_eq!([&report["State"], &report["StartTime"]], [state, &start_times[&spec.name]]);
            let name = format!("[It] Secrets {}", spec.name);
            assert_eq!(
                junit.cases.iter().find(|case| case.name == name).expect(&name).status,
                state
            );
            assert!(log.contains(&spec.name) || state == "passed" || state == "skipped", "{name}");
            for event in report["SpecEvents"].as_array().unwrap() {
                // A step begins between two lines of the output.
                let offset = event["TimelineLocation"]["Offset"].as_u64().unwrap_or(0);
                let output = report["CapturedGinkgoWriterOutput"].as_str().unwrap_or("");
                assert!(offset == 0 || output[..offset as usize].ends_with(" over\n"), "{name}");
            }
            for entry in report["ReportEntries"].as_array().into_iter().flatten() {
                let value: Value =
                    serde_json::from_str(entry["Value"]["AsJSON"].as_str().unwrap()).unwrap();
                assert!(value["said"].is_string(), "{name}");
            }
        }
    }
}

fn assert_file_is_redacted_safely(
    scratch: &Scratch,
    planned: &PlannedOutput,
    output: &ProgramOutput,
) {
    let name = &planned.to;
    let original = fs::read(scratch.path().join("told").join(name)).unwrap();
    let copy = fs::read(scratch.path().join("out").join(name)).ok();
    let kind = name.rsplit('.').next().unwrap();
    let printed = [&*output.stdout, &*output.stderr].concat();
    let is_named_as_omitted = printed.contains(&format!("{name} (it has a secret"));
    if planned.text == HARMLESS {
        assert!(copy == Some(original), "{name} has changed");
    } else if planned.text.len() < MIN_SECRET_LEN {
        assert!(copy.is_some() || is_named_as_omitted, "{name} is missing");
    } else if matches!(kind, "zip" | "tar" | "gz" | "db") {
        assert!(copy.is_none(), "{name} has a secret");
        assert!(is_named_as_omitted, "{name}: {printed}");
    } else {
        let [original, copy] =
            [original, copy.expect(name)].map(|bytes| String::from_utf8(bytes).unwrap());
        assert!(copy.contains("[redacted]") && copy.contains(" over"), "{name}: {copy}");
        assert_eq!(structure(kind, &copy), structure(kind, &original), "{name}");
    }
}

/// Parses a file, and leaves out the value that may hold a secret.
fn structure(kind: &str, text: &str) -> Value {
    let mut parsed: Value = match kind {
        "json" => serde_json::from_str(text).expect(text),
        "yaml" => serde_saphyr::from_str(text).expect(text),
        "xml" => {
            let document = roxmltree::Document::parse(text).expect(text);
            let root = document.root_element();
            return json!([root.tag_name().name(), root.attribute("name"), root.attribute("time")]);
        }
        _ => return Value::Null,
    };
    assert!(parsed["said"][0].take().is_string(), "{text}");
    parsed
}

fn read_suite_records(scratch: &Scratch, name: &str) -> Vec<[String; 2]> {
    let lines = fs::read_to_string(scratch.path().join("told").join(name)).unwrap_or_default();
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// All files that Multibeam has written.
fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let entries = entries.filter(|path| !path.ends_with("told") && !path.ends_with("run.yaml"));
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}
