use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::private::replace_in_kubeconfigs;
use super::*;

const SAMPLE_KUBECONFIG: &str = "
apiVersion: v1
kind: Config
current-context: one
contexts:
- {name: one, context: {cluster: c1, user: u1, namespace: here}}
- {name: two, context: {cluster: c2, user: u2}}
- {name: lost-cluster, context: {cluster: nowhere, user: u1}}
- {name: lost-user, context: {cluster: c1, user: nobody}}
- {name: anonymous, context: {cluster: c1, user: ''}}
- {name: no-server, context: {cluster: c3, user: u1}}
clusters:
- {name: c1, cluster: {server: 'https://one:6443', certificate-authority: pki/ca.crt}}
- {name: c2, cluster: {server: 'https://two:6443'}}
- {name: c3, cluster: {}}
users:
- name: u1
  user: {client-certificate: pki/me.crt, client-key: /abs/me.key}
- name: u2
  user: {token: top-secret-token, exec: {command: ./bin/login, args: [a], env: [{name: K, value: v}]}}
";

fn access(dir: &Path, context: Option<&str>) -> ClusterAccess {
    let file = dir.join("config");
    fs::write(&file, SAMPLE_KUBECONFIG).unwrap();
    ClusterAccess {
        cluster: "lab".into(),
        kubeconfig: Some(file),
        context: context.map(Into::into),
    }
}

fn load_error(dir: &Path, context: &str) -> String {
    match access(dir, Some(context)).load_context() {
        Ok(_) => panic!("{context} was accepted"),
        Err(error) => error.to_string(),
    }
}

#[test]
fn the_private_copy_has_one_context_absolute_paths_and_mode_600() {
    let dir = tempfile::tempdir().unwrap();
    let out = tempfile::tempdir().unwrap();
    let path = write_private_copy(&access(dir.path(), None), out.path()).unwrap();
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

    let copy = Kubeconfig::read_from(&path).unwrap();
    assert_eq!(copy.current_context.as_deref(), Some("one"));
    assert_eq!((copy.contexts.len(), copy.clusters.len(), copy.auth_infos.len()), (1, 1, 1));
    let ca = copy.clusters[0].cluster.as_ref().unwrap().certificate_authority.clone().unwrap();
    assert_eq!(Path::new(&ca), dir.path().join("pki/ca.crt"));
    let user = copy.auth_infos[0].auth_info.as_ref().unwrap();
    assert_eq!(Path::new(user.client_certificate.as_ref().unwrap()), dir.path().join("pki/me.crt"));
    assert_eq!(user.client_key.as_deref(), Some("/abs/me.key"));
    let text = fs::read_to_string(&path).unwrap();
    assert!(!text.contains("top-secret-token") && !text.contains("two"), "{text}");
    assert!(text.contains("\"namespace\": \"here\""), "{text}");
}

#[test]
fn the_private_copy_keeps_tokens_and_exec_plugins_and_is_written_again() {
    let dir = tempfile::tempdir().unwrap();
    let out = tempfile::tempdir().unwrap();
    fs::write(out.path().join("kubeconfig.partial"), "left by a killed worker").unwrap();
    for _ in 0..2 {
        let path = write_private_copy(&access(dir.path(), Some("two")), out.path()).unwrap();
        let text = fs::read_to_string(path).unwrap();
        assert!(text.contains("top-secret-token"), "{text}");
        assert!(text.contains(&format!("{}/./bin/login", dir.path().display())), "{text}");
    }
    assert!(!out.path().join("kubeconfig.partial").exists());
}

#[test]
fn the_error_for_a_missing_context_lists_the_available_ones() {
    let dir = tempfile::tempdir().unwrap();
    let text = load_error(dir.path(), "three");
    assert!(text.contains("cluster `lab`") && text.contains("no context `three`"), "{text}");
    assert!(text.contains("`one`, `two`"), "{text}");
}

#[test]
fn servers_are_compared_by_url_proxy_and_credentials() {
    let dir = tempfile::tempdir().unwrap();
    let server = |context| resolve_server(&access(dir.path(), Some(context))).unwrap();
    assert_eq!(server("two"), server("two"));
    assert_ne!(server("one"), server("anonymous"), "a gateway may go by the credentials");
    assert_ne!(server("one"), server("two"));
    assert_eq!(server("one").to_string(), "https://one:6443");
    let file = dir.path().join("config");
    let proxied = SAMPLE_KUBECONFIG
        .replace("'https://two:6443'", "'https://one:6443/', proxy-url: 'http://p'")
        .replace("user: u2}", "user: u1}");
    fs::write(&file, proxied).unwrap();
    let two = Some("two".into());
    let two = ClusterAccess { cluster: "lab".into(), kubeconfig: Some(file), context: two };
    let proxied = resolve_server(&two).unwrap();
    assert_eq!(proxied.to_string(), "https://one:6443");
    assert_ne!(proxied, server("one"), "another network");
}

#[test]
fn a_server_is_shown_without_credentials() {
    for (url, shown) in [
        ("https://me:p@ss/word@a:6443/k8s?token=t", "https://a:6443/k8s"),
        ("me:password@a:8080#t", "a:8080"),
        ("https://me:pass?word@a", "https://…"),
    ] {
        let server = Server { url: url.to_owned(), proxy: None, tls_name: None, login: [0; 32] };
        assert_eq!(server.to_string(), shown);
    }
}

#[test]
fn incomplete_contexts_say_what_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    assert!(load_error(dir.path(), "lost-cluster").contains("there is no cluster `nowhere`"));
    assert!(load_error(dir.path(), "lost-user").contains("there is no user `nobody`"));
    assert!(load_error(dir.path(), "no-server").contains("has no `server`"));
    assert!(access(dir.path(), Some("anonymous")).load_context().is_ok());
}

#[test]
fn unreadable_and_invalid_files_are_named_without_their_content() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("nothing-here");
    let access =
        ClusterAccess { cluster: "lab".into(), kubeconfig: Some(file.clone()), context: None };
    let error = access.load_context().err().unwrap();
    assert!(matches!(error, ClusterError::UnreadableKubeconfig { .. }), "{error}");
    assert!(error.to_string().contains(file.to_str().unwrap()));

    fs::write(&file, "users:\n- name: u\n  user: {token: [top-secret-token}\n").unwrap();
    let error = access.load_context().err().unwrap();
    assert!(matches!(error, ClusterError::InvalidKubeconfig { line: Some(3), .. }), "{error:?}");
    assert!(!format!("{error} {error:?}").contains("top-secret"), "{error:?}");

    fs::write(&file, "").unwrap();
    let error = access.load_context().err().unwrap();
    assert!(matches!(error, ClusterError::NoCurrentContext { .. }), "{error}");
}

#[test]
fn the_first_file_that_sets_a_value_wins_in_a_merge() {
    let dir = tempfile::tempdir().unwrap();
    let files = ["gone", "first", "second"].map(|name| dir.path().join(name));
    // `kubectl config unset current-context` leaves an empty one.
    let first = "{current-context: '', users: [{name: me, user: {tokenFile: t}}]}";
    fs::write(&files[1], first).unwrap();
    let second = "{current-context: two, users: [{name: me, user: {token: other}}, {name: you}]}";
    fs::write(&files[2], second).unwrap();
    let access = ClusterAccess { cluster: "lab".into(), kubeconfig: None, context: None };
    let (merged, read) = access.merge_files(&files, true).unwrap();
    assert_eq!(merged.current_context.as_deref(), Some("two"));
    let users: Vec<_> = merged.auth_infos.iter().map(|user| user.name.as_str()).collect();
    assert_eq!(users, ["me", "you"]);
    let file = merged.auth_infos[0].auth_info.as_ref().unwrap().token_file.clone();
    assert_eq!(file.as_deref(), dir.path().join("t").to_str());
    assert_eq!(read, files[1..]);
    assert!(access.merge_files(&files, false).is_err());
}

#[test]
fn renewed_tokens_replace_old_ones_and_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    let (file, link) = (dir.path().join("config"), dir.path().join("link"));
    fs::write(&file, "# mine\nid: old-1\nrefresh: old-2\n").unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    std::os::unix::fs::symlink(&file, &link).unwrap();
    let files = [link.clone()];
    replace_in_kubeconfigs(&files, &[("old-1", "new-1"), ("old-2", "old-2")]).unwrap();
    assert_eq!(fs::read_to_string(&file).unwrap(), "# mine\nid: new-1\nrefresh: old-2\n");
    assert!(link.is_symlink(), "the link itself was replaced");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o640);
    assert!(!dir.path().join("config.lock").exists());

    let utf16 = "\u{feff}id: old-1\n".encode_utf16().flat_map(u16::to_le_bytes);
    fs::write(&file, Vec::from_iter(utf16)).unwrap();
    replace_in_kubeconfigs(&files, &[("old-1", "new-1")]).unwrap();
    assert_eq!(fs::read_to_string(&file).unwrap(), "id: new-1\n");

    // A lock file means that kubectl is writing the kubeconfig.
    fs::write(dir.path().join("config.lock"), "").unwrap();
    assert!(
        replace_in_kubeconfigs(&files, &[("new-1", "new-3")])
            .unwrap_err()
            .to_string()
            .contains("exists")
    );
    assert!(replace_in_kubeconfigs(&files, &[("elsewhere", "x")]).is_err());
}

/// kubectl 1.34 uses the context `two` in each of these files.
#[test]
fn what_kubectl_reads_is_read_the_same_way() {
    let dir = tempfile::tempdir().unwrap();
    let access = access(dir.path(), None);
    let chosen = SAMPLE_KUBECONFIG.replace("current-context: one", "current-context: two");
    let with_user = |user: &str| format!("{chosen}- {user}\n");
    for text in [
        format!("{SAMPLE_KUBECONFIG}current-context: two\n"),
        chosen.replace("{server: 'https://two:6443'}", "{server: old, server: 'https://two:6443'}"),
        chosen.replace("contexts:\n", "contexts:\n- {name: later, context: {namespace: a}}\n-\n"),
        chosen.replace("args: [a]", "interactiveMode: '', provideClusterInfo: null, args: [a]"),
        with_user("{user: {exec: {interactiveMode: Sometimes, env: [{name: A, value: null}]}}}"),
        with_user("{name: u3, user: {auth-provider: {config: null}, extensions: [{name: x}]}}"),
        format!("{chosen}---\ncontexts: none\n"),
    ] {
        fs::write(dir.path().join("config"), &text).unwrap();
        let selected = access.load_context().unwrap_or_else(|error| panic!("{error} in {text}"));
        assert_eq!((&*selected.context, &*selected.server), ("two", "https://two:6443"), "{text}");
        assert_eq!(selected.user().exec.unwrap().args.unwrap(), ["a"], "{text}");
    }
}

fn write_private_copy(access: &ClusterAccess, dir: &Path) -> Result<PathBuf, ClusterError> {
    private::write_kubeconfig(&access.cluster, &access.load_context()?.kubeconfig, dir)
}
