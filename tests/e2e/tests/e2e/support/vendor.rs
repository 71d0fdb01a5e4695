//! A vendor that certifies its builds of Kubernetes. A suite that imitates the conformance tests replaces their
//! `e2e.test`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use multibeam_e2e::{Program, ProgramOutput, Results, RunFile, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::lab::Cluster;
use super::processes::wait_for_suites_to_exit;

const TABLE: &str = include_str!("../../../../../crates/conformance/data/required-tests.tsv");

/// The tests of the release v1.MINOR.PATCH. Releases without a built-in list have one test more than v1.37.
pub(crate) fn tests_of(minor: u16, patch: u16) -> Vec<String> {
    if minor > 37 {
        return [tests_of(37, 0), vec!["[sig-new] is new [Conformance]".to_owned()]].concat();
    }
    let number = |text: &str| text.trim_start_matches("1.").parse::<u16>().unwrap();
    let includes = |range: &str| {
        let (range, until) = range.split_once('<').unwrap_or((range, "999"));
        let (from, to) = range.split_once('-').unwrap_or((range, range));
        (number(from)..=number(to)).contains(&minor) && patch < until.parse().unwrap()
    };
    let rows = TABLE.lines().skip(1).map(|row| Vec::from_iter(row.splitn(3, '\t')));
    rows.filter(|row| row[0].split(',').any(includes)).map(|row| row[2].to_owned()).collect()
}

/// The variables that make the conformance-shaped suite one of v1.38.0. That release has no built-in list, so the suite's
/// own list counts.
pub(crate) fn unknown_release(scratch: &Scratch) -> [(&'static str, String); 2] {
    let tests = scratch.write("tests.txt", &tests_of(38, 0).join("\n"));
    [("SHAPED_VERSION", "v1.38.0".to_owned()), ("SHAPED_TESTS", tests.display().to_string())]
}

/// Like [`unknown_release`], for a run file.
pub(crate) fn with_unknown_release(file: RunFile, scratch: &Scratch) -> RunFile {
    unknown_release(scratch).iter().fold(file, |file, (name, value)| file.env(name, value))
}

/// A build of the suite, and its results on the vendor's product.
#[derive(Clone, Debug, Default)]
pub(crate) struct Build {
    pub(crate) version: String,
    pub(crate) tests: Vec<String>,
    /// The text of a test that fails.
    pub(crate) fails: Option<String>,
    /// The text of a test that skips itself.
    pub(crate) skips: Option<String>,
}

impl Build {
    /// A build that has all tests of v1.MINOR.PATCH.
    pub(crate) fn new(minor: u16, patch: u16, suffix: &str) -> Self {
        let version = format!("v1.{minor}.{patch}{suffix}");
        Self { version, tests: tests_of(minor, patch), ..Self::default() }
    }
}

/// What happens in the middle of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Halfway {
    /// The run gets a signal, and is resumed after the change.
    Resume(Signal, Change),
    /// The cluster refuses the login for a while, a test fails meanwhile, and the change happens.
    Outage(Change),
}

/// What becomes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    None,
    /// It is made anew from the same build.
    NewCluster,
    /// It is upgraded to another build of the same release.
    NewBuild,
}

impl Halfway {
    pub(crate) fn change(self) -> Change {
        let (Self::Resume(_, change) | Self::Outage(change)) = self;
        change
    }
}

impl Change {
    fn apply(self, cluster: &Cluster<'_>) {
        cluster.server.objects(|objects| match self {
            Self::None => {}
            Self::NewCluster => objects.put(
                "/api/v1/namespaces/kube-system",
                json!({"metadata": {"uid": "uid-of-the-new-one"}}),
            ),
            Self::NewBuild => objects.git_version += "-rebuilt.2",
        });
    }
}

/// The vendor's working directory, with a product file.
pub(crate) struct Vendor(pub(crate) Scratch);

impl Vendor {
    pub(crate) fn new() -> Self {
        let scratch = Scratch::new();
        let product = scratch.run(["init", "--example", "product"]).expect(0).stdout;
        scratch.write("product.yaml", &product);
        Self(scratch)
    }

    /// Writes a script that starts a build, as `DIRECTORY/e2e.test`.
    pub(crate) fn install(&self, directory: &str, build: &Build) -> String {
        let tests = self.0.write(&format!("{directory}/tests"), &build.tests.join("\n"));
        let exact_pattern = |text: &Option<String>| {
            let pattern = text.as_ref().map(|text| format!(r"^\Q{text}\E$")).unwrap_or_default();
            shlex::try_quote(&pattern).unwrap().into_owned()
        };
        let script = format!(
            "#!/bin/sh\nexport SHAPED_VERSION={} SHAPED_TESTS={} SHAPED_FAIL={} SHAPED_SKIP={}\nexec {} \"$@\"\n",
            build.version,
            tests.display(),
            exact_pattern(&build.fails),
            exact_pattern(&build.skips),
            suites::shaped(suites::KUBERNETES).display()
        );
        let source = self.0.write(&format!("{directory}/script"), &script);
        fs::set_permissions(&source, fs::Permissions::from_mode(0o755)).unwrap();
        let path = source.with_file_name("e2e.test");
        multibeam_e2e::copy_program(&source, &path);
        path.to_str().unwrap().to_owned()
    }

    /// A certified run with a target for each build.
    pub(crate) fn file(&self, targets: &[(&str, &Build)]) -> RunFile {
        let file = RunFile::new(&suites::shaped(suites::KUBERNETES)).processes(1);
        let file =
            file.set(&["certified"], true).set(&["suite", "focus"], json!([r"\[Conformance\]"]));
        let runs = self.0.runs().len();
        targets.iter().enumerate().fold(file, |file, (index, (name, build))| {
            let binary = self.install(&format!("build-{runs}-{index}"), build);
            let clusters = json!([{"name": format!("c{index}")}]);
            file.target_json(
                json!({"name": name, "suite": {"binary": binary}, "clusters": clusters}),
            )
        })
    }

    /// Runs a run file to its end.
    pub(crate) fn run(&self, file: &RunFile, extra_args: &[&str]) -> (ProgramOutput, Results) {
        let before = Vec::from_iter(self.0.runs().iter().map(Results::run));
        self.0.write("run.yaml", &file.text());
        let output = self.0.run([&["run", "--plain", "-f", "run.yaml"], extra_args].concat());
        let results = self.0.runs().into_iter().find(|run| !before.contains(&run.run()));
        let results = results.unwrap_or_else(|| panic!("{}{}", output.stdout, output.stderr));
        (output, results)
    }

    /// Runs a build on a cluster to its end, with an event in the middle. Returns the output of the last command.
    pub(crate) fn run_with_event(
        &self,
        name: &str,
        build: &Build,
        cluster: &Cluster<'_>,
        event: Halfway,
    ) -> (ProgramOutput, Results) {
        cluster.server.objects(|objects| objects.git_version.clone_from(&build.version));
        let target = json!({"name": name, "suite": {"binary": self.install("held", build)}, "clusters": [cluster.entry()]});
        let hold = self.0.path().join("hold");
        let file = self.file(&[]).env("SHAPED_HOLD", hold.to_str().unwrap()).target_json(target);
        self.0.write("run.yaml", &file.text());
        let mut run = self.0.start(["run", "--plain", "--no-probe", "-f", "run.yaml"]);
        let is_held = || hold.with_extension("held").exists();
        assert!(
            wait_for("the 100th spec", || (is_held() || run.has_ended()).then(is_held)),
            "{:?}",
            run.wait()
        );
        let output = match event {
            Halfway::Resume(signal, change) => {
                run.signal(signal);
                let warnings = run.wait().stderr;
                wait_for_suites_to_exit(self.0.path());
                change.apply(cluster);
                self.0.write("hold.go", "");
                let mut output = self.0.run(["run", "--plain", "--resume"]);
                output.stderr.insert_str(0, &warnings);
                output
            }
            Halfway::Outage(change) => {
                cluster.refuse_all();
                self.0.write("hold.fail", "");
                self.0.write("hold.go", "");
                run.wait_for_output("lost:");
                change.apply(cluster);
                cluster.server.on(|_, _| None);
                run.wait()
            }
        };
        (output, self.0.results())
    }

    /// Fills the cache with `build` as the suite of its release, using `directory` as the registry.
    pub(crate) fn fetch(&self, directory: &str, build: &Build) -> ProgramOutput {
        self.install(directory, build);
        let file = RunFile::new(&suites::shaped(suites::KUBERNETES)).without_binary();
        let file = file.set(&["suite", "release"], &*build.version).target("t", &["a"]);
        self.0.write(
            "fetch.yaml",
            &file.set(&["suite", "registry"], format!("./{directory}")).text(),
        );
        self.0.run(["list", "--counts", "-f", "fetch.yaml"]).expect(0)
    }

    /// Runs `bundle` with all runs.
    pub(crate) fn bundle(&self, extra_args: &[&str]) -> ProgramOutput {
        let entries = fs::read_dir(self.0.path().join("results")).unwrap();
        let runs = entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir());
        let mut command = self.0.multibeam([&["bundle"], extra_args].concat());
        command.args(runs);
        Program::start(command).wait()
    }

    /// Runs `verify` on a machine with an empty cache.
    pub(crate) fn verify_elsewhere(&self, args: &[&str]) -> ProgramOutput {
        let mut command = self.0.multibeam([&["verify"], args].concat());
        command.env("XDG_CACHE_HOME", self.0.path().join("other-cache"));
        Program::start(command).wait()
    }

    pub(crate) fn status(&self, run: &Results) -> Value {
        serde_json::from_str(&self.0.run(["status", "--json", &run.run()]).stdout).unwrap()
    }

    pub(crate) fn readme(&self, minor: u16) -> String {
        fs::read_to_string(self.0.path().join(format!("bundle/v1.{minor}/turbo/README.md")))
            .unwrap()
    }
}
