//! Real results of passed and of failed runs. Each sample is a directory.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use multibeam_e2e::{Program, Scratch, suites};
use serde_json::json;

use super::{ARCHIVES, Form, Reader};
use crate::support::github::prepare;
use crate::support::lab::{Lab, shaped, target};
use crate::support::vendor::with_unknown_release;

pub(super) struct Sample {
    /// The name of the sample's directory.
    pub(super) name: String,
    pub(super) has_passed: bool,
    /// The id of the run that commands are given; empty for the whole directory.
    run: String,
    /// The commands that read it, each with the forms that it takes.
    pub(super) readers: Vec<(Reader, Vec<Form>)>,
}

impl Sample {
    /// The path of its copy in this form.
    pub(super) fn input(&self, form: Form) -> String {
        if form == Form::Directory { format!("in/{}", self.run) } else { "packed".to_owned() }
    }
}

/// Creates the samples in the scratch directory.
pub(super) fn samples(scratch: &Scratch) -> Vec<Sample> {
    let run = |variables: &[(&str, &str)], line: &str, status: i32| {
        let mut command = scratch.multibeam(line.split(' '));
        command.envs(variables.iter().copied()).env("QUIRK_PAUSE", "1ms");
        let _ = Program::start(command).wait().expect(status);
    };
    let sh = |script: &str| prepare(scratch.path(), script);
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    cluster.server.run_pods();
    let file = || shaped(1_000_000).target_json(target("t", &[&cluster]));
    let newest = with_unknown_release(file(), scratch);
    scratch.run_file("all.yaml", newest.set(&["suite", "focus"], json!([r"\[Conformance\]"])));
    let few = || file().set(&["suite", "focus"], json!([r"\[sig-instrumentation\]"]));
    scratch.run_file("few.yaml", few());
    let plugin = |result: &str| {
        let junit = format!("<testsuite><testcase name=\"a\">{result}</testcase></testsuite>");
        let script = format!("echo '{junit}' >$SONOBUOY_RESULTS_DIR/junit.xml");
        let plugin = json!({
            "sonobuoy-config": {"plugin-name": "p", "driver": "Job", "result-format": "junit"},
            "spec": {"name": "plugin", "image": "i", "command": ["sh", "-c", script]},
        });
        scratch.write("plugin.yaml", &plugin.to_string());
    };
    scratch.run_file("plugged.yaml", few().set(&["plugins"], json!([{"path": "plugin.yaml"}])));
    let fails = [("SHAPED_FAIL", "Events")];

    // Shards, and a failed retry of one of them.
    run(&[], "run --plain -f few.yaml --shard 1/2 --results shards", 0);
    run(&[], "run --plain -f few.yaml --shard 2/2 --results shards", 0);
    sh("cp -a shards retried");
    run(&fails, "run --plain -f few.yaml --shard 1/2 --results retried", 1);
    run(&[], "merge shards --results merged", 0);
    run(&[], "merge retried --results merged-failed", 1);
    plugin("");
    run(&[], "run --plain -f plugged.yaml --results plugged", 0);
    plugin("<failure/>");
    run(&[], "run --plain -f plugged.yaml --results plugged-failed", 1);
    run(&[], "run --plain -f all.yaml --results conformance", 0);
    run(&fails, "run --plain -f all.yaml --results conformance-failed", 1);

    // Commands of `ginkgo`, which can fail while all of their runs pass.
    let [quirks, focused] = ["quirks.test", "zoo-focused.test"]
        .map(|name| suites::built(suites::NEWEST, name).display().to_string());
    let second = scratch
        .write("second.test", &format!("#!/bin/sh\n[ -z \"$BROKEN\" ] && exec {quirks} \"$@\"\n"));
    fs::set_permissions(second, fs::Permissions::from_mode(0o755)).unwrap();
    let job = |results, broken, packages: &str, status| {
        let variables =
            [("MULTIBEAM_SHARD", "1/1"), ("MULTIBEAM_RESULTS", results), ("BROKEN", broken)];
        run(&variables, &format!("ginkgo {packages}"), status);
    };
    job("commands/1", "", &format!("{quirks} second.test"), 0);
    sh("cp -a commands commands-failed");
    job("commands-failed/2", "yes", &format!("{quirks} second.test"), 1);
    job("focused/1", "", &focused, 197);

    // A history with a newly failing test, and Sonobuoy archives.
    sh("cp -a merged nights-failed");
    for _ in 0..3 {
        run(&fails, "run --plain -f few.yaml --results nights-failed", 1);
    }
    for (from, to) in [("conformance", "sonobuoy"), ("conformance-failed", "sonobuoy-failed")] {
        run(&[], &format!("export --format sonobuoy --results {from} --to exported"), 0);
        sh(&format!("mkdir {to}; tar -xzf exported/t.tar.gz -C {to}; rm -r exported"));
        // The suite of these tests has its own list of required tests.
        sh(&format!("cp {from}/*/t/conformance.yaml {to}/plugins/e2e/results/global"));
    }

    let (directory, archives) = (vec![Form::Directory], ARCHIVES.to_vec());
    let tars = Vec::from_iter(ARCHIVES.into_iter().filter(|form| *form != Form::Zip));
    let merge = vec![(Reader::Merge, directory.clone()), (Reader::Merge, archives.clone())];
    let viewers =
        [Reader::HtmlReport, Reader::JobSummary, Reader::Status, Reader::Compare, Reader::Export];
    let mut run_readers = Vec::from_iter(viewers.map(|reader| (reader, directory.clone())));
    run_readers.extend(merge.clone());
    let mut with_ledger = run_readers.clone();
    with_ledger.extend(
        [Reader::Rewrite, Reader::RewriteElsewhere].map(|reader| (reader, directory.clone())),
    );
    let verify = vec![(Reader::Verify, directory.clone()), (Reader::Verify, tars.clone())];
    let sonobuoy_readers = vec![
        (Reader::Verify, tars.clone()),
        (Reader::Sonobuoy, tars),
        (Reader::HtmlReport, archives.clone()),
        (Reader::Compare, archives),
    ];
    let gate = vec![(Reader::Gate, directory)];
    let all = [
        ("shards", true, &merge),
        ("retried", false, &merge),
        ("commands", true, &merge),
        ("commands-failed", false, &merge),
        ("focused", false, &merge),
        ("merged", true, &run_readers),
        ("merged-failed", false, &run_readers),
        ("plugged", true, &with_ledger),
        ("plugged-failed", false, &with_ledger),
        ("conformance", true, &verify),
        ("conformance-failed", false, &verify),
        ("sonobuoy", true, &sonobuoy_readers),
        ("sonobuoy-failed", false, &sonobuoy_readers),
        ("nights-failed", false, &gate),
    ];
    let sample = |(name, has_passed, readers): (&str, bool, &Vec<(Reader, Vec<Form>)>)| {
        let entries = fs::read_dir(scratch.path().join(name)).unwrap().map(Result::unwrap);
        let runs = entries.filter(|entry| entry.path().join("run.json").exists());
        let runs = Vec::from_iter(runs.map(|entry| entry.file_name().into_string().unwrap()));
        let run = if runs.len() == 1 { runs[0].clone() } else { String::new() };
        Sample { name: name.to_owned(), has_passed, run, readers: readers.clone() }
    };
    all.into_iter().map(sample).collect()
}
