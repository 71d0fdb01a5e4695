use std::time::Duration;

use multibeam_model::run::{DisruptiveSpecs, ProbeMode};
use multibeam_runs::request::options::{PodOverrides, RunOptions};
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use super::*;
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::load::{LoadedRunFile, SourceFile};
use crate::setup::suites::selection::{Loading, RunFilePurpose, Selection};

type SetFlag = fn(&mut Selection, &mut RunOptions);

fn list(text: &str) -> Vec<String> {
    vec![text.to_owned()]
}

fn pair(name: &str, value: &str) -> Vec<(String, String)> {
    vec![(name.to_owned(), value.to_owned())]
}

/// For each row: its key, the flag, and the JSON that says the same in [`base_file`]. `null` removes a key.
#[rustfmt::skip]
const CASES: &[(&str, SetFlag, &str)] = &[
    ("name", |s, _| s.name = Some("u".into()), r#"{"name": "u"}"#),
    ("failFast", |s, _| s.fail_fast = true, r#"{"failFast": true}"#),
    ("suite.binary", |s, _| s.suite = Some("/bin/true".into()), r#"{"suite": {"binary": "/bin/true", "release": null}}"#),
    ("suite.release", |s, _| s.suite = Some("1.35.1".into()), r#"{"suite": {"release": "v1.35.1"}}"#),
    ("suite.registry", |s, _| s.registry = Some("/bin".into()), r#"{"suite": {"registry": "/bin"}}"#),
    ("images.mirror", |s, _| s.registry = Some("a.example/k".into()), r#"{"images": {"mirror": "a.example/k"}}"#),
    ("suite.focus", |s, _| s.focus = list("b"), r#"{"suite": {"focus": ["b"]}}"#),
    ("suite.skip", |s, _| s.skip = list("b"), r#"{"suite": {"skip": ["b"]}}"#),
    ("suite.labelFilter", |s, _| s.label_filter = Some("!b".into()), r#"{"suite": {"labelFilter": "!b"}}"#),
    ("suite.spec", |s, _| s.specs = list("[b] ${c}"), r#"{"suite": {"spec": ["[b] $${c}"]}}"#),
    ("suite.specList", |s, _| s.spec_lists = vec!["Cargo.toml".into()], r#"{"suite": {"specList": ["Cargo.toml"]}}"#),
    ("suite.skipList", |s, _| s.skip_lists = vec!["Cargo.toml".into()], r#"{"suite": {"skipList": ["Cargo.toml"]}}"#),
    ("suite.flakeAttempts", |s, _| s.flake_attempts = Some(3), r#"{"suite": {"flakeAttempts": 3}}"#),
    ("suite.timeout", |s, _| s.timeout = Some(Duration::from_mins(90)), r#"{"suite": {"timeout": "90m"}}"#),
    ("suite.env", |s, _| s.env = pair("A", "1.30"), r#"{"suite": {"env": {"A": "1.30"}}}"#),
    ("suite.args", |s, _| s.args = list("--provider=x"), r#"{"suite": {"args": ["--provider=x"]}}"#),
    ("targets[].labels", |s, _| s.labels = pair("cni", "x"), r#"{"defaults": {"labels": {"cni": "x"}}}"#),
    ("defaults.processes", |s, _| s.processes = Some(AUTO_PROCESSES), r#"{"defaults": {"processes": "auto"}}"#),
    ("plugins", |s, _| s.plugins = vec!["/p${x}".into()], r#"{"plugins": [{"path": "/p${x}"}]}"#),
    ("plugins[].timeout", |s, _| { s.plugins = vec!["/p".into()]; s.plugin_timeout = Some(Duration::from_mins(5)) }, r#"{"plugins": [{"path": "/p", "timeout": "5m"}]}"#),
    ("seed", |_, o| o.seed = Some(7), r#"{"seed": 7}"#),
    ("skipIdleWaits", |_, o| o.skip_idle_waits = true, r#"{"skipIdleWaits": true}"#),
    ("probe", |_, o| o.probe = Some(ProbeMode::Off), r#"{"probe": "off"}"#),
    ("keepArguments", |_, o| o.keep_arguments = true, r#"{"keepArguments": true}"#),
    ("pods", |_, o| o.pods = Some(PodOverrides { namespace: Some("n".into()), image: None }), r#"{"pods": {"namespace": "n"}}"#),
    ("shard", |_, o| o.shard = "2/4".parse().ok(), r#"{"shard": "2/4"}"#),
    ("durations", |_, o| o.durations = Some("/d".into()), r#"{"durations": "/d"}"#),
    ("reportDir", |_, o| o.report_dir = Some("/r".into()), r#"{"reportDir": "/r"}"#),
    ("reportPrefix", |_, o| o.report_prefix = Some("1".into()), r#"{"reportPrefix": "1"}"#),
    ("snapshot", |_, o| o.snapshot = true, r#"{"snapshot": true}"#),
    ("journalPod", |_, o| o.journal_pod = Some(String::new()), r#"{"journalPod": ""}"#),
    ("notes", |_, o| o.notes = Some("/n${x}".into()), r#"{"notes": "/n${x}"}"#),
    ("repeat", |_, o| o.repeat = Some(2), r#"{"repeat": 2}"#),
    ("confirmFailures", |_, o| o.confirm_failures = true, r#"{"confirmFailures": true}"#),
    ("confirmSpecs", |_, o| o.confirm_specs = Some(2), r#"{"confirmSpecs": 2}"#),
    ("confirmTimeout", |_, o| o.confirm_timeout = Some(HumanDuration::from_secs(60)), r#"{"confirmTimeout": "1m"}"#),
    // Arguments of the suite that stand for flags.
    ("suite.focus", |s, _| { s.focus.clear(); s.args = list("--ginkgo.focus=b") }, r#"{"suite": {"focus": ["b"]}}"#),
    ("seed", |s, _| s.args = list("--ginkgo.seed=7"), r#"{"seed": 7}"#),
    ("suite.flakeAttempts", |s, _| s.args = list("-ginkgo.flakeAttempts=3"), r#"{"suite": {"flakeAttempts": 3}}"#),
];

fn base_file() -> Value {
    json!({
        "apiVersion": "multibeam.dev/v1", "kind": "Run", "name": "t",
        "suite": {"release": "v1.36.2", "focus": ["a"]}, "defaults": {"processes": 2},
        "targets": [{"name": "t", "clusters": [{"name": "local"}]}],
    })
}

/// The flags that say the same as [`base_file`].
fn base_flags() -> Selection {
    Selection {
        name: Some("t".into()),
        suite: Some("v1.36.2".into()),
        focus: list("a"),
        processes: Some(2),
        ..Selection::default()
    }
}

fn merged(mut file: Value, changes: &str) -> Value {
    fn merge(file: &mut Value, changes: Value) {
        let Value::Object(changes) = changes else { return *file = changes };
        for (key, value) in changes {
            if value.is_null() {
                file.as_object_mut().unwrap().remove(&key);
            } else {
                merge(&mut file[key], value);
            }
        }
    }
    merge(&mut file, serde_json::from_str(changes).unwrap());
    file
}

async fn load(
    file: Option<&Value>,
    mut selection: Selection,
    set: SetFlag,
) -> Result<LoadedRunFile, Error> {
    let mut options = RunOptions::default();
    set(&mut selection, &mut options);
    let source =
        file.map(|file| SourceFile::generated("run.yaml".into(), format!("{file:#}")).unwrap());
    let loading = Loading {
        purpose: RunFilePurpose::List,
        location: None,
        single_target: None,
        path_checks: PathChecks::NOTHING,
        notices: &Notices::default(),
    };
    let mut loaded = selection.load(source, &options, &loading).await?;
    loaded.read_name_lists()?;
    Ok(loaded)
}

/// All that a run takes from its settings.
async fn settings(file: Option<&Value>, selection: Selection, set: SetFlag) -> String {
    let mut loaded = load(file, selection, set).await.unwrap();
    // These differ on purpose: no flag has named a cluster, and only the flag for pods is refused on services.
    loaded.run.disruptive_specs = DisruptiveSpecs::IfFiltered;
    loaded.options.pods = None;
    format!("{:#?}", (loaded.run, loaded.options, loaded.releases, loaded.plugins))
}

#[tokio::test]
async fn each_flag_gives_the_same_run_as_its_key_with_and_without_a_file() {
    let unchanged = settings(Some(&base_file()), Selection::default(), |_, _| {}).await;
    for (key, set, changes) in CASES {
        let mut file = merged(base_file(), changes);
        let by_key = settings(Some(&file), Selection::default(), |_, _| {}).await;
        assert_ne!(by_key, unchanged, "{key}");
        assert_eq!(settings(Some(&base_file()), Selection::default(), *set).await, by_key, "{key}");
        file["targets"][0]["name"] = file["name"].clone();
        let by_key = settings(Some(&file), Selection::default(), |_, _| {}).await;
        assert_eq!(settings(None, base_flags(), *set).await, by_key, "{key} without a file");
    }
}

#[test]
fn each_option_has_a_row_and_each_row_a_case() {
    let options = json!(RunOptions::default());
    let keys = options.as_object().unwrap().keys();
    let missing: Vec<_> =
        keys.filter(|key| FLAGS.iter().all(|(flag, _)| flag.key != *key)).collect();
    assert_eq!(missing, ["mode"], "a mode stands for its filters");
    for (flag, _) in FLAGS {
        assert!(CASES.iter().any(|(key, ..)| *key == flag.key), "{}", flag.key);
    }
}

#[tokio::test]
async fn flags_reach_targets_that_have_their_own_values() {
    let own = r#"{"suite": {"skip": ["all"], "env": {"A": "all"}}, "targets": [
        {"name": "plain", "clusters": [{"name": "a"}]},
        {"name": "own-${matrix.cni}", "matrix": {"cni": ["x"], "tag": ["f"]}, "processes": 5, "alsoSkip": [{"pattern": "also", "reason": "r"}],
         "suite": {"binary": "/b", "focus": ["${matrix.tag}"], "skip": ["own"], "env": {"A": "own", "B": "own"}, "args": ["--ginkgo.flake-attempts=3"]},
         "clusters": [{"name": "b", "processes": 6, "workers": 2}]}]}"#;
    let set: SetFlag = |flags, _| {
        *flags = Selection {
            suite: Some("v1.35.0".into()),
            focus: list("flag"),
            skip: list("flag"),
            env: pair("A", "flag"),
            labels: pair("cni", "flag"),
            processes: Some(3),
            flake_attempts: Some(1),
            ..Selection::default()
        };
    };
    let loaded = load(Some(&merged(base_file(), own)), Selection::default(), set).await.unwrap();
    let [plain, own] = &loaded.run.targets[..] else { panic!() };
    assert_eq!(plain.suite.skip, ["all", "flag"]);
    assert_eq!(own.suite.skip, ["own", "also", "flag"]);
    assert_eq!(json!(own.suite.env), json!({"A": "flag", "B": "own"}));
    assert_eq!(own.suite.args, [""; 0]);
    for (target, release) in loaded.run.targets.iter().zip(&loaded.releases) {
        assert_eq!(target.suite.focus, ["flag"]);
        assert_eq!(target.labels["cni"], "flag");
        assert_eq!(release.release.as_deref(), Some("v1.35.0"));
    }
    let sizes: Vec<_> =
        loaded.run.clusters.iter().map(|cluster| (cluster.workers, cluster.processes)).collect();
    assert_eq!(sizes, [(1, 3), (2, 3)]);
}

#[tokio::test]
async fn only_a_suite_or_a_filter_adds_the_suite_to_plugins() {
    let file = merged(base_file(), r#"{"suite": null, "plugins": [{"path": "p"}]}"#);
    let cases: [(SetFlag, bool); 4] = [
        (|s, _| s.env = pair("A", "b"), true),
        (|_, o| o.pods = Some(PodOverrides { namespace: None, image: None }), true),
        (|s, _| s.focus = list("a"), false),
        (|s, _| s.suite = Some("v1.36.2".into()), false),
    ];
    for (set, is_alone) in cases {
        assert_eq!(
            load(Some(&file), Selection::default(), set).await.unwrap().plugins.is_alone,
            is_alone
        );
    }
}

#[tokio::test]
async fn an_error_names_the_flag_or_the_line_that_gave_the_value() {
    let file = merged(base_file(), r#"{"suite": {"skip": ["b("]}}"#);
    let error = load(Some(&file), Selection::default(), |flags, options| {
        flags.skip = list("c)");
        flags.env = pair("1_TOKEN", "hunter2hunter2");
        flags.specs = list(" ");
        options.confirm_specs = Some(81);
    });
    let error = error.await.unwrap_err().to_string();
    for part in [
        "error: suite.skip: not a Go regular expression",
        "error: --skip 'c)': not a Go regular expression",
        "error: --env: an environment variable cannot be named \"1_TOKEN\"",
        "error: --spec ' ': the value is empty",
        "error: --confirm-specs: 81 is not between 1 and 80",
        "run.yaml: 1 error",
    ] {
        assert!(error.contains(part), "no {part:?} in {error}");
    }
    assert!(!error.contains("hunter2"), "{error}");
}
