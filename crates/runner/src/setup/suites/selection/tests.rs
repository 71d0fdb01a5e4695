use multibeam_runfile::{Mode, empty_run_file};
use multibeam_support::error::ErrorKind;
use multibeam_text::version::ClusterVersion;
use proptest::prelude::*;

use super::given::{SuiteChoice, parse_suite};
use super::targets::{
    ClusterEntry, TargetEntry, group_into_targets, kubeconfig_path, target_name_for_binary,
};
use super::without_file::{Implied, describe_target, save};
use super::*;

fn cluster(name: &str) -> ClusterEntry {
    ClusterEntry {
        name: name.to_owned(),
        kubeconfig: Some(name.to_owned()),
        ..ClusterEntry::default()
    }
}

#[test]
fn a_number_is_a_release_and_anything_else_a_file() {
    for text in ["v1.36.2", "1.36.2", "1.36"] {
        let Ok(SuiteChoice::Release(release)) = parse_suite(text) else { panic!("{text}") };
        assert_eq!(release, format!("v{}", text.trim_start_matches('v')));
    }
    assert!(parse_suite("./v1.36.2").is_err(), "there is no such file");
    assert!(parse_suite("my.test").is_err());
}

#[test]
fn clusters_of_one_version_share_a_target() {
    let clusters = [("east", "v1.36.2"), ("old", "v1.35.4+k3s1"), ("west", "v1.36.2")].map(
        |(name, version)| ClusterEntry {
            version: Some(ClusterVersion::parse(version)),
            ..cluster(name)
        },
    );
    let targets = group_into_targets(&Given::default(), &clusters);
    let sizes: Vec<_> =
        targets.iter().map(|target| (target.name.as_str(), target.clusters.len())).collect();
    assert_eq!(sizes, [("v1.35.4+k3s1", 1), ("v1.36.2", 2)]);
}

#[test]
fn a_target_is_named_after_its_binary() {
    for (path, name) in [
        ("./e2e/my.test", "my"),
        ("/b/e2e.test", "e2e"),
        ("_.x", "x"),
        ("ü", "suite"),
        ("run.test", "run-suite"),
    ] {
        assert_eq!(target_name_for_binary(path), name, "{path}");
    }
}

#[test]
fn each_target_is_described_in_one_line() {
    let target = |name: &str, clusters| TargetEntry { name: name.to_owned(), clusters };
    let with_suite = |suite| Given { suite: Some(suite), ..Given::default() };
    let certified = Implied { mode: Some(Mode::CertifiedConformance), ..Implied::default() };
    let text = describe_target(
        &Given::default(),
        &certified,
        &target("v1.36.2", ["a", "b", "c"].map(cluster).into()),
    );
    assert_eq!(text, "v1.36.2: all conformance tests, for certification, on a, b, and c");
    let given = with_suite(SuiteChoice::Release("v1.36.1".to_owned()));
    let text = describe_target(&given, &certified, &target("v1.36.2", vec![cluster("a")]));
    assert_eq!(text, "v1.36.2: all conformance tests of v1.36.1, for certification, on a");
    let given = with_suite(SuiteChoice::Binary("/my.test".to_owned()));
    let text = describe_target(
        &given,
        &Implied::default(),
        &target("my", vec![ClusterEntry::placeholder()]),
    );
    assert_eq!(text, "my: all specs of /my.test, on no cluster");
}

#[test]
fn a_saved_mode_means_the_same_without_the_flag() {
    for mode in Mode::ALL {
        let implied = Implied { mode: Some(mode), ..Implied::default() };
        let targets = group_into_targets(&Given::default(), &[cluster("a")]);
        let text = implied.patch(&Given::default(), &targets).to_run_file(true);
        assert!(
            text.ends_with("  - name: a\n    clusters:\n      - name: a\n        kubeconfig: a\n"),
            "{text}"
        );
        let [with, without] = [Some(mode), None].map(|mode| {
            multibeam_runfile::parse_bytes("saved", text.as_bytes(), mode).unwrap().run
        });
        assert_eq!(with.targets, without.targets);
        assert_eq!(with.certified, without.certified);
    }
}

#[test]
fn a_saved_run_file_uses_relative_kubeconfig_paths_and_overwrites_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = ChosenCluster {
        name: "a".to_owned(),
        kubeconfig: Some(dir.path().join("sub/east.yaml")),
        context: "c".to_owned(),
    };
    let saved = dir.path().join("run.yaml");
    assert_eq!(kubeconfig_path(&cluster, Some(&saved)).unwrap(), "./sub/east.yaml");
    let elsewhere = dir.path().join("other/run.yaml");
    assert!(kubeconfig_path(&cluster, Some(&elsewhere)).unwrap().starts_with('/'));
    save(&saved, "a").unwrap();
    save(&saved, "a").unwrap();
    assert_eq!(save(&saved, "b").unwrap_err().kind(), ErrorKind::Input);
    assert_eq!(std::fs::read_to_string(&saved).unwrap(), "a");
}

proptest! {
    /// Whatever the flags contain reaches the run as it was, also through a saved file.
    #[test]
    fn every_string_survives(text in "\\PC{1,20}|(?s).{1,9}|[ -~\\t\\n]{1,20}|[0-9.]{1,5}|true|~|\\$\\{x\\}") {
        prop_assume!(!text.trim().is_empty());
        let given = Given {
            env: [("A".to_owned(), text.clone())].into(),
            plugins: vec![text.clone()],
            specs: vec![text.clone()],
            ..Given::default()
        };
        let clusters = [ClusterEntry { context: Some(text.clone()), ..cluster("a") }];
        let patch = Implied::default().patch(&given, &group_into_targets(&given, &clusters));
        let direct = multibeam_runfile::read("flags", empty_run_file().as_bytes(), None, &patch);
        let saved = multibeam_runfile::read("saved", patch.to_run_file(false).as_bytes(), None, &Default::default());
        let has_control_character = text.contains(|c: char| c.is_control() && !"\n\t".contains(c));
for read in [direct, saved] {
if has_control_character { prop_assert!(read.found.to_string().contains("control character")); continue; }
            let target = &read.run.unwrap_or_else(|| panic!("{}", read.found)).targets[0];
            prop_assert_eq!(&target.suite.env["A"], &text);
            prop_assert_eq!(&target.suite.spec[0], &text);
            prop_assert_eq!(&read.plugins.entries[0].path, &text);
            prop_assert_eq!(target.clusters[0].context.as_ref(), Some(&text));
        }
    }
}
