//! Tests the detection of a suite's missing dependencies on the host.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use multibeam_kubernetes::host::{SuiteHostCheck, check_host_for_official_suite};

#[test]
fn a_missing_loader_or_an_old_glibc_is_named() {
    let binary = fs::read("/bin/sleep").unwrap();
    assert_eq!(SuiteHostCheck::for_binary(Path::new("/bin/sleep")).check_loadable(), None);
    let file = tempfile::NamedTempFile::new().unwrap();
    for (old, new, expected) in
        [("/ld-linux", "/ld-other", "needs the loader"), ("GLIBC_2.", "GLIBC_9.", "GLIBC_9.")]
    {
        let at = binary.windows(old.len()).position(|bytes| bytes == old.as_bytes()).unwrap();
        let changed = [&binary[..at], new.as_bytes(), &binary[at + old.len()..]].concat();
        fs::write(file.path(), changed).unwrap();
        let reported = SuiteHostCheck::for_binary(file.path()).check_loadable().unwrap();
        assert!(
            reported.what.contains(expected) && reported.todo.contains("--in-cluster"),
            "{reported:?}"
        );
    }
    for other in [&b"#!/bin/sh\n"[..], b"", &binary[..100]] {
        fs::write(file.path(), other).unwrap();
        assert_eq!(SuiteHostCheck::for_binary(file.path()).check_loadable(), None);
    }
}

#[test]
fn programs_are_looked_for_as_the_suite_does() {
    let mut env = BTreeMap::from([("PATH".to_owned(), "/nowhere".to_owned())]);
    let missing = |args: &[&str], env: &BTreeMap<String, String>| -> Vec<String> {
        let args: Vec<String> = args.iter().map(ToString::to_string).collect();
        let check = SuiteHostCheck {
            binary: Path::new("x"),
            directory: Path::new("/bin"),
            args: &args,
            env,
        };
        assert_eq!(check.missing_programs(|_| false), []);
        let reported = check.missing_programs(|_| true);
        reported.iter().map(|finding| finding.what.split('`').nth(1).unwrap().to_owned()).collect()
    };
    assert_eq!(missing(&[], &env), ["kubectl", "diff"]);
    assert!(
        check_host_for_official_suite(&env)
            .iter()
            .any(|finding| finding.todo.contains("diffutils"))
    );
    assert_eq!(missing(&["--kubectl-path=./sh"], &env), ["diff"]);
    env.insert("KUBECTL_EXTERNAL_DIFF".to_owned(), "/bin/sh -e".to_owned());
    assert_eq!(missing(&["--kubectl-path=./sh", "-kubectl-path", "./gone"], &env), ["./gone"]);
}
