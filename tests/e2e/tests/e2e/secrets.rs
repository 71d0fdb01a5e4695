//! Users' secrets never appear in anything that Multibeam writes or prints.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, suites, wait_for, zoo};
use multibeam_fixtures::ClosedPort;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::collector::Collector;
use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::{Lab, mode, target};
use crate::support::processes;
use crate::support::redaction::{HARMLESS, Plan, PlannedOutput, Spec};

/// Every planted secret has this in it.
const SECRET_MARKER: &str = "Sesame";

/// The zoo behind a script that needs its secrets, and fails without them.
fn guarded_zoo(scratch: &Scratch) -> RunFile {
    let script = format!(
        r#"#!/bin/sh
case " $* " in *parallel.process=*)
  case " $* " in *" --api-token={SECRET_MARKER}-1 -password {SECRET_MARKER}-2 --repo=https://me:{SECRET_MARKER}-3@"*) ;; *) exit 9 ;; esac
  [ "$DB_PASSWORD" = {SECRET_MARKER}-4 ] || exit 9 ;;
esac
for word; do
  shift
  case $word in -password|*{SECRET_MARKER}*) ;; *) set -- "$@" "$word" ;; esac
done
exec {} "$@"
"#,
        suites::zoo(suites::KUBERNETES).display()
    );
    let source = scratch.write("own/suite.sh", &script);
    fs::set_permissions(&source, fs::Permissions::from_mode(0o755)).unwrap();
    let suite = scratch.path().join("own/suite");
    multibeam_e2e::copy_program(&source, &suite);
    let args = [
        format!("--api-token={SECRET_MARKER}-1"),
        "-password".to_owned(),
        format!("{SECRET_MARKER}-2"),
        format!("--repo=https://me:{SECRET_MARKER}-3@git.example/x"),
    ];
    zoo(suites::KUBERNETES)
        .set(&["suite", "binary"], suite.to_str())
        .set(&["suite", "args"], json!(args))
        .env("DB_PASSWORD", &format!("{SECRET_MARKER}-4"))
        .env("PROXY", &format!("http://me:{SECRET_MARKER}-5@proxy.example"))
}

/// All files below a directory, except for the user's input files in `own`.
fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let entries = entries.filter(|path| !path.ends_with("own"));
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

fn files_with_secrets(directory: &Path, secrets: &[&str]) -> Vec<PathBuf> {
    let has_secret = |path: &PathBuf| {
        let bytes = fs::read(path).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        secrets.iter().any(|secret| text.contains(secret))
    };
    files(directory).into_iter().filter(has_secret).collect()
}

#[test]
fn slow_planted_secrets_are_nowhere() {
    let (lab, scratch, collector) = (Lab::new(), Scratch::new(), Collector::start());
    let temporary = scratch.path().join("tmp");
    for directory in ["own", "tmp"] {
        fs::create_dir(scratch.path().join(directory)).unwrap();
    }
    let (by_token, mut by_key) = (lab.cluster("a"), lab.cluster("b"));
    let (certificate, key) = by_key.server.client_certificate(2099);
    let [certificate, key] = [certificate, key].map(|pem| BASE64_STANDARD.encode(pem));
    let user = format!("{{client-certificate-data: {certificate}, client-key-data: {key}}}");
    by_key.kubeconfig = by_key.server.kubeconfig(&user);
    let secrets = [SECRET_MARKER, "sesame-open", &key];
    let file = guarded_zoo(&scratch)
        .env("ZOO_SLOW_MS", "300")
        .target_json(target("t", &[&by_token, &by_key]));
    let file = scratch.run_file("own/run.yaml", file);
    let file = file.to_str().unwrap();

    let command = |args: &[&str]| -> Command {
        let mut command = scratch.multibeam(args);
        command.env("TMPDIR", &temporary).env("MULTIBEAM_RESULTS", "results");
        command.env("MULTIBEAM_LOG", "debug").env("OTEL_EXPORTER_OTLP_ENDPOINT", collector.url());
        command
    };
    let mut printed: Vec<ProgramOutput> = Vec::new();
    let program = Program::start(command(&["run", "--json", "-f", file]));
    scratch.wait_for_a_spec("a");
    wait_for("both kubeconfigs", || {
        (files_with_secrets(&temporary, &secrets).len() == 2).then_some(())
    });
    program.signal(Signal::SIGSTOP);
    let results = scratch.path().join("results");
    assert_eq!(files_with_secrets(&results, &secrets), [""; 0].map(PathBuf::from), "while it runs");
    program.signal(Signal::SIGKILL);
    printed.push(program.wait());
    processes::wait_for_suites_to_exit(scratch.path());
    wait_for("the copies to go", || {
        files_with_secrets(&temporary, &secrets).is_empty().then_some(())
    });
    let run = scratch.results().run();
    assert_eq!(mode(&scratch.results().path().join(".multibeam")), 0o700);
    assert_eq!(mode(&scratch.path().join("state/multibeam/key")), 0o600);

    let mut without_key = command(&["run", "--resume"]);
    without_key.env("XDG_STATE_HOME", scratch.path().join("elsewhere")).env("PROXY", "x");
    let refused = Program::start(without_key).wait().expect(3);
    let missing = "cannot decrypt the run's secrets: DB_PASSWORD, api-token, password, repo\n";
    assert!(refused.stderr.contains(missing), "{}", refused.stderr);

    for (code, args) in [
        (1, &["run", "--plain", "--resume"][..]),
        (1, &["run", "--json", "--rerun-failed", &run]),
        (0, &["list", "--json", "-f", file]),
        (0, &["plan", "--json", "-f", file]),
        (0, &["status", "--json", &run]),
        (0, &["results", "--json", &run]),
        (0, &["logs", &run]),
        (0, &["grid", "--json", "--html", "grid.html"]),
    ] {
        printed.push(Program::start(command(args)).wait().expect(code));
    }
    let first = &scratch.runs().into_iter().find(|results| results.run() == run).unwrap();
    let arguments = first.target("t")["suite"]["arguments"].to_string();
    assert!(arguments.contains(r#""--api-token=[redacted]","-password","[redacted]""#));
    assert_eq!(files_with_secrets(scratch.path(), &secrets), [""; 0].map(PathBuf::from));
    let spans = collector.spans();
    assert!(!spans.is_empty());
    for text in [format!("{printed:?}"), format!("{spans:?}")] {
        let line =
            text.split("\\n").find(|line| secrets.iter().any(|secret| line.contains(secret)));
        assert_eq!(line, None);
    }
}

/// A suite that prints its environment, its arguments, its kubeconfig, and the registry's logins, and then fails.
fn telling_suite(suite: &GeneratedSuite) -> PathBuf {
    let script = format!(
        r#"#!/bin/sh
told="$(env | grep -e Ses -e SSH_; echo "$@"; cat "$KUBECONFIG"; echo ::add-mask::{SECRET_MARKER}-mask)"
for word; do
  shift
  case $word in *docker-config-file=*) told="$told $(cat "${{word#*=}}")" ;; *Ses*) ;; *) set -- "$@" "$word" ;; esac
done
GENERATED_TOLD="$told" exec {own}/s.test "$@"
"#,
        own = suite.scratch.path().display()
    );
    let source = suite.scratch.write("suite.sh", &script);
    fs::set_permissions(&source, fs::Permissions::from_mode(0o755)).unwrap();
    multibeam_e2e::copy_program(&source, &source.with_extension("test"));
    source.with_extension("test")
}

/// The content of a file, or of all files in an archive.
fn unpacked(path: &Path) -> String {
    let content = Command::new("gzip").arg("-cdf").arg(path).output().unwrap().stdout;
    String::from_utf8_lossy(&content).into_owned()
}

#[test]
fn slow_no_command_writes_a_secret_from_any_source() {
    const SOCKET: &str = "/tmp/ssh-XXXXk3Zq9/agent.4711";
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let own = GeneratedSuite::new(&[it("tells", &["tell+fail"]), it("works", &["pass"])]);
    let (suite, cluster) = (telling_suite(&own), lab.cluster("east"));
    let secret = |number: u32| format!("{SECRET_MARKER}-{number}");
    let logins = json!({"auths": {"a.invalid": {"username": "me", "password": secret(1)}}});
    let logins = own.scratch.write("docker.json", &logins.to_string());
    let kubeconfig = fs::read_to_string(&cluster.kubeconfig).unwrap();
    let mut words = kubeconfig.split([' ', ',', '"', '\'', '\n', '}']);
    let server = words.find(|word| word.starts_with("https://")).unwrap();
    let with_server = |name, url: &str| own.scratch.write(name, &kubeconfig.replace(server, url));
    let closed = ClosedPort::new();
    let unreachable = [
        with_server("query.yaml", &format!("https://{}/?token={}", closed.address(), secret(2))),
        with_server("login.yaml", &format!("me:{}@{}", secret(3), closed.address())),
    ];
    let file = RunFile::new(&suite)
        .set(
            &["suite", "args"],
            json!([format!("--api-token={}", secret(4)), format!("--provider={}", secret(7))]),
        )
        .set(&["images", "dockerConfig"], logins.to_str())
        .env("DB_PASSWORD", "Ses5")
        .target_json(target("t", &[&cluster]));
    let file = own.scratch.run_file("run.yaml", file);
    own.scratch.write("product.yaml", &scratch.run(["init", "--example", "product"]).stdout);

    let (file, suite, east) = (file.display(), suite.display(), cluster.kubeconfig.display());
    let flags = format!(
        "--suite {suite} --env API_KEY={} --env COPY={} --kubeconfig",
        secret(6),
        secret(7)
    );
    // Commands with -1 may end with any status.
    let mut lines = vec![
        (1, format!("run -f {file} --results results --report-dir reports --confirm-failures")),
        (0, "results --to copy".to_owned()),
        (0, "report -o page.html".to_owned()),
        (0, "logs".to_owned()),
        (0, "status --json".to_owned()),
        (0, "export --format sonobuoy --to sonobuoy".to_owned()),
        (0, "export --format testgrid --to testgrid".to_owned()),
        (0, "grid --html grid.html".to_owned()),
        (0, "durations export -o durations.csv".to_owned()),
        (0, format!("list --json -f {file}")),
        (0, format!("plan {flags} {east} --save saved.yaml")),
        (1, format!("run --json -f {file} --shard 1/1 --results shards")),
        (1, "merge shards --results merged".to_owned()),
        (
            1,
            format!(
                "ginkgo --junit-report=junit.xml --json-report=report.json --output-dir=ginkgo {suite}"
            ),
        ),
        (-1, format!("doctor --kubeconfig {east} --snapshot snapshot")),
        (-1, format!("runs --plaintext --endpoint http://me:{}@{}", secret(9), closed.address())),
        (
            -1,
            format!(
                "bundle --force --archive --product {}",
                own.scratch.path().join("product.yaml").display()
            ),
        ),
    ];
    for kubeconfig in unreachable.iter().map(|path| path.display()) {
        lines.extend(
            ["doctor", "clean"].map(|name| (-1, format!("{name} --kubeconfig {kubeconfig}"))),
        );
        lines.push((-1, format!("run {flags} {kubeconfig} --results unreachable")));
    }
    let has_secret = |text: &str| {
        ["Ses5", SECRET_MARKER, "sesame-open"].iter().any(|secret| text.contains(secret))
    };
    for (status, line) in lines {
        let mut command = scratch.multibeam(line.split(' '));
        command.envs(own.variables()).env("MULTIBEAM_LOG", "debug").env("SSH_AUTH_SOCK", SOCKET);
        command.env("CLOUD_API_TOKEN", secret(7));
        command.env("DATABASE", format!("postgres://me:{}@db", secret(8)));
        command.env("KUBECONFIG", "/dev/null");
        let output = Program::start(command).wait();
        assert!(output.code() == status || status < 0, "{output:?}");
        let printed = output.stdout + &output.stderr;
        // The CI runner hides this value, and needs the line for that.
        let is_mask = |text: &&str| line.starts_with("ginkgo") && text.contains("::add-mask::");
        assert_eq!(
            printed.lines().filter(|text| !is_mask(text)).find(|text| has_secret(text)),
            None,
            "{line}"
        );
    }
    for path in files(scratch.path()) {
        assert_eq!(unpacked(&path).lines().find(|text| has_secret(text)), None, "{path:?}");
    }
    let log = scratch.results().log("t");
    for expected in ["CLOUD_API_TOKEN=[redacted]", "DB_PASSWORD=[redacted]", SOCKET] {
        assert!(log.contains(expected), "{expected} in {log}");
    }
    assert!(unpacked(&scratch.path().join("ginkgo/junit.xml")).contains("add-mask::[redacted]"));
}

#[test]
fn a_secret_in_the_name_of_a_spec_is_refused() {
    let secret = format!("{SECRET_MARKER}-1");
    let suite = GeneratedSuite::new(&[it(&format!("logs in with {secret}"), &["pass"])]);
    let refusal = suite.output(&format!("DB_PASSWORD={secret} run --suite ./s.test"), 3);
    assert!(refusal.contains("has a secret") && !refusal.contains(&secret), "{refusal}");

    // This text is in the suite's code.
    let suite = GeneratedSuite::new(&[it("reads GENERATED_STATE", &["pass"])]);
    suite.output("DB_PASSWORD=GENERATED_STATE run --suite ./s.test", 0);
}

#[test]
fn secrets_that_a_suite_prints_are_redacted() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::quirks(suites::KUBERNETES))
        .env("QUIRK", "tells")
        .env("DB_PASSWORD", &format!("<{SECRET_MARKER}>"))
        .target("t", &["a"]);
    let (output, results) = scratch.run_to_end(file);
    let printed = output.expect(1).stdout;
    assert!(printed.contains("cannot log in with [redacted]"), "{printed}");
    assert!(results.log("t").contains("the password is [redacted]"));
    assert_eq!(files_with_secrets(results.path(), &[SECRET_MARKER]), [""; 0].map(PathBuf::from));
}

#[test]
fn slow_credentials_left_by_an_earlier_version_are_removed_once() {
    let scratch = Scratch::new();
    let (_, results) = scratch.run_to_end(zoo(suites::KUBERNETES).target("t", &["a"]));
    let hidden = results.path().join(".multibeam");
    let seed = format!("--ginkgo.seed={}", results.summary()["seed"]);
    let plant = || {
        fs::set_permissions(&hidden, fs::Permissions::from_mode(0o755)).unwrap();
        for name in ["kubeconfig", "token"] {
            fs::write(hidden.join("workers/a-1").join(name), SECRET_MARKER).unwrap();
        }
        for (file, separator) in [("run.json", "\",\""), ("index.html", " ")] {
            let old = results.read(file).replace(&format!("{separator}--token=[redacted]"), "");
            let new = old.replace(&seed, &format!("{seed}{separator}--token={SECRET_MARKER}"));
            assert_ne!(old, new, "{file}");
            fs::write(results.path().join(file), new).unwrap();
        }
    };
    let path = results.path().to_str().unwrap();
    plant();
    let first = scratch.run(["status"]).expect(0);
    assert!(first.stderr.contains("removed credentials"), "{}", first.stderr);
    assert_eq!(files_with_secrets(results.path(), &[SECRET_MARKER]), [""; 0].map(PathBuf::from));
    assert_eq!(mode(&hidden), 0o700);
    assert_eq!(scratch.run(["status"]).expect(0).stderr, "");
    for args in [&["grid", "results"][..], &["verify", &format!("{path}/t")], &["runs"]] {
        fs::write(hidden.join("workers/a-1/token"), SECRET_MARKER).unwrap();
        assert!(scratch.run(args).stderr.contains("removed credentials"), "{args:?}");
    }
}

/// A plan with one spec that writes `outputs` and ends in `state`. Each output is a text, its encodings, and its
/// destination.
fn plan(secret: &str, state: &'static str, outputs: &[(&str, &[&'static str], &str)]) -> Plan {
    let outputs = outputs.iter().map(|(text, forms, to)| planned_output(text, forms, to)).collect();
    Plan {
        word: "postgres".to_owned(),
        specs: vec![Spec { name: "uses postgres".to_owned(), state, says: outputs }],
        env: vec![("DB_PASSWORD".to_owned(), secret.to_owned())],
        ..Plan::default()
    }
}

fn planned_output(text: &str, forms: &[&'static str], to: &str) -> PlannedOutput {
    PlannedOutput { text: text.to_owned(), forms: forms.to_vec(), to: to.to_owned() }
}

#[test]
fn a_date_as_a_secret_leaves_the_times_of_reports_alone() {
    // The suite is in that day only while its specs run, and not during its discovery.
    let today = (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(14)).to_string();
    let plan = plan(&today[..10], "passed", &[(&today[..10], &[], "stdout")]);
    let env = [plan.env, vec![("QUIRK".to_owned(), "midnight".to_owned())]].concat();
    Plan { env, ..plan }.check(None);
}

#[test]
fn an_archive_is_kept_intact_or_left_out_with_a_warning() {
    let [harmless, secret] = [HARMLESS, "postgres"];
    let outputs = [
        (harmless, &[][..], "a.zip"),
        (harmless, &[], "a.tar"),
        (secret, &[], "b.zip"),
        (secret, &[], "b.tar.gz"),
    ];
    plan(secret, "passed", &outputs).check(None);
}

#[test]
fn slow_each_line_of_a_secret_and_the_password_of_a_url_are_redacted() {
    let key = "FirstLineOfAKey1\nSecondLineOfAKey2\n";
    plan(key, "failed", &[(key, &["indented"], "end"), (key, &["crlf"], "writer")]).check(None);
    plan("db://me:Swordfish99@db/x", "failed", &[("Swordfish99", &[], "end")]).check(None);
}

#[test]
fn slow_no_unredacted_file_stays_in_the_results_even_after_a_stop() {
    let secret = "Swordfish99";
    for stop in [None, Some(Signal::SIGINT), Some(Signal::SIGKILL)] {
        let state = if stop.is_some() { "waits" } else { "passed" };
        let plan = plan(secret, state, &[(secret, &[], "plain.yaml")]);
        let [outside, shared] = [(); 2].map(|()| vec![planned_output(secret, &[], "")]);
        let scratch = Plan { outside, shared, stop, ..plan }.check(None);
        let has_output = |path: &PathBuf| path.ends_with("output");
        assert!(
            files_with_secrets(scratch.results().path(), &["said [redacted]"])
                .iter()
                .any(has_output)
        );
    }
}

#[test]
fn slow_the_credentials_of_a_kubeconfig_are_secrets() {
    let lab = Lab::new();
    let mut cluster = lab.cluster("a");
    let outputs = [("sesame-open", &[][..], "end"), ("sesame-open", &["base64+1"], "a.json")];
    Plan { env: Vec::new(), ..plan("", "failed", &outputs) }.check(Some(&cluster));

    let (certificate, key) = cluster.server.client_certificate(2099);
    let [certificate_data, key_data] = [&certificate, &key].map(|pem| BASE64_STANDARD.encode(pem));
    let user =
        format!("{{client-certificate-data: {certificate_data}, client-key-data: {key_data}}}");
    cluster.kubeconfig = cluster.server.kubeconfig(&user);
    let outputs = [(&*key, &["indented"][..], "end"), (&*key, &["base64"], "plain.yaml")];
    Plan { env: Vec::new(), ..plan("", "failed", &outputs) }.check(Some(&cluster));
}
