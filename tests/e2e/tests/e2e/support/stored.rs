//! Data that users of earlier releases have on disk. `tests/compatibility/stored` has one directory for each release.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::{Program, ProgramOutput, Results, Scratch, copy_program, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::system::strings;

/// The directory in which the stored runs expect their suite.
pub(crate) const SUITE_DIR: &str = "/tmp/multibeam-stored";

/// A copy of the data of one release, because programs write to it.
pub(crate) struct StoredReleaseData {
    pub(crate) scratch: Scratch,
    directory: PathBuf,
    expected: Value,
}

/// Copies of the data of all releases.
pub(crate) fn every_release() -> Vec<StoredReleaseData> {
    releases_since("0.1.0")
}

/// Copies of the data of a release, and of all later ones that have a `data.tar.zst`.
pub(crate) fn releases_since(first: &str) -> Vec<StoredReleaseData> {
    let directories = fs::read_dir(stored_data_dir()).unwrap().map(|entry| entry.unwrap().path());
    let mut directories =
        Vec::from_iter(directories.filter(|path| path.join("data.tar.zst").exists()));
    directories.sort();
    let first = directories.iter().position(|path| path.ends_with(first)).expect(first);
    directories.into_iter().skip(first).map(StoredReleaseData::copy).collect()
}

fn stored_data_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../compatibility/stored").canonicalize().unwrap()
}

/// Copies a suite to where the stored runs expect it.
fn install_suite(name: &str) {
    let (from, to) = (stored_data_dir().join(name), Path::new(SUITE_DIR).join(name));
    fs::create_dir_all(SUITE_DIR).unwrap();
    if fs::read(&to).ok() != Some(fs::read(&from).unwrap()) {
        // Other tests may be about to start it, so it is replaced atomically.
        let new = to.with_extension(fastrand::u64(..).to_string());
        copy_program(&from, &new);
        fs::rename(&new, &to).unwrap();
    }
}

impl StoredReleaseData {
    fn copy(directory: PathBuf) -> Self {
        install_suite("suite");
        install_suite("suite-with-secrets");
        let expected = fs::read(directory.join("expected.json"));
        let expected = expected.map_or(Value::Null, |text| serde_json::from_slice(&text).unwrap());
        let stored = Self { scratch: Scratch::new(), directory, expected };
        stored.unpack("data.tar.zst");
        stored
    }

    /// A copy of one further archive of a release, without its other data.
    pub(crate) fn from_archive(release: &str, name: &str) -> Self {
        let stored = Self {
            scratch: Scratch::new(),
            directory: stored_data_dir().join(release),
            expected: Value::Null,
        };
        stored.unpack(name);
        stored
    }

    /// Unpacks an archive of the release into the copy.
    pub(crate) fn unpack(&self, name: &str) {
        let archive = zstd::Decoder::new(File::open(self.file(name)).unwrap()).unwrap();
        tar::Archive::new(archive).unpack(self.scratch.path()).unwrap();
    }

    /// The only run in a directory of the copy.
    pub(crate) fn only_run(&self, location: &str) -> Results {
        let entries = fs::read_dir(self.scratch.path().join(location)).unwrap();
        let runs = entries
            .map(|entry| entry.unwrap().path())
            .filter(|path| path.join("run.json").exists());
        let [run] = Vec::from_iter(runs).try_into().unwrap();
        Results::at(run)
    }

    /// A file next to the archive.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = self.scratch.multibeam(args);
        if args.first() == Some(&"grid") {
            // The stored runs get older every day.
            command.args(["--stale-after", "4000000000"]);
        }
        command.env("FROZEN_SUITE", suites::built("frozen", "frozen.test"));
        command
    }

    /// Runs `multibeam` until it exits.
    pub(crate) fn run(&self, args: &[&str]) -> ProgramOutput {
        Program::start(self.command(args)).wait()
    }

    /// Runs `multibeam`, and returns the JSON that it prints.
    pub(crate) fn json(&self, args: &[&str]) -> Value {
        let output = self.run(args).expect(0);
        serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
    }

    /// Compares all runs of one location with their results from when they were stored. `extra_args` selects the
    /// location.
    pub(crate) fn assert_runs(&self, location: &str, extra_args: &[&str]) {
        let runs = self.json(&[&["runs", "--json"], extra_args].concat());
        let mut runs: Vec<_> = runs.as_array().unwrap().iter().collect();
        // A run that has not ended comes first: it changes when the leases of its workers expire.
        runs.sort_by_key(|run| !run["verdict"].is_null());
        let runs = runs.into_iter().map(|run| run["run"].as_str().unwrap());
        let actual = runs.map(|run| (run.to_owned(), self.outcome(run, extra_args)));
        let actual = Value::Object(actual.collect());
        if std::env::var_os("UPDATE").is_some() && self.expected[location].is_null() {
            self.record_expected(location, &actual);
            return;
        }
        assert_eq!(actual, self.expected[location], "{location} of {}", self.directory.display());
    }

    /// The outcome of a run: its name, verdict, counts, and the full text of every spec by state.
    fn outcome(&self, run: &str, extra_args: &[&str]) -> Value {
        let to = self.scratch.path().join("outcomes").join(run);
        let _ = self
            .run(&[&["results", run, "--to", to.to_str().unwrap()], extra_args].concat())
            .expect(0);
        let results = Results::at(to);
        let (summary, target) = (results.summary(), results.target("v1.34"));
        let mut specs = json!({});
        for spec in results.report("v1.34").specs() {
            let of_state = &mut specs[&spec.state];
            match of_state {
                Value::Array(texts) => texts.push(spec.text().into()),
                _ => *of_state = json!([spec.text()]),
            }
        }
        json!({
            "name": summary["name"],
            "verdict": summary["verdict"],
            "selected": target["specs"]["selected"],
            "states": target["specs"]["states"],
            "lostAttempts": target["lostAttempts"].as_array().unwrap().len(),
            "specs": specs,
        })
    }

    /// Records the expected results of a new location.
    fn record_expected(&self, location: &str, actual: &Value) {
        let path = self.file("expected.json");
        let expected =
            fs::read(&path).map_or(json!({}), |text| serde_json::from_slice(&text).unwrap());
        let mut expected: Value = expected;
        expected[location] = actual.clone();
        fs::write(path, serde_json::to_string_pretty(&expected).unwrap() + "\n").unwrap();
    }

    /// Starts a service without TLS, and returns its URL. It listens on any free port unless `args` contains
    /// an address.
    pub(crate) fn serve(&self, name: &str, args: &[&str]) -> (Program, String) {
        let file = self.scratch.path().join(format!("{name}.address"));
        let mut all = strings(args);
        all.extend(strings(&["--plaintext", "--address-file", file.to_str().unwrap()]));
        if !args.contains(&"--listen") {
            all.extend(strings(&["--listen", "127.0.0.1:0"]));
        }
        let all: Vec<&str> = all.iter().map(String::as_str).collect();
        let program = Program::start(self.command(&all));
        let address = wait_for(name, || fs::read_to_string(&file).ok());
        fs::remove_file(file).unwrap();
        (program, format!("http://{}", address.trim()))
    }
}

/// Stops a service, which has to shut down cleanly.
pub(crate) fn stop(service: Program) {
    service.signal(Signal::SIGTERM);
    let _ = service.wait().expect(0);
}
