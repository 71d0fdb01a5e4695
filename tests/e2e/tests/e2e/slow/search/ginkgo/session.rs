//! Runs the commands of one case as shell lines, so that a failure can print exactly what ran.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use multibeam_e2e::{Program, Results, Scratch, program_path, suites};

use super::artifacts::{CommandArtifacts, Report};
use super::options::{LaunchMode, Options};
use super::suite::Suite;

/// A command takes about a second. One that takes this long hangs.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(90);

/// How many lines of each command's output a failure shows.
const SHOWN_LINES: usize = 25;

const REPORT_FLAGS: &str = "--no-color --json-report=report.json --junit-report=junit.xml";

/// A wrapper that answers the flags by which Multibeam recognizes Kubernetes' suite.
const LIKE_KUBERNETES: &str = r#"#!/bin/sh
case " $* " in
  *"-version "*) echo v1.36.0 ;;
  *"-list-conformance-tests "*) printf '%s\n' '- testname: padding' '  codename: padding 0' ;;
  *) exec "$SUITE" "$@" ;;
esac"#;

pub(super) struct Session {
    scratch: Scratch,
    /// The variables that the lines use, with their values.
    variables: [(&'static str, PathBuf); 3],
    script: Vec<String>,
    /// What the commands of this step have printed.
    output: Vec<String>,
    step: u32,
    /// The file that describes the suite.
    description: String,
}

impl Session {
    pub(super) fn new(version: &str, is_like_kubernetes: bool) -> Self {
        let variables = [
            ("MULTIBEAM", program_path()),
            ("GINKGO", suites::built(version, "ginkgo")),
            ("SUITE", suites::built(version, "generated.test")),
        ];
        let mut session = Self {
            scratch: Scratch::new(),
            variables,
            script: Vec::new(),
            output: Vec::new(),
            step: 0,
            description: "suite.json".to_owned(),
        };
        if is_like_kubernetes {
            session.write("generated.test", LIKE_KUBERNETES);
            session.shell("chmod +x generated.test".to_owned());
        } else {
            session.shell("ln -s \"$SUITE\" generated.test".to_owned());
        }
        session
    }

    /// Starts a step. The suite changes because a variable names another file, or because its file changes.
    pub(super) fn start_step(&mut self, suite: &Suite, is_new_file: bool) {
        self.step += 1;
        self.output.clear();
        self.script.push(format!("\n# Step {}", self.step));
        if is_new_file {
            self.description = format!("suite-{}.json", self.step);
        }
        self.write(&self.description.clone(), &suite.text());
    }

    /// Runs the baseline variant of this step's suite with the real `ginkgo`.
    pub(super) fn run_baseline(&mut self, suite: &Suite, options: &Options) -> CommandArtifacts {
        self.write("calm.json", &suite.text());
        let program = self.start_ginkgo("calm", "calm.json", options);
        self.finish_ginkgo("calm", program)
    }

    /// Runs the real `ginkgo` and Multibeam at the same time.
    pub(super) fn run_both(
        &mut self,
        theirs: &Options,
        ours: &Options,
    ) -> (CommandArtifacts, CommandArtifacts) {
        let ginkgo = self.start_ginkgo("theirs", &self.description.clone(), theirs);
        let ours = self.run_multibeam(ours);
        (self.finish_ginkgo("theirs", ginkgo), ours)
    }

    fn start_ginkgo(&mut self, name: &str, description: &str, options: &Options) -> Program {
        let directory = format!("{name}-{}", self.step);
        self.start(format!(
            "GENERATED_SUITE=$PWD/{description} GENERATED_STATE=$PWD/{directory} \
             \"$GINKGO\" {} {REPORT_FLAGS} --output-dir={directory} generated.test",
            options.for_ginkgo()
        ))
    }

    fn finish_ginkgo(&mut self, name: &str, program: Program) -> CommandArtifacts {
        let statuses = vec![self.wait(name, program)];
        let directory = self.path_of(&format!("{name}-{}", self.step));
        let reports = Vec::from_iter(read_reports(&directory));
        CommandArtifacts { statuses, reports, ..CommandArtifacts::from_state(&directory) }
    }

    fn run_multibeam(&mut self, options: &Options) -> CommandArtifacts {
        let earlier = self.runs();
        if options.mode == LaunchMode::RunOnTwoClusters {
            self.write("run.yaml", &options.run_file());
        }
        let statuses = (1..=options.shards.unwrap_or(1)).map(|shard| {
            let program = self.start(self.multibeam_line(options, shard));
            self.wait("multibeam", program)
        });
        let statuses = Vec::from_iter(statuses);
        let merged = options.shards.map(|_| {
            let line = format!("\"$MULTIBEAM\" merge jobs-{} --results results", self.step);
            let program = self.start(line);
            self.wait("merge", program)
        });
        // The directory has the same name in each step, so that no variable changes unless the case wants it.
        let directory = format!("ours-{}", self.step);
        self.shell(format!("mkdir -p ours && mv ours {directory}"));
        let directory = self.path_of(&directory);
        let mut artifacts =
            CommandArtifacts { statuses, merged, ..CommandArtifacts::from_state(&directory) };
        if options.shards.is_none() {
            artifacts.reports.extend(read_reports(&directory));
        }
        // There is no run if no spec is selected, and there are two with `--repeat`.
        if let [run] = Vec::from_iter(self.runs().difference(&earlier))[..] {
            let summary = Results::at(run.clone()).summary();
            artifacts.verdict = summary["verdict"].as_str().map(str::to_owned);
            for target in summary["targets"].as_array().unwrap() {
                let files = run.join(target["dir"].as_str().unwrap());
                let report = Report::read(&files.join("report.json"), &files.join("junit_01.xml"));
                artifacts.reports.extend(report);
            }
        }
        artifacts
    }

    fn multibeam_line(&self, options: &Options, shard: u32) -> String {
        let mut line =
            format!("GENERATED_SUITE=$PWD/{} GENERATED_STATE=$PWD/ours", self.description);
        let mut results = "results".to_owned();
        if let Some(shards) = options.shards {
            line += &format!(" MULTIBEAM_SHARD={shard}/{shards}");
            results = format!("jobs-{}/{shard}", self.step);
            if options.has_second_cache && shard == shards {
                line += " XDG_CACHE_HOME=$PWD/second-cache";
            }
        }
        let run = format!("\"$MULTIBEAM\" run --plain --results {results}");
        let flags = options.for_ginkgo();
        let ginkgo = format!(
            "\"$MULTIBEAM\" ginkgo {flags} {REPORT_FLAGS} --output-dir=ours generated.test"
        );
        match options.mode {
            LaunchMode::Ginkgo if options.shards.is_none() => format!("{line} {ginkgo}"),
            LaunchMode::Ginkgo | LaunchMode::GinkgoWithResults => {
                format!("{line} MULTIBEAM_RESULTS={results} {ginkgo}")
            }
            LaunchMode::Run => {
                format!("{line} {run} --suite ./generated.test {}", options.for_run())
            }
            LaunchMode::RunOnTwoClusters => format!("{line} {run} --file run.yaml"),
        }
    }

    fn runs(&self) -> BTreeSet<PathBuf> {
        self.scratch.runs().iter().map(|run| run.path().to_owned()).collect()
    }

    fn path_of(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }

    fn write(&mut self, name: &str, text: &str) {
        self.shell(format!("cat > {name} <<'END'\n{text}\nEND"));
    }

    fn shell(&mut self, line: String) {
        let _ = self.spawn(&line).wait().expect(0);
        self.script.push(line);
    }

    /// The command replaces the shell, so that it can be killed if it hangs.
    fn start(&mut self, line: String) -> Program {
        let program = self.spawn(&format!("exec env {}", line.replace("$PWD", "\"$PWD\"")));
        self.script.push(line);
        program
    }

    fn spawn(&self, line: &str) -> Program {
        let mut command = self.scratch.multibeam_at(Path::new("sh"), ["-c", line]);
        for name in ["KUBECONFIG", "MULTIBEAM_SHARD", "MULTIBEAM_DURATIONS"] {
            command.env_remove(name);
        }
        command.envs(self.variables.clone());
        Program::start(command)
    }

    fn wait(&mut self, name: &str, mut program: Program) -> i32 {
        let started = Instant::now();
        while !program.has_ended() {
            assert!(started.elapsed() < COMMAND_TIMEOUT, "{name} hangs");
            std::thread::sleep(Duration::from_millis(5));
        }
        let output = program.wait();
        let lines = Vec::from_iter(output.stdout.lines().chain(output.stderr.lines()));
        let tail = lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n  ");
        self.output.push(format!("--- {name} has exited with {}:\n  {tail}", output.code()));
        output.code()
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let variables = self.variables.iter();
        let variables =
            variables.map(|(name, path)| format!("export {name}='{}'\n", path.display()));
        let script = format!(
            "{}cd \"$(mktemp -d)\" && export XDG_CACHE_HOME=$PWD/cache\n{}\n",
            String::from_iter(variables),
            self.script.join("\n")
        );
        let _ = fs::write(self.path_of("repeat.sh"), &script);
        eprintln!("{}\n--- repeat.sh, which repeats this case:\n{script}", self.output.join("\n"));
    }
}

fn read_reports(directory: &Path) -> Option<Report> {
    Report::read(&directory.join("report.json"), &directory.join("junit.xml"))
}
