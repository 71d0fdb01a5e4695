use super::*;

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
fn each_target_is_described_in_one_line() {
    let cluster = |name: &str| ClusterEntry {
        kubeconfig: Some(name.to_owned()),
        name: String::from(name),
        ..ClusterEntry::default()
    };
    let (a, b, c) = (cluster("a"), cluster("b"), cluster("c"));
    let mut flags =
        RunFromFlags { mode: Some(Mode::CertifiedConformance), ..RunFromFlags::default() };
    let text = describe_target(&flags, "v1.36.2", &[&a, &b, &c]);
    assert_eq!(text, "v1.36.2: all conformance tests, for certification, on a, b and c");
    flags.suite = Some(SuiteChoice::Release("v1.36.1".to_owned()));
    let text = describe_target(&flags, "v1.36.2", &[&a]);
    assert_eq!(text, "v1.36.2: all conformance tests of v1.36.1, for certification, on a");
    (flags.mode, flags.suite) = (None, Some(SuiteChoice::Binary("/my.test".to_owned())));
    let text = describe_target(
        &flags,
        "my",
        &[&ClusterEntry { name: String::from("local"), ..ClusterEntry::default() }],
    );
    assert_eq!(text, "my: all specs of /my.test, on no cluster");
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
