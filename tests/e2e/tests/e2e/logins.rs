//! Cluster credentials that expire during a run, and exec plugins that prompt or fail.

use std::fs;
use std::time::{Duration, Instant};

use multibeam_apiserver::Reply;
use multibeam_e2e::{Program, RunFile, wait_for};
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, marked, node, synchronized};
use crate::support::lab::{Cluster, Lab, target};
use crate::support::processes::suites;

/// The token of [`Lab::cluster`].
const INITIAL_TOKEN: &str = "sesame-open";

const ADVICE: &str = "write new credentials to";

fn accept_only(cluster: &Cluster<'_>, token: &str) {
    let header = Some(format!("Bearer {token}"));
    let refusal = || Reply::failure(401, "Unauthorized", "Unauthorized");
    // Health checks need no token, as behind some proxies.
    cluster.server.on(move |request, _| {
        (request.authorization != header && request.path != "/readyz").then(refusal)
    });
}

/// Starts six specs that need the credentials, and waits until one of them pauses before its request.
fn start(
    cluster: &Cluster<'_>,
    mark: Option<&str>,
    change: impl FnOnce(RunFile) -> RunFile,
) -> (GeneratedSuite, Program) {
    let mut nodes = Vec::from_iter((1..=6).map(|number| {
        let spec =
            it(&format!("asks {number}"), &[if number == 3 { "pause+request" } else { "request" }]);
        mark.into_iter().fold(spec, |spec, mark| marked(mark, spec))
    }));
    nodes.push(node("AfterSuite", &["request"]));
    let suite = GeneratedSuite::without_test_main(&nodes);
    suite.run_file(|file| change(file).target_json(target("t", &[cluster])));
    let run = suite.start_paused("run -f run.yaml");
    (suite, run)
}

fn lost_attempts(suite: &GeneratedSuite) -> usize {
    suite.results().target("t")["lostAttempts"].as_array().unwrap().len()
}

/// The messages of the failures that did not count.
fn excused_failures(suite: &GeneratedSuite) -> Vec<Value> {
    let target = suite.results().target("t");
    let lost = target["lostAttempts"].as_array().unwrap().iter();
    lost.flat_map(|lost| lost["reported"].as_array().unwrap())
        .map(|report| report["cause"].clone())
        .collect()
}

#[test]
fn slow_specs_wait_while_the_credentials_are_refused() {
    for (mark, next_token) in
        [(Some("Serial"), INITIAL_TOKEN), (Some("Serial"), "sesame-new"), (None, "sesame-new")]
    {
        let lab = Lab::new();
        let cluster = lab.cluster("a");
        let (suite, run) = start(&cluster, mark, |file| file);
        accept_only(&cluster, "nothing");
        suite.unpause();
        run.wait_for_output(ADVICE);
        run.wait_for_output("lost:");
        cluster.server.kubeconfig(&format!("{{token: {next_token}}}"));
        accept_only(&cluster, next_token);
        let output = run.wait().expect(0);
        assert!(!(output.stdout + &output.stderr).contains("sesame"));
        assert_eq!(suite.results().report("t").count("passed"), 6);
        let executions = (suite.runs_of("It").len(), lost_attempts(&suite));
        assert_eq!(executions, (7, 1), "{mark:?} {next_token}");
        assert_eq!(excused_failures(&suite), ["Unauthorized"]);
        assert!(suite.results().read("index.html").contains("<pre>Unauthorized"));
    }
}

/// Starts two processes. The second gets to its part of the before-suite, which needs the credentials, during an outage.
fn start_second_process_in_outage(
    cluster: &Cluster<'_>,
    change: impl FnOnce(RunFile) -> RunFile,
) -> (GeneratedSuite, Program) {
    let set_up = synchronized("SynchronizedBeforeSuite", &["pause"], &["pass", "request"]);
    let suite = GeneratedSuite::new(&[set_up, it("one", &["request"]), it("two", &["request"])]);
    suite.run_file(|file| change(file).processes(2).target_json(target("t", &[cluster])));
    let mut run = suite.start_paused("run -f run.yaml");
    wait_for("both processes", || (suites(suite.scratch.path()).len() == 2).then_some(()));
    accept_only(cluster, "nothing");
    run.wait_for_output(ADVICE);
    let checks = || cluster.server.log().iter().filter(|request| request.path == "/api").count();
    let mut wait_for_checks = || {
        let before = checks();
        wait_for("further checks", || (checks() > before + 2 || run.has_ended()).then_some(()));
    };
    wait_for_checks();
    suite.unpause();
    wait_for_checks();
    (suite, run)
}

#[test]
fn slow_a_process_that_starts_during_an_outage_waits_with_its_before_suite() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) = start_second_process_in_outage(&cluster, |file| file);
    wait_for("the first process's set-up", || suite.runs_of("All").pop());
    accept_only(&cluster, INITIAL_TOKEN);
    let _ = run.wait().expect(0);
    assert_eq!((suite.runs_of("It").len(), lost_attempts(&suite)), (2, 0));
}

#[test]
fn slow_a_process_that_waits_with_its_before_suite_ends_when_its_cluster_is_given_up() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) = start_second_process_in_outage(&cluster, |file| {
        file.set(&["limits", "clusterUnreadyGiveUp"], "10s")
    });
    assert!(run.wait().expect(4).stdout.contains("given up"));
    accept_only(&cluster, INITIAL_TOKEN);
    suite.output("run --resume", 0);
    assert_eq!(suite.results().report("t").count("passed"), 2);
}

#[test]
fn slow_a_process_that_loses_its_last_spec_runs_no_after_suite_with_the_old_token() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let spec = marked("Serial", it("asks", &["pause+request"]));
    let suite = GeneratedSuite::new(&[spec, node("AfterSuite", &["request"])]);
    suite.run_file(|file| file.target_json(target("t", &[&cluster])));
    let run = suite.start_paused("run -f run.yaml");
    accept_only(&cluster, "sesame-new");
    suite.unpause();
    run.wait_for_output("lost:");
    cluster.server.kubeconfig("{token: sesame-new}");
    let _ = run.wait().expect(0);
    // Both run once more, to check TestMain.
    assert_eq!((suite.runs_of("It").len(), suite.runs_of("AfterSuite").len()), (3, 2));
}

#[test]
fn slow_processes_are_restarted_if_the_token_is_replaced_without_a_gap() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) = start(&cluster, Some("Serial"), |file| file);
    cluster.server.kubeconfig("{token: sesame-new}");
    accept_only(&cluster, "sesame-new");
    run.wait_for_output("credentials of its cluster were replaced");
    suite.unpause();
    assert!(run.wait().expect(0).stdout.contains("restarted, without their after-suite"));
    assert_eq!(lost_attempts(&suite), 1);
}

#[test]
fn a_spec_that_fails_before_its_process_gets_the_new_token_runs_again() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) = start(&cluster, Some("Serial"), |file| file);
    // The token is revoked in the moment of the spec's request.
    let (kubeconfig, mut is_revoked) = (cluster.kubeconfig.clone(), false);
    cluster.server.on(move |request, _| {
        if request.path == "/spec" && !std::mem::replace(&mut is_revoked, true) {
            let text = fs::read_to_string(&kubeconfig).unwrap();
            fs::write(&kubeconfig, text.replace(INITIAL_TOKEN, "sesame-new")).unwrap();
        }
        let is_refused =
            is_revoked && request.authorization.as_deref() != Some("Bearer sesame-new");
        is_refused.then(|| Reply::failure(401, "Unauthorized", ""))
    });
    suite.unpause();
    assert!(run.wait().expect(0).stdout.contains("credentials of cluster a were replaced"));
    assert_eq!(lost_attempts(&suite), 1);
}

#[test]
fn slow_a_restart_for_a_new_token_keeps_the_failure_of_a_spec_that_is_cleaning_up() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let suite = GeneratedSuite::new(&[it("fails", &["once=stick"]), it("passes", &[])]);
    suite.run_file(|file| file.target_json(target("t", &[&cluster])));
    let run = suite.start_paused("run -f run.yaml");
    cluster.server.kubeconfig("{token: sesame-new}");
    accept_only(&cluster, "sesame-new");
    assert!(run.wait().expect(1).stdout.contains("credentials of cluster a were replaced"));
    assert_eq!(suite.results().report("t").spec("fails").state, "failed");
}

#[test]
fn slow_a_proxy_may_answer_an_expired_token_with_403() {
    for is_health_open in [false, true] {
        let lab = Lab::new();
        let cluster = lab.cluster("a");
        let (suite, run) = start(&cluster, Some("Serial"), |file| file);
        cluster.server.on(move |request, _| {
            let is_open = is_health_open && ["/readyz", "/version"].contains(&&*request.path);
            let is_refused =
                !is_open && request.authorization.as_deref() != Some("Bearer sesame-new");
            is_refused.then(|| {
                Reply::failure(403, "Forbidden", "User system:unauthenticated has no access")
            })
        });
        suite.unpause();
        run.wait_for_output(ADVICE);
        run.wait_for_output("lost:");
        cluster.server.kubeconfig("{token: sesame-new}");
        let _ = run.wait().expect(0);
        assert_eq!(excused_failures(&suite), ["Forbidden"]);
    }
}

#[test]
fn a_user_who_lacks_permissions_has_no_outage() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    cluster.server.on(|request, _| {
        ["/readyz", "/api", "/spec"]
            .contains(&&*request.path)
            .then(|| Reply::failure(403, "Forbidden", ""))
    });
    let (suite, run) = start(&cluster, None, |file| file);
    suite.unpause();
    assert!(!run.wait().expect(1).stdout.contains("unavailable"));
    assert_eq!((suite.runs_of("It").len(), lost_attempts(&suite)), (6, 0));
}

#[test]
fn a_run_that_gives_up_on_a_login_can_be_resumed() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) =
        start(&cluster, Some("Serial"), |file| file.set(&["limits", "clusterUnreadyGiveUp"], "2s"));
    accept_only(&cluster, "sesame-new");
    suite.unpause();
    let output = run.wait().expect(4);
    assert!(
        output.stdout.contains(ADVICE) && (output.stdout + &output.stderr).contains("--resume")
    );
    // A spec that has only met the refusal is lost, and the reason is the login.
    let target = suite.results().target("t");
    assert_eq!(suite.results().report("t").count("failed"), 0);
    assert!(
        target["cause"].as_str().unwrap().contains("does not accept the credentials"),
        "{target}"
    );
    cluster.server.kubeconfig("{token: sesame-new}");
    suite.output("run --resume", 0);
    assert_eq!(suite.results().report("t").count("passed"), 6);
}

#[test]
fn slow_a_401_that_only_a_spec_gets_fails_the_spec() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) = start(&cluster, None, |file| file);
    cluster.server.on(|request, _| {
        (request.path == "/spec").then(|| Reply::failure(401, "Unauthorized", ""))
    });
    suite.unpause();
    let _ = run.wait().expect(1);
    assert_eq!((suite.runs_of("It").len(), lost_attempts(&suite)), (6, 0));
}

/// Gives a cluster an exec plugin that runs a script, and then prints a token that has expired already.
fn use_plugin(cluster: &Cluster<'_>, script: &str) {
    let status = json!({"token": INITIAL_TOKEN, "expirationTimestamp": "2020-01-01T00:00:00Z"});
    let script = format!(
        "cd {}; {script}; echo '{}'",
        cluster.server.dir.path().display(),
        json!({"status": status})
    );
    let exec: Value = json!({"apiVersion": "client.authentication.k8s.io/v1beta1", "command": "sh", "args": ["-c", script]});
    cluster.server.kubeconfig(&json!({"exec": exec}).to_string());
}

#[test]
fn the_prompt_of_an_exec_plugin_is_shown_while_it_waits() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let prompt = "Open https://login.example/device and enter the code ABCD";
    use_plugin(
        &cluster,
        &format!("[ -e done ] || printf '{prompt}' >&2; until [ -e done ]; do sleep 0.1; done"),
    );
    let suite = GeneratedSuite::new(&[it("passes", &[])]);
    let run =
        suite.start(&format!("run --suite ./s.test --kubeconfig {}", cluster.kubeconfig.display()));
    run.wait_for_text(prompt);
    fs::write(cluster.server.dir.path().join("done"), "").unwrap();
    let _ = run.wait().expect(0);
}

#[test]
fn slow_a_prompt_in_the_middle_of_a_run_is_an_outage() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    use_plugin(
        &cluster,
        "[ -e ended ] && echo open https://id.example/ >&2; while [ -e ended ]; do sleep 0.1; done",
    );
    let (suite, run) = start(&cluster, None, |file| file);
    let expiry_marker = cluster.server.dir.path().join("ended");
    fs::write(&expiry_marker, "").unwrap();
    run.wait_for_text("open https://id.example/");
    run.wait_for_output("The exec plugin waits for a login");
    fs::remove_file(expiry_marker).unwrap();
    run.wait_for_output("credentials of its cluster were replaced");
    suite.unpause();
    let _ = run.wait().expect(0);
}

#[test]
fn slow_a_failing_exec_plugin_is_started_once_in_ten_seconds() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    use_plugin(
        &cluster,
        "if [ -e broken ]; then echo >> broken; echo the session has expired >&2; exit 1; fi",
    );
    let (suite, run) = start(&cluster, None, |file| file);
    let (broken, started) = (cluster.server.dir.path().join("broken"), Instant::now());
    fs::write(&broken, "").unwrap();
    run.wait_for_output("the session has expired");
    // The worker asks the cluster several times a second.
    std::thread::sleep(Duration::from_secs(4));
    let starts = fs::read(&broken).unwrap().len() as u64;
    assert!(starts <= 1 + started.elapsed().as_secs() / 10, "{starts} starts");
    fs::remove_file(broken).unwrap();
    run.wait_for_output("is available again");
    suite.unpause();
    let _ = run.wait().expect(0);
}

/// Starts specs on a cluster whose exec plugin prints the file `token`, which never expires, or fails without that
/// file. The plugin adds a line to `starts`.
fn start_with_session(
    cluster: &Cluster<'_>,
    specs: &[Value],
    processes: u32,
) -> (GeneratedSuite, Program) {
    let script = format!(
        r#"cd {}; echo >> starts; token=$(cat token) && echo "{{status: {{token: $token}}}}""#,
        cluster.server.dir.path().display()
    );
    let exec = json!({"apiVersion": "client.authentication.k8s.io/v1beta1", "command": "sh", "args": ["-c", script]});
    fs::write(cluster.server.dir.path().join("token"), INITIAL_TOKEN).unwrap();
    cluster.server.kubeconfig(&json!({"exec": exec}).to_string());
    let suite = GeneratedSuite::new(specs);
    suite.run_file(|file| file.processes(processes).target_json(target("t", &[cluster])));
    let run = suite.start_paused("run -f run.yaml");
    (suite, run)
}

#[test]
fn slow_a_401_that_the_plugin_mends_at_once_excuses_no_failure() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) = start_with_session(&cluster, &[it("is flaky", &["pause+fail", "pass"])], 1);
    fs::write(cluster.server.dir.path().join("token"), "sesame-new").unwrap();
    accept_only(&cluster, "sesame-new");
    wait_for("the new token", || {
        let mut requests = cluster.server.log().into_iter();
        requests.find(|request| request.authorization.as_deref() == Some("Bearer sesame-new"))
    });
    suite.unpause();
    let _ = run.wait().expect(1);
    assert_eq!((suite.runs_of("It").len(), lost_attempts(&suite)), (1, 0));
}

#[test]
fn slow_a_session_that_ends_before_its_token_is_an_outage() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let (suite, run) =
        start_with_session(&cluster, &[it("calls kubectl", &["pause+fail", "pass"])], 1);
    let token = cluster.server.dir.path().join("token");
    fs::remove_file(&token).unwrap();
    suite.unpause();
    run.wait_for_output("specs wait until you log in again");
    run.wait_for_output("lost:");
    fs::write(token, INITIAL_TOKEN).unwrap();
    let output = run.wait().expect(0).stdout;
    assert!(
        output.contains("calls kubectl failed during an outage of cluster a: node 1 fails"),
        "{output}"
    );
    assert_eq!(excused_failures(&suite), ["node 1 fails"]);
}

#[test]
fn slow_an_ended_session_is_found_before_a_further_process_runs_its_before_suite() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let set_up = synchronized("SynchronizedBeforeSuite", &["pause"], &[]);
    let (suite, run) = start_with_session(&cluster, &[set_up, it("one", &[]), it("two", &[])], 2);
    wait_for("both processes", || (suites(suite.scratch.path()).len() == 2).then_some(()));
    let token = cluster.server.dir.path().join("token");
    fs::remove_file(&token).unwrap();
    suite.unpause();
    run.wait_for_output("specs wait until you log in again");
    assert!(suite.runs_of("All").len() <= 1);
    fs::write(token, INITIAL_TOKEN).unwrap();
    let _ = run.wait().expect(0);
}

#[test]
fn slow_many_failures_do_not_each_start_the_exec_plugin() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let specs =
        Vec::from_iter((0..30).map(|number| it(&format!("fails {number}"), &["pause+fail"])));
    let (suite, run) = start_with_session(&cluster, &specs, 1);
    let (starts, began) = (cluster.server.dir.path().join("starts"), Instant::now());
    fs::write(&starts, "").unwrap();
    suite.unpause();
    let _ = run.wait().expect(1);
    let starts = fs::read(starts).unwrap().len() as u64;
    assert!((1..=3 * (1 + began.elapsed().as_secs() / 300)).contains(&starts), "{starts} starts");
}

#[test]
fn slow_a_check_of_the_plugin_does_not_hide_that_the_older_token_expires() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    let specs = [it("fails", &["pause+fail"]), marked("Serial", it("waits", &["hang", "pass"]))];
    let (suite, run) = start_with_session(&cluster, &specs, 1);
    fs::write(cluster.server.dir.path().join("token"), "sesame-new").unwrap();
    suite.unpause();
    run.wait_for_output("failed: fails");
    wait_for("the second spec", || (suite.runs_of("It").len() == 2).then_some(()));
    // After a redirect to a login page, client-go keeps its token.
    cluster.server.on(|request, _| {
        (request.authorization.as_deref() != Some("Bearer sesame-new"))
            .then(|| Reply::text(302, ""))
    });
    assert!(run.wait().expect(1).stdout.contains("credentials of cluster a were replaced"));
    assert_eq!(suite.results().report("t").spec("waits").state, "passed");
}
