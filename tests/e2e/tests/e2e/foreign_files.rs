//! Commands replace and delete only what Multibeam has written, and only while that is unchanged.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use multibeam_e2e::{Program, Scratch, copy_program, suites};

use crate::support::generated::{GeneratedSuite, check_after, it, marked};
use crate::support::vendor::{Build, Vendor};

/// All files below a directory.
fn files(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// Writes a file of the user.
fn plant(planted: &mut BTreeMap<PathBuf, String>, path: PathBuf) {
    let text = format!("the user's own {}\n", path.display());
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, &text).unwrap();
    planted.insert(path, text);
}

#[track_caller]
fn assert_unchanged(planted: &BTreeMap<PathBuf, String>, after: &str) {
    for (path, text) in planted {
        assert_eq!(fs::read_to_string(path).ok().as_ref(), Some(text), "{path:?} after {after}");
    }
}

#[test]
fn slow_foreign_files_in_every_output_directory_stay_unchanged() {
    let vendor = Vendor::new();
    let (scratch, root) = (&vendor.0, vendor.0.path());
    let file = vendor.file(&[("metal", &Build::new(37, 1, ""))]);
    let run = vendor.run(&file, &[]).1.run();
    let kubeconfig = "current-context: c\ncontexts: [{name: c, context: {cluster: east, user: me}}]\n\
        clusters: [{name: east, cluster: {server: 'https://east.invalid'}}]\nusers: [{name: me, user: {}}]";
    scratch.write("east.yaml", kubeconfig);
    let _ =
        scratch.run(["run", "-f", "run.yaml", "--shard", "1/1", "--results", "shards"]).expect(0);

    // Each command writes to OUT. True if the names that it writes there are its own choice, and not those of a run.
    for (number, (line, chooses_names)) in [
        ("run -f run.yaml --results OUT".to_owned(), false),
        ("run -f run.yaml --results others --report-dir OUT".to_owned(), false),
        ("merge shards --results OUT".to_owned(), false),
        (format!("results {run} --to OUT"), true),
        (format!("export {run} --format sonobuoy --to OUT"), true),
        (format!("export {run} --format testgrid --to OUT"), true),
        (format!("bundle results/{run} --latest v1.37 --archive --to OUT"), true),
        ("deploy --kubeconfig east.yaml --image example.invalid/mb:1 --to OUT".to_owned(), true),
        ("pki ca --dir OUT".to_owned(), true),
    ]
    .into_iter()
    .enumerate()
    {
        let write_to = |out: &str| scratch.run(line.replace("OUT", out).split(' '));
        let (out, mut planted) = (format!("out-{number}"), BTreeMap::new());
        let foreign =
            ["notes.txt", "README.md", "old.tar.gz", "junit_mine.xml", ".hidden", "mine/e2e.log"];
        foreign.iter().for_each(|name| plant(&mut planted, root.join(&out).join(name)));
        for is_first in [true, false] {
            let output = write_to(&out);
            // A copy of a run needs a directory of its own, and a CA is made only once.
            let may_refuse = line.starts_with("results") || !is_first && line.starts_with("pki");
            assert!(output.code() == 0 || may_refuse && output.code() == 3, "{output:?}");
            assert_unchanged(&planted, &line);
        }
        if !chooses_names {
            continue;
        }

        // The user has a file of each name that the command writes.
        let sample = format!("sample-{number}");
        let _ = write_to(&sample).expect(0);
        let mut written = files(&root.join(&sample));
        // `deploy` renews the certificates of its services if they are damaged.
        written.retain(|path| !path.parent().unwrap().ends_with("pki") || path.ends_with("ca.key"));
        for (index, path) in written.iter().enumerate() {
            let (out, mut planted) = (format!("clash-{number}-{index}"), BTreeMap::new());
            plant(
                &mut planted,
                root.join(&out).join(path.strip_prefix(root.join(&sample)).unwrap()),
            );
            let _ = write_to(&out);
            assert_unchanged(&planted, &line);
        }
    }

    let mut planted = BTreeMap::new();
    plant(&mut planted, root.join("mine/history.csv"));
    let _ = scratch.run(["run", "-f", "run.yaml", "--results", "mine"]).expect(0);
    assert_unchanged(&planted, "a run");
}

#[test]
fn an_export_does_not_replace_that_of_another_run() {
    let suite = GeneratedSuite::new(&[it("works", &["pass"])]);
    suite.run_file(|file| file.target("t", &["a"]));
    for results in ["first", "second"] {
        suite.output(&format!("run -f run.yaml --results {results}"), 0);
    }
    let export = |results: &str, status| {
        suite.output(&format!("export --format sonobuoy --results {results} --to out"), status)
    };
    let archive = || fs::read(suite.scratch.path().join("out/t.tar.gz")).unwrap();
    export("first", 0);
    export("first", 0);
    let first = archive();
    assert!(export("second", 3).contains("out/t.tar.gz has the results of run "));
    assert!(archive() == first);
}

#[test]
fn a_copy_of_a_run_replaces_that_of_another_only_if_nothing_is_lost() {
    let suite = GeneratedSuite::new(&[it("works", &["pass"])]);
    let root = suite.scratch.path();
    let [first, second] = ["old", "new"].map(|target| {
        suite.run_file(|file| file.target(target, &["a"]).target("both", &["a"]));
        suite.output("run -f run.yaml", 0);
        suite.scratch.runs().iter().find(|run| run.path().join(target).is_dir()).unwrap().run()
    });
    let copy =
        |run: &str, to: &str, status| suite.output(&format!("results {run} -o {to}"), status);
    let contents = |to: &str| {
        let visible =
            files(&root.join(to)).into_iter().filter(|path| !path.ends_with("owner.lock"));
        BTreeMap::from_iter(visible.map(|path| (path.clone(), fs::read(path).unwrap())))
    };
    let refused = |to: &str, reason: &str| {
        let (before, output) = (contents(to), copy(&second, to, 3));
        assert!(output.contains(reason), "{output}");
        assert!(contents(to) == before, "{to}");
    };

    let mut planted = BTreeMap::new();
    copy(&first, "out", 0);
    plant(&mut planted, root.join("out/notes.txt"));
    plant(&mut planted, root.join("out/both/notes.txt"));
    copy(&second, "out", 0);
    assert!(suite.read("out/run.json").contains(&second) && !root.join("out/old").exists());
    assert_eq!(
        suite.read("out/both/e2e.log"),
        suite.read(&format!("results/{second}/both/e2e.log"))
    );
    assert_unchanged(&planted, "a second copy");

    for (to, name, reason) in [
        ("edited", "both/e2e.log", "was changed after"),
        ("needed", "new/e2e.log", "is in the way"),
        ("added", "old/files/mine.txt", "would be lost"),
    ] {
        copy(&first, to, 0);
        plant(&mut planted, root.join(to).join(name));
        refused(to, &format!("{name} {reason}"));
    }
    // This gives the added file a checksum.
    copy(&first, "added", 0);
    refused("added", "mine.txt would be lost");

    copy(&first, "linked", 0);
    fs::rename(root.join("linked/old"), root.join("archive")).unwrap();
    std::os::unix::fs::symlink("../archive", root.join("linked/old")).unwrap();
    refused("linked", "linked/old is in the way");

    // A copy that is interrupted has no summary, which is written last.
    fs::create_dir_all(root.join("cut/both/e2e.part")).unwrap();
    copy(&first, "cut", 4);
    fs::remove_dir(root.join("cut/both/e2e.part")).unwrap();
    fs::remove_file(root.join("cut/run.json")).unwrap();
    refused("cut", "is in the way");
    copy(&first, "cut", 0);
    assert!(!root.join("cut/.multibeam-copying").exists());

    let of_first = format!("has the results of run {first}");
    copy(&first, &format!("elsewhere/{first}"), 0);
    refused(&format!("elsewhere/{first}"), &of_first);
    refused(&format!("results/{first}"), &of_first);
    copy(&first, "last", 0);
    fs::remove_dir_all(root.join(format!("results/{first}/.multibeam"))).unwrap();
    refused("last", &of_first);
}

#[test]
fn discovery_leaves_the_report_of_a_suite_alone() {
    let suite =
        GeneratedSuite::new(&[it("works", &["pass"]), marked("Writes", check_after("", "pass"))]);
    suite.scratch.write("own.txt", "of the last run");
    let script = suite.scratch.write("script", "#!/bin/sh\n./s.test \"$@\"\nexit $?\n");
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    copy_program(&script, &suite.scratch.path().join("wrapper"));
    for program in ["s.test", "wrapper"] {
        suite.output(&format!("list --suite ./{program}"), 0);
        assert_eq!(suite.read("own.txt"), "of the last run");
    }
}

#[test]
fn slow_a_ginkgo_whose_reporting_nodes_would_run_in_discovery_is_refused() {
    let scratch = Scratch::new();
    let report = scratch.write("report.txt", "succeeded: false");
    for command in ["list", "plan", "run"] {
        let mut command = scratch.multibeam([command, "--suite"]);
        command.arg(suites::built("old", "old.test")).env("OLD_REPORT", &report);
        let stderr = Program::start(command).wait().expect(3).stderr;
        assert!(stderr.contains("expected a suite built with Ginkgo 2.15 or newer"), "{stderr}");
        assert_eq!(fs::read_to_string(&report).unwrap(), "succeeded: false");
    }
}
