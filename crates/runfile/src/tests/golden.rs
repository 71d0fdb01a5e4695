//! Every file in `tests/bad` gives exactly the diagnostics in the file next to it. Every file in
//! `tests/good` and every example gives exactly the expected run. `UPDATE=1` rewrites the
//! expected files.

use std::fs;
use std::path::{Path, PathBuf};

use crate::example::Example;
use crate::settings::run::RunFile;
use crate::{Diagnostics, Severity, example_text, parse, parse_bytes};

fn files(dir: &str) -> Vec<PathBuf> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(dir);
    let mut all: Vec<PathBuf> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|e| e == "yaml"))
        .collect();
    all.sort();
    all
}

/// Compares the text with a golden file, or writes the file. Returns the difference, if there is one.
fn diff_against_golden(path: &Path, actual: &str) -> Option<String> {
    if std::env::var_os("UPDATE").is_some() {
        fs::write(path, actual).unwrap();
        return None;
    }
    let expected = fs::read_to_string(path).unwrap_or_default();
    (expected != actual)
        .then(|| format!("{}:\n--- wanted\n{expected}\n--- found\n{actual}", path.display()))
}

fn json(run: &RunFile) -> String {
    serde_json::to_string_pretty(run).unwrap() + "\n"
}

fn assert_no_mismatches(mismatches: Vec<String>) {
    let hint = "UPDATE=1 rewrites the expected files";
    assert!(
        mismatches.is_empty(),
        "{} differ ({hint})\n{}",
        mismatches.len(),
        mismatches.join("\n")
    );
}

#[test]
fn bad_files_give_the_expected_diagnostics() {
    let files = files("bad");
    assert!(files.len() >= 60, "only {} bad files", files.len());
    let mut mismatches = Vec::new();
    for path in files {
        let bytes = fs::read(&path).unwrap();
        match parse_bytes("run.yaml", &bytes, None) {
            Ok(_) => mismatches.push(format!("{} was accepted", path.display())),
            Err(diagnostics) => {
                assert_valid_diagnostics(&path, &diagnostics, &String::from_utf8(bytes).unwrap());
                mismatches.extend(diff_against_golden(
                    &path.with_extension("txt"),
                    &diagnostics.to_string(),
                ));
            }
        }
    }
    assert_no_mismatches(mismatches);
}

fn assert_valid_diagnostics(path: &Path, diagnostics: &Diagnostics, text: &str) {
    let lines: Vec<&str> = text.lines().collect();
    assert!(diagnostics.has_errors(), "{}", path.display());
    for d in &diagnostics.items {
        let context = format!("{}: {d:?}", path.display());
        // A mistake can be at the end of the text.
        assert!(d.line >= 1 && d.line <= lines.len().max(1) + 1, "{context}");
        let width = lines.get(d.line - 1).map_or(0, |line| line.chars().count());
        assert!(d.column >= 1 && d.column <= width + 1 && d.length >= 1, "{context}");
        let message = &d.message;
        assert!(!message.ends_with('.') && !message.contains('\n'), "{context}");
        if d.severity == Severity::Error {
            assert!(!message.is_empty(), "{context}");
        }
    }
}

#[test]
fn good_files_give_the_expected_run() {
    let mut mismatches = Vec::new();
    for path in files("good") {
        let text = fs::read_to_string(&path).unwrap();
        let parsed = parse("run.yaml", &text).unwrap_or_else(|e| panic!("{}\n{e}", path.display()));
        mismatches.extend(diff_against_golden(&path.with_extension("json"), &json(&parsed.run)));
        mismatches
            .extend(diff_against_golden(&path.with_extension("txt"), &parsed.warnings.to_string()));
    }
    for example in Example::ALL {
        let run = parse("run.yaml", example_text(example)).unwrap().run;
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(format!("tests/good/example-{}.json", example.name()));
        mismatches.extend(diff_against_golden(&path, &json(&run)));
    }
    assert_no_mismatches(mismatches);
}

#[test]
fn a_resolved_run_survives_writing_and_reading() {
    let texts = files("good").into_iter().map(|path| fs::read_to_string(path).unwrap());
    for text in texts.chain(Example::ALL.map(|e| example_text(e).to_owned())) {
        let run = parse("run.yaml", &text).unwrap().run;
        let round_tripped: RunFile =
            serde_json::from_str(&serde_json::to_string(&run).unwrap()).unwrap();
        assert_eq!(round_tripped, run);
    }
}

#[test]
fn a_matrix_gives_all_combinations_except_the_excluded_ones() {
    let run = parse("run.yaml", example_text(Example::Matrix)).unwrap().run;
    // 3 × 2 × 3, minus 3 (cilium with ipvs) and 2 (1.35 with nftables), plus 1.
    assert_eq!(run.targets.len(), 18 - 3 - 2 + 1);
    let first = &run.targets[0];
    assert_eq!(first.name, "v1.35 / cilium / iptables");
    assert_eq!(first.dir_name, "v1.35-cilium-iptables");
    assert_eq!(first.suite.binary, "./suites/v1.35/e2e.test");
    assert_eq!(first.labels["kube-proxy"], "iptables");
    assert_eq!(first.labels["distribution"], "example");
    assert_eq!(first.clusters.len(), 2);
    assert_eq!(first.clusters[1].name, "v1.35-cilium-iptables-2");
    assert_eq!(first.clusters[1].context.as_deref(), Some("iptables-2"));
    assert_eq!(first.clusters[1].processes, crate::settings::cluster::AUTO_PROCESSES);
    assert_eq!(run.targets.last().unwrap().matrix["cni"], "flannel");
}

#[test]
fn bytes_that_are_not_text_are_reported() {
    let diagnostics =
        parse_bytes("run.yaml", b"apiVersion: x\nn\xc3\xa4me: \xff\n", None).unwrap_err();
    assert_eq!(diagnostics.items.len(), 1);
    assert_eq!((diagnostics.items[0].line, diagnostics.items[0].column), (2, 7));
}

#[test]
fn a_file_that_is_too_large_is_not_read() {
    let diagnostics = parse("run.yaml", &"#".repeat(1024 * 1024 + 1)).unwrap_err();
    assert_eq!(diagnostics.items.len(), 1);
    assert!(diagnostics.to_string().contains("at most 1048576 bytes"));
}

#[test]
fn json_for_scripts_has_code_position_and_hint() {
    let diagnostics =
        parse("run.yaml", "apiVersion: multibeam.dev/v1\nkind: Run\nspeed: 9\n").unwrap_err();
    let json = diagnostics.to_json();
    assert_eq!(json["file"], "run.yaml");
    let item =
        json["items"].as_array().unwrap().iter().find(|i| i["code"] == "unknown-key").unwrap();
    assert_eq!(
        (&item["line"], &item["column"], &item["length"]),
        (&3.into(), &1.into(), &5.into())
    );
    assert_eq!(item["severity"], "error");
    assert!(
        item["hint"].as_str().unwrap().starts_with("did you mean \"seed\"")
            || item["hint"].as_str().unwrap().contains("use one of")
    );
}
