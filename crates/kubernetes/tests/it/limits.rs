//! Kubeconfigs, their files, and their plugins cannot use up memory or time.

use std::fs::{self, File};
use std::process::Command;

use multibeam_kubernetes::kubeconfig::resolve_context;
use multibeam_kubernetes::{ClusterAccess, ClusterError};

use crate::fake_server::{FakeApiServer, FakeServerAccess, connect_error, long_timeouts};

fn access_for(path: impl Into<std::path::PathBuf>) -> ClusterAccess {
    ClusterAccess { cluster: "lab-a".into(), kubeconfig: Some(path.into()), context: None }
}

/// A kubeconfig with `count` contexts, each with certificates of the usual size.
fn contexts(count: usize) -> String {
    let data = "QUJD".repeat(500);
    let list = |entry: &dyn Fn(usize) -> String| (0..count).map(entry).collect::<String>();
    format!(
        "current-context: c0\ncontexts:\n{}clusters:\n{}users:\n{}",
        list(&|n| format!("- {{name: c{n}, context: {{cluster: c{n}, user: c{n}}}}}\n")),
        list(&|n| format!(
            "- {{name: c{n}, cluster: {{server: 'https://c{n}', certificate-authority-data: {data}}}}}\n"
        )),
        list(&|n| format!(
            "- {{name: c{n}, user: {{client-certificate-data: {data}, client-key-data: {data}}}}}\n"
        )),
    )
}

#[test]
fn large_kubeconfigs_and_those_of_powershell_are_read() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let utf16 =
        format!("\u{feff}{}", contexts(1)).encode_utf16().flat_map(u16::to_le_bytes).collect();
    for content in [contexts(1000).into_bytes(), utf16] {
        fs::write(file.path(), content).unwrap();
        assert_eq!(
            resolve_context(&access_for(file.path())).unwrap().server.to_string(),
            "https://c0"
        );
    }
}

#[test]
fn a_huge_or_endless_kubeconfig_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (huge, pipe) = (dir.path().join("huge"), dir.path().join("pipe"));
    File::create(&huge).unwrap().set_len(8 << 30).unwrap();
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    for (path, expected) in
        [(huge, "16 MiB"), ("/dev/zero".into(), "16 MiB"), (pipe, "did not end")]
    {
        let error = resolve_context(&access_for(path)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn slow_aliases_and_nesting_are_limited() {
    let aliases = |name: &str, count: usize| vec![format!("*{name}"); count].join(",");
    let levels = (1..12).map(|n| format!("a{n}: &a{n} [{}]\n", aliases(&format!("a{}", n - 1), 9)));
    let laughs = format!("a0: &a0 [x]\n{}", levels.collect::<String>());
    let wide = format!(
        "a: &a {}\nb: &b [{}]\nc: [{}]\n",
        "x".repeat(1 << 20),
        aliases("a", 45),
        aliases("b", 45)
    );
    let deep = format!("a: {}{}\n", "[".repeat(100_000), "]".repeat(100_000));
    let file = tempfile::NamedTempFile::new().unwrap();
    for bomb in [laughs, wide, deep] {
        // Extensions are kept, so they are expanded.
        let inner: String = bomb.lines().map(|line| format!("    {line}\n")).collect();
        let text = format!("{}extensions:\n- name: e\n  extension:\n{inner}", contexts(1));
        fs::write(file.path(), text).unwrap();
        let error = resolve_context(&access_for(file.path())).unwrap_err();
        assert!(matches!(error, ClusterError::InvalidKubeconfig { .. }), "{error}");
    }
}

#[tokio::test]
async fn files_and_plugins_of_a_kubeconfig_are_limited() {
    let server = FakeApiServer::start().await;
    let plugin = |script: &str| {
        format!(
            "{{exec: {{apiVersion: client.authentication.k8s.io/v1, command: /bin/sh, args: [-c, '{script}'], provideClusterInfo: true}}}}"
        )
    };
    for user in [
        "{tokenFile: /dev/zero}".to_owned(),
        "{client-certificate: /dev/zero, client-key: ca.crt}".to_owned(),
        "{client-certificate: ca.crt, client-key: /dev/zero}".to_owned(),
        "{auth-provider: {name: oidc, config: {idp-issuer-url: 'https://127.0.0.1:1', client-id: c, refresh-token: r, idp-certificate-authority: /dev/zero}}}".to_owned(),
        plugin("exec yes"),
        plugin("exec yes >&2"),
    ] {
        let error = connect_error(&server.access(&user), long_timeouts()).await.to_string();
        assert!(error.contains("the limit of"), "{user}: {error}");
    }
    for user in ["{token: sesame}".to_owned(), plugin("true")] {
        let access = server.access(&user);
        let path = access.kubeconfig.as_ref().unwrap();
        fs::write(path, fs::read_to_string(path).unwrap().replace("ca.crt", "/dev/zero")).unwrap();
        let error = connect_error(&access, long_timeouts()).await.to_string();
        assert!(error.contains("the limit of"), "{user}: {error}");
    }
}
