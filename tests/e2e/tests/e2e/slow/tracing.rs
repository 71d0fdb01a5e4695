//! A collector gets one complete trace per run, even if the services are separate processes.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use multibeam_e2e::{Program, RunFile, Scratch, loopback, suites, trace, wait_for, zoo};
use nix::sys::signal::Signal;

use crate::support::collector::{Collector, Span};

const ENDPOINT_VARIABLE: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";

/// A run with lost, failed, and passed attempts, on two clusters with one serial phase each.
fn mixed_outcomes_run(scratch: &Scratch) -> RunFile {
    let crash = scratch.path().join("crashed");
    zoo(suites::KUBERNETES)
        .processes(2)
        .env("ZOO_CRASH_ONCE", crash.to_str().unwrap())
        .env("CRASH_BY_KILL", "1")
        .target("one", &["a", "b"])
}

fn traced(scratch: &Scratch, collector: &Collector, args: &[&str]) -> Command {
    let mut command = scratch.multibeam(args);
    command.env(ENDPOINT_VARIABLE, collector.url());
    command
}

/// The services of a distributed run, each in a separate process.
struct ServiceProcesses {
    aggregator: Program,
    coordinator: Program,
    workers: Vec<Program>,
    endpoint: String,
}

impl ServiceProcesses {
    fn start(scratch: &Scratch, collector: &Collector, clusters: &[String]) -> Self {
        let host = loopback();
        let [ledger, coordinator_address] = ["7400", "7443"].map(|port| format!("{host}:{port}"));
        let start = |args: &[&str]| Program::start(traced(scratch, collector, args));
        let ready = |program: &Program, text: &str| {
            wait_for(text, || program.stderr().contains(text).then_some(()));
        };
        let aggregator = start(&["aggregator", "--plaintext", "--listen", &ledger]);
        ready(&aggregator, "aggregator ready");
        let (ledger, endpoint) =
            (format!("http://{ledger}"), format!("http://{coordinator_address}"));
        let coordinator = start(&[
            "coordinator",
            "--plaintext",
            "--listen",
            &coordinator_address,
            "--aggregator",
            &ledger,
        ]);
        ready(&coordinator, "coordinator ready");
        let workers = clusters.iter().map(|cluster| {
            let data = format!("worker-{cluster}");
            start(&[
                "worker",
                "--plaintext",
                "--cluster",
                cluster,
                "--processes",
                "2",
                "--data",
                &data,
                "--coordinator",
                &endpoint,
                "--aggregator",
                &ledger,
            ])
        });
        let workers = workers.collect();
        Self { aggregator, coordinator, workers, endpoint }
    }

    /// Stops all services, and waits until they have ended.
    fn stop(self) {
        for service in self.workers.into_iter().chain([self.coordinator, self.aggregator]) {
            service.signal(Signal::SIGTERM);
            let _ = service.wait().expect(0);
        }
    }
}

/// Checks what is true for every run: there is one trace, and no parent span is missing.
fn check_trace_is_complete(spans: &[Span]) {
    let traces: BTreeSet<&str> = spans.iter().map(|span| span.trace.as_str()).collect();
    assert_eq!(traces.len(), 1, "one trace per run: {spans:#?}");
    let ids: BTreeSet<&str> = spans.iter().map(|span| span.id.as_str()).collect();
    assert_eq!(ids.len(), spans.len(), "every span has its own id");
    for span in spans {
        if span.name == "run" {
            assert_eq!(span.parent, "", "the run is the root");
        } else {
            assert!(ids.contains(span.parent.as_str()), "no parent of {span:?}");
        }
    }
    assert_eq!(named(spans, "run").len(), 1);
}

fn named<'a>(spans: &'a [Span], name: &str) -> Vec<&'a Span> {
    spans.iter().filter(|span| span.name == name).collect()
}

fn parent<'a>(spans: &'a [Span], span: &Span) -> &'a Span {
    spans.iter().find(|parent| parent.id == span.parent).unwrap()
}

/// Checks that every execution in the suites' traces has an attempt, with the spans of the worker below it.
fn check_attempts(scratch: &Scratch, spans: &[Span], clusters: &[&str]) {
    let starts = clusters.iter().flat_map(|cluster| trace::executions(&scratch.trace(cluster)));
    let starts: Vec<_> = starts.map(|execution| execution.start).collect();
    // Groups with several specs: Ordered containers, and Serial specs with the same text.
    let is_shared_text = |text: &str| {
        let matching = starts.iter().filter(|line| line.text == text);
        matching.map(|line| &line.location).collect::<BTreeSet<_>>().len() > 1
    };
    let mut single_specs: BTreeMap<&str, usize> = BTreeMap::new();
    for line in starts.iter().filter(|line| !line.ordered && !is_shared_text(&line.text)) {
        *single_specs.entry(&line.text).or_default() += 1;
    }
    assert!(single_specs.len() > 50, "the zoo is larger: {single_specs:#?}");
    let attempts = named(spans, "attempt");
    for (text, executions) in single_specs {
        let matching = attempts.iter().filter(|attempt| attempt.attribute("spec") == text).count();
        assert_eq!(matching, executions, "attempts of {text:?}");
    }
    let ids: BTreeSet<&str> = attempts.iter().map(|attempt| attempt.attribute("attempt")).collect();
    assert_eq!(ids.len(), attempts.len(), "one span per attempt");
    for attempt in &attempts {
        assert_eq!(parent(spans, attempt).name, "session");
        assert_ne!(attempt.attribute("outcome"), "", "{attempt:?}");
    }
    let executions = named(spans, "execution");
    let with_spec = attempts.iter().filter(|attempt| !attempt.attribute("spec").is_empty());
    assert_eq!(executions.len(), with_spec.count(), "one execution per attempt that began");
    for execution in executions {
        let attempt = parent(spans, execution);
        assert_eq!(attempt.name, "attempt");
        assert_eq!(attempt.attribute("attempt"), execution.attribute("attempt"));
    }
    let reports = named(spans, "report");
    assert!(reports.len() >= attempts.len() / 2, "{} reports", reports.len());
    for report in reports {
        assert_eq!(parent(spans, report).attribute("attempt"), report.attribute("attempt"));
        let calls: Vec<&Span> = spans.iter().filter(|span| span.parent == report.id).collect();
        assert_eq!(calls.len(), 1, "one call per report: {calls:?}");
        assert_eq!(calls[0].name, "multibeam.aggregator.v1.Ledger/Report");
    }
    for session in named(spans, "session") {
        let target = parent(spans, session);
        assert_eq!((target.name.as_str(), target.attribute("target")), ("target", "one"));
        assert_eq!(parent(spans, target).name, "run");
    }
    let outcomes: BTreeSet<&str> = attempts.iter().map(|span| span.attribute("outcome")).collect();
    assert!(outcomes.is_superset(&["passed", "failed", "lost"].into()), "{outcomes:?}");
    let lost: Vec<_> = attempts.iter().filter(|span| span.attribute("outcome") == "lost").collect();
    assert!(
        lost.iter().all(|span| span.is_error && !span.attribute("cause").is_empty()),
        "{lost:#?}"
    );
}

#[test]
fn three_processes_give_one_trace() {
    let (scratch, collector) = (Scratch::new(), Collector::start());
    let file = mixed_outcomes_run(&scratch);
    let services = ServiceProcesses::start(&scratch, &collector, &file.clusters());
    let path = scratch.run_file("run.yaml", file);
    let path = path.to_str().unwrap();
    let run = scratch.run([
        "run",
        "--plain",
        "-f",
        path,
        "--plaintext",
        "--endpoint",
        &services.endpoint,
    ]);
    let _ = run.expect(1);
    services.stop();

    let spans = collector.spans();
    check_trace_is_complete(&spans);
    check_attempts(&scratch, &spans, &["a", "b"]);
    let service = |span_name: &str, service: &str| {
        let spans = named(&spans, span_name);
        assert!(!spans.is_empty(), "{span_name}");
        for span in spans {
            assert_eq!(span.service, service, "{span:?}");
        }
    };
    service("run", "multibeam-coordinator");
    service("attempt", "multibeam-coordinator");
    service("process", "multibeam-worker");
    service("execution", "multibeam-worker");
    service("report", "multibeam-worker");
    service("multibeam.aggregator.v1.Ledger/Report", "multibeam-aggregator");
    service("multibeam.aggregator.v1.Ledger/Propose", "multibeam-aggregator");
    let processes: BTreeSet<&str> = spans.iter().map(|span| span.process.as_str()).collect();
    assert_eq!(processes.len(), 4, "an aggregator, a coordinator, and two workers");
}

#[test]
fn an_embedded_run_gives_the_same_trace() {
    let (scratch, collector) = (Scratch::new(), Collector::start());
    let path = scratch.run_file("run.yaml", mixed_outcomes_run(&scratch));
    let args = ["run", "--plain", "-f", path.to_str().unwrap()];
    let _ = Program::start(traced(&scratch, &collector, &args)).wait().expect(1);

    let spans = collector.spans();
    check_trace_is_complete(&spans);
    check_attempts(&scratch, &spans, &["a", "b"]);
    assert_eq!(named(&spans, "run")[0].attribute("verdict"), "failed");
}

#[test]
fn open_spans_are_exported_at_a_clean_shutdown() {
    let (scratch, collector) = (Scratch::new(), Collector::start());
    let file = zoo(suites::KUBERNETES).processes(2).env("ZOO_HANG", "1").target("one", &["a"]);
    let services = ServiceProcesses::start(&scratch, &collector, &file.clusters());
    let path = scratch.run_file("run.yaml", file);
    let path = path.to_str().unwrap();
    let submit = scratch.run([
        "run",
        "--detach",
        "-f",
        path,
        "--plaintext",
        "--endpoint",
        &services.endpoint,
    ]);
    let _ = submit.expect(0);
    let _ = wait_for("a spec that hangs", || {
        let mut executions = trace::executions(&scratch.trace("a")).into_iter();
        executions.find(|execution| {
            execution.end.is_none() && execution.start.text.contains("does not listen")
        })
    });
    services.stop();

    let spans = collector.spans();
    check_trace_is_complete(&spans);
    assert_eq!(named(&spans, "run")[0].attribute("verdict"), "", "the run was in progress");
    // Its outcome depends on whether the suite reports the interrupt within the grace period.
    let is_hung = |span: &&Span| parent(&spans, span).attribute("spec").contains("does not listen");
    assert_eq!(named(&spans, "execution").into_iter().filter(is_hung).count(), 1);
}

/// Many hosts set these variables for all programs. None of them may make a command fail.
#[test]
fn variables_of_the_host_never_make_a_run_fail() {
    let (scratch, collector) = (Scratch::new(), Collector::start());
    let file = zoo(suites::KUBERNETES).processes(2).target("one", &["a"]);
    let path = scratch.run_file("run.yaml", file);
    let url = collector.url();
    let run = |variables: &[(&str, &str)]| {
        let mut command = scratch.multibeam(["run", "--plain", "-f", path.to_str().unwrap()]);
        command.envs(variables.iter().copied());
        Program::start(command).wait().expect(1)
    };
    let _ = run(&[(ENDPOINT_VARIABLE, url), ("OTEL_SDK_DISABLED", "true")]);
    let warned = run(&[(ENDPOINT_VARIABLE, url), ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf")]);
    assert!(warned.stderr.contains("warning: no traces are exported"), "{}", warned.stderr);
    let warned = run(&[(ENDPOINT_VARIABLE, "no address")]);
    assert!(warned.stderr.contains("exported to no address"), "{}", warned.stderr);
    assert_eq!(collector.spans(), []);
    let _ = run(&[(ENDPOINT_VARIABLE, ""), ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", url)]);
    assert!(!collector.spans().is_empty());
}

#[test]
fn sizes_that_cannot_be_allocated_are_capped() {
    let (scratch, collector) = (Scratch::new(), Collector::start());
    let file = zoo(suites::KUBERNETES).set(&["suite", "focus"], ["States passes"]);
    let _ = scratch.run_file("run.yaml", file.processes(1).target("one", &["a"]));
    let sizes = [
        "OTEL_BSP_MAX_QUEUE_SIZE",
        "OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
        "OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT",
        "OTEL_SPAN_EVENT_COUNT_LIMIT",
        "OTEL_SPAN_LINK_COUNT_LIMIT",
    ];
    for (before, size) in ["2147483647", "9999999999999999999"].into_iter().enumerate() {
        let mut command = traced(&scratch, &collector, &["run", "--plain", "-f", "run.yaml"]);
        command.envs(sizes.map(|name| (name, size)));
        command.envs(
            ["OTEL_BSP_SCHEDULE_DELAY", "OTEL_EXPORTER_OTLP_TIMEOUT"].map(|name| (name, size)),
        );
        let output = Program::start(command).wait().expect(0);
        let warning = format!("warning: {} are too large, using 65536", sizes.join(", "));
        assert!(output.stderr.contains(&warning), "{}", output.stderr);
        assert_eq!(named(&collector.spans(), "run").len(), before + 1, "{}", output.stderr);
    }
}

#[test]
fn traces_go_over_https_only_to_a_collector_that_is_trusted() {
    let scratch = Scratch::new();
    scratch.certificates(&[]);
    let collector = Collector::with_tls(&scratch.path().join("pki"));
    let file = zoo(suites::KUBERNETES).set(&["suite", "focus"], ["States passes"]);
    let _ = scratch.run_file("run.yaml", file.processes(1).target("one", &["a"]));
    let run = |url: &str, ca_file: &str| {
        let mut command = scratch.multibeam(["run", "--plain", "-f", "run.yaml"]);
        command.envs([
            (ENDPOINT_VARIABLE, url),
            ("OTEL_EXPORTER_OTLP_CERTIFICATE", ca_file),
            ("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE", "pki/user-me.pem"),
            ("OTEL_EXPORTER_OTLP_CLIENT_KEY", "pki/user-me.key"),
        ]);
        Program::start(command).wait().expect(0)
    };
    let warned = run(collector.url(), "missing.pem");
    assert!(warned.stderr.contains("CERTIFICATE: cannot read missing.pem"), "{}", warned.stderr);
    // An empty value selects the system's CAs.
    let untrusted = run(collector.url(), "").stderr;
    assert_eq!(untrusted.matches(" traces").count(), 1, "{untrusted}");
    assert_eq!(collector.spans(), []);
    let output = run(collector.url().trim_start_matches("https://"), "pki/ca.pem");
    assert_eq!(named(&collector.spans(), "run").len(), 1, "{}", output.stderr);
}
