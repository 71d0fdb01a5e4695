use super::*;

#[test]
fn a_number_is_a_release_and_anything_else_a_file() {
    for text in ["v1.36.2", "1.36.2", "1.36"] {
        let Ok(Suite::Release(release)) = parse_suite(text) else { panic!("{text}") };
        assert_eq!(release, format!("v{}", text.trim_start_matches('v')));
    }
    assert!(parse_suite("./v1.36.2").is_err(), "there is no such file");
    assert!(parse_suite("my.test").is_err());
}

#[test]
fn each_target_is_described_in_one_line() {
    let known = |name: &str| ClusterEntry {
        kubeconfig: Some(name.to_owned()),
        name: String::from(name),
        ..ClusterEntry::default()
    };
    let (a, b, c) = (known("a"), known("b"), known("c"));
    let mut described =
        RunFromFlags { mode: Some(Mode::CertifiedConformance), ..RunFromFlags::default() };
    let text = describe_target(&described, "v1.36.2", &[&a, &b, &c]);
    assert_eq!(text, "v1.36.2: all conformance tests, for certification, on a, b and c");
    described.suite = Some(Suite::Release("v1.36.1".to_owned()));
    let text = describe_target(&described, "v1.36.2", &[&a]);
    assert_eq!(text, "v1.36.2: all conformance tests of v1.36.1, for certification, on a");
    (described.mode, described.suite) = (None, Some(Suite::Binary("/my.test".to_owned())));
    let text = describe_target(
        &described,
        "my",
        &[&ClusterEntry { name: String::from("local"), ..ClusterEntry::default() }],
    );
    assert_eq!(text, "my: all specs of /my.test, on no cluster");
}

#[test]
fn a_saved_file_names_kubeconfigs_beside_it_and_replaces_nothing() {
    let here = tempfile::tempdir().unwrap();
    let one = ChosenCluster {
        name: "a".to_owned(),
        kubeconfig: Some(here.path().join("sub/east.yaml")),
        context: "c".to_owned(),
    };
    let saved = here.path().join("run.yaml");
    assert_eq!(kubeconfig_path(&one, Some(&saved)).unwrap(), "./sub/east.yaml");
    let elsewhere = here.path().join("other/run.yaml");
    assert!(kubeconfig_path(&one, Some(&elsewhere)).unwrap().starts_with('/'));
    save(&saved, "a").unwrap();
    save(&saved, "a").unwrap();
    assert_eq!(save(&saved, "b").unwrap_err().kind(), ErrorKind::Input);
    assert_eq!(std::fs::read_to_string(&saved).unwrap(), "a");
}
