//! A green verdict needs all its evidence, and no verdict depends on the route by which the runs reach the gate.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::search;
use multibeam_files::files_below;
use serde_json::json;

use crate::support::generated::{GeneratedSuite, it};
use crate::support::storage::Storage;
use crate::support::system::System;

/// The targets, each with a cluster of its name.
const CELLS: [&str; 2] = ["a", "b"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Harm {
    Remove,
    /// Each file loses its second half.
    Cut,
    /// A run is repeated as an old one: years ago, and in an earlier pipeline.
    Age,
}

fn with_two_cells() -> GeneratedSuite {
    let suite = GeneratedSuite::new(&[]);
    suite.run_file(|file| CELLS.iter().fold(file, |file, cell| file.target(cell, &[cell])));
    suite
}

/// Makes the first specs do these actions. The others pass.
fn describe(suite: &GeneratedSuite, actions: &[&str]) {
    let specs = ["alfa", "bravo", "charlie", "delta"].iter().enumerate().map(|(index, name)| {
        let mut spec = it(name, &[actions.get(index).unwrap_or(&"pass")]);
        (spec["id"], spec["line"]) = (json!(index + 1), json!(index + 1));
        spec
    });
    suite.scratch.write("suite.json", &json!({"nodes": Vec::from_iter(specs)}).to_string());
}

fn sorted_entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut runs = Vec::from_iter(entries.filter(|path| path.join("run.json").exists()));
    runs.sort_by_key(|run| fs::metadata(run.join("expected.json")).unwrap().modified().unwrap());
    runs
}

impl Harm {
    fn apply(self, piece: &Path) {
        let files = match piece.is_dir() {
            true => Vec::from_iter(files_below(piece).map(|file| piece.join(file))),
            false => vec![piece.to_owned()],
        };
        for file in files {
            let bytes = fs::read(&file).unwrap();
            match self {
                Self::Cut => fs::write(file, &bytes[..bytes.len() / 2]).unwrap(),
                Self::Age if !file.ends_with("checksums.sha256") => {
                    let text =
                        String::from_utf8_lossy(&bytes).replace("\"tonight\"", "\"earlier\"");
                    let mut pieces = Vec::from_iter(text.split('"').map(str::to_owned));
                    for time in
                        pieces.iter_mut().filter(|piece| piece.parse::<jiff::Timestamp>().is_ok())
                    {
                        time.replace_range(..4, "2000");
                    }
                    fs::write(file, pieces.join("\"")).unwrap();
                }
                Self::Remove | Self::Age => fs::remove_file(file).unwrap(),
            }
        }
        if self == Self::Remove && piece.is_dir() {
            fs::remove_dir_all(piece).unwrap();
        }
    }
}

/// Why a judge passes without a piece of the run with this age in nights. The path is empty for the whole run.
fn why_not_needed(judge: &str, age: usize, piece: &Path, harm: Harm) -> Option<&'static str> {
    let name = piece.file_name().map_or("", |name| name.to_str().unwrap());
    let is_gate = judge == "gate";
    Some(match (name, harm) {
        _ if is_gate && age > 0 => "every spec has passed since",
        ("", Harm::Remove | Harm::Age) if is_gate => "the night before is whole and recent",
        ("checksums.sha256", _) => "it says nothing about the specs",
        ("timeline.json" | "durations.csv" | "merged.json" | "index.html", _) => {
            "it decides no verdict"
        }
        ("junit_01.xml" | "e2e.log", _) if is_gate || harm == Harm::Remove => {
            "it only repeats report.json"
        }
        ("report.json", Harm::Remove) if is_gate => "junit_01.xml has the same results",
        _ => return None,
    })
}

#[test]
fn a_green_verdict_needs_all_its_evidence() {
    let suite = with_two_cells();
    let root = suite.scratch.path();
    describe(&suite, &[]);
    for pipeline in ["earlier", "tonight"] {
        let in_pipeline = |line: &str| suite.output(&format!("GITHUB_RUN_ID={pipeline} {line}"), 0);
        for cell in CELLS {
            in_pipeline(&format!("run -f run.yaml --target {cell} --results {pipeline}"));
        }
        in_pipeline(&format!("merge {pipeline} --results nights"));
    }
    search("evidence", 200, |rng| {
        let (judge, source, line) = rng
            .choice([
                ("gate", "nights", "grid copy --gate"),
                ("merge", "tonight", "GITHUB_RUN_ID=tonight merge copy --results merged"),
            ])
            .unwrap();
        for old in ["copy", "merged"] {
            let _ = fs::remove_dir_all(root.join(old));
        }
        let runs = sorted_entries(&root.join(source));
        let copies =
            runs.iter().rev().map(|run| Storage::WithoutHiddenFiles.store(run, &root.join("copy")));
        let copies = Vec::from_iter(copies);
        suite.output(line, 0);

        let age = usize::from(rng.u8(..4) == 0);
        let harm =
            rng.choice([Harm::Remove, Harm::Remove, Harm::Cut, Harm::Cut, Harm::Age]).unwrap();
        let mut pieces = Vec::from_iter(
            files_below(&copies[age])
                .flat_map(|file| Vec::from_iter(file.ancestors().map(Path::to_owned))),
        );
        pieces.sort();
        pieces.dedup();
        let piece = if harm == Harm::Age { PathBuf::new() } else { rng.choice(pieces).unwrap() };
        harm.apply(&copies[age].join(&piece));
        let output = suite.start(line).wait();
        assert!(
            matches!(output.code(), 1 | 2)
                || output.code() == 0 && why_not_needed(judge, age, &piece, harm).is_some(),
            "{judge} exits with {} after {harm:?} of {piece:?} in run {age}\n{}{}",
            output.code(),
            output.stdout,
            output.stderr
        );
    });
    sorted_entries(&root.join("nights")).iter().for_each(|run| {
        Harm::Age.apply(&Storage::WithoutHiddenFiles.store(run, &root.join("old")));
    });
    suite.output("grid old --gate", 2);
}

#[test]
fn every_route_gives_the_same_verdict() {
    // What a spec does in four nights, and the exit status of the gate.
    const HISTORIES: [([&str; 4], i32); 5] = [
        (["pass", "on=b:fail", "on=b:fail", "on=b:fail"], 1),
        (["on=a:throw=broken"; 4], 1),
        (["pass", "pass", "pass", "on=b:skip"], 1),
        (["pass", "pass", "pass", "on=a:leak"], 2),
        (["pass", "fail", "pass", "on=a:fail"], 0),
    ];
    let mut histories = HISTORIES.iter().cycle();
    search("routes", HISTORIES.len() as u64, |rng| {
        let (nights, expected) = histories.next().unwrap();
        let suite = with_two_cells();
        let (root, system) = (suite.scratch.path(), System::start(&suite.scratch));
        let spec = rng.usize(..3);
        for (night, action) in nights.iter().enumerate() {
            describe(&suite, &[vec!["pass"; spec], vec![action]].concat());
            assert!(system.run(&["run", "-f", "run.yaml"]).code() <= 2);
            for cell in CELLS {
                let job = format!("run -f run.yaml --target {cell} --results jobs/{night}");
                assert!(suite.start(&job).wait().code() <= 2);
            }
            assert!(
                suite.start(&format!("merge jobs/{night} --results merges")).wait().code() <= 2
            );
        }
        let source = rng.choice(["results", "merges"]).unwrap();
        for run in sorted_entries(&root.join(source)) {
            rng.choice([Storage::TarGz, Storage::Zip]).unwrap().store(&run, &root.join("archives"));
            let id = run.file_name().unwrap().display();
            suite.output(
                &format!("export {id} --results {source} --format testgrid --to testgrid"),
                0,
            );
            suite.output(
                &format!("export {id} --results {source} --format sonobuoy --to sonobuoy/{id}"),
                0,
            );
        }
        let packed = rng.choice(["archives", "testgrid", "sonobuoy"]).unwrap();
        let tar =
            Command::new("tar").args(["-czf", "all.tar.gz", packed]).current_dir(root).status();
        assert!(tar.unwrap().success());

        let _ = system.run(&["grid", "--gate"]).expect(*expected);
        for route in ["results", "jobs", "merges", "archives", "testgrid", "sonobuoy", "all.tar.gz"]
        {
            suite.output(&format!("grid {route} --gate"), *expected);
        }
    });
}
