use std::fs;

use super::*;

/// Writes a kubeconfig from `(context, cluster, server)` entries. The first entry is the current context.
fn kubeconfig(path: &Path, contexts: &[(&str, &str, &str)]) -> PathBuf {
    let list =
        |render: fn(&(&str, &str, &str)) -> String| contexts.iter().map(render).collect::<String>();
    let text = format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: {}\ncontexts:\n{}clusters:\n{}",
        contexts[0].0,
        list(|(name, cluster, _)| format!(
            "- {{name: {name}, context: {{cluster: '{cluster}'}}}}\n"
        )),
        list(|(_, name, server)| format!(
            "- {{name: '{name}', cluster: {{server: '{server}'}}}}\n"
        )),
    );
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    path.to_owned()
}

fn resolve_flags(kubeconfig: &[&Path], context: &[&str]) -> Result<Vec<ChosenCluster>, Error> {
    resolve_cluster_flags(&ClusterSelection {
        kubeconfig: kubeconfig.iter().map(|path| path.to_path_buf()).collect(),
        context: context.iter().map(|name| (*name).to_owned()).collect(),
    })
}

fn names_and_contexts(chosen: &[ChosenCluster]) -> Vec<(&str, &str)> {
    chosen.iter().map(|cluster| (cluster.name.as_str(), cluster.context.as_str())).collect()
}

#[test]
fn each_kubeconfig_or_context_is_a_cluster() {
    let home = tempfile::tempdir().unwrap();
    let east =
        kubeconfig(&home.path().join("east.yaml"), &[("admin", "kubernetes", "https://e:1")]);
    let west =
        kubeconfig(&home.path().join("west.yaml"), &[("admin", "kubernetes", "https://w:1")]);
    let lab = kubeconfig(
        &home.path().join("lab"),
        &[("a", "one", "https://a:1"), ("b", "two", "https://b:1"), ("c", "three", "https://c:1")],
    );
    let both = resolve_flags(&[&east, &west], &[]).unwrap();
    assert_eq!(names_and_contexts(&both), [("east", "admin"), ("west", "admin")]);
    assert_eq!(both[0].kubeconfig.as_ref(), Some(&east));
    assert_eq!(
        names_and_contexts(&resolve_flags(&[&east], &[]).unwrap()),
        [("kubernetes", "admin")]
    );
    assert_eq!(
        names_and_contexts(&resolve_flags(&[&east, &west], &["admin"]).unwrap()),
        names_and_contexts(&both)
    );
    assert_eq!(
        names_and_contexts(&resolve_flags(&[&lab], &["c", "a"]).unwrap()),
        [("three", "c"), ("one", "a")]
    );
    let pairs = resolve_flags(&[&lab, &east], &["b", "admin"]).unwrap();
    assert_eq!(names_and_contexts(&pairs), [("two", "b"), ("kubernetes", "admin")]);
}

#[test]
fn mistakes_are_explained() {
    let home = tempfile::tempdir().unwrap();
    let lab = kubeconfig(
        &home.path().join("lab"),
        &[("a", "one", "https://a:1"), ("again", "two", "https://a:1/")],
    );
    let other = kubeconfig(&home.path().join("other"), &[("a", "one", "https://o:1")]);
    let text = |kubeconfig: &[&Path], context: &[&str]| {
        resolve_flags(kubeconfig, context).unwrap_err().to_string()
    };
    let same = text(&[&lab], &["a", "again"]);
    assert!(same.contains("`a` and `again` point to the same API server, https://a:1"), "{same}");
    let unknown = text(&[&lab], &["b"]);
    assert!(unknown.contains("has no context `b`"), "{unknown}");
    assert!(!unknown.contains("``"), "{unknown}");
    let missing = text(&[&home.path().join("nowhere")], &[]);
    assert!(missing.contains("cannot read the kubeconfig"), "{missing}");
    let count_mismatch = text(&[&lab, &other], &["a", "b", "c"]);
    assert!(
        count_mismatch.contains("a context for each of the 2 kubeconfigs, got 3"),
        "{count_mismatch}"
    );
}

#[test]
fn names_are_unique_and_valid_in_a_run_file() {
    let entry = |cluster: &str, file: &str, context: &str| ResolvedContext {
        files: vec![file.into()],
        context: context.to_owned(),
        cluster: cluster.to_owned(),
        server: any_server(),
    };
    let same = entry("kubernetes", "/a/config", "admin");
    assert_eq!(unique_names(&[same.clone(), same.clone()]), ["kubernetes", "kubernetes-2"]);
    let other = entry("kubernetes", "/b/config", "other");
    assert_eq!(unique_names(&[same, other]), ["admin", "other"]);
    let long = "x".repeat(80);
    let twice = number_duplicates(vec![sanitize_name(&long), sanitize_name(&long)]);
    assert_eq!(twice.iter().map(String::len).collect::<Vec<_>>(), [63, 63]);
    for (text, expected) in [
        ("arn:aws:eks:eu-west-1:1234:cluster/east", "east"),
        ("gke_project_europe-west1_one", "gke_project_europe-west1_one"),
        ("api-lab-example:6443", "api-lab-example-6443"),
        (":-é/", "cluster"),
        ("", "cluster"),
    ] {
        let name = sanitize_name(text);
        assert_eq!(name, expected);
        let file = format!(
            "apiVersion: multibeam.dev/v1\nkind: Run\nsuite: {{binary: ./x}}\n\
             targets: [{{name: t, clusters: [{{name: '{name}', kubeconfig: k}}]}}]\n"
        );
        multibeam_runfile::parse("run.yaml", &file).unwrap_or_else(|error| panic!("{error}"));
    }
}

fn any_server() -> multibeam_kubernetes::Server {
    let home = tempfile::tempdir().unwrap();
    let file = kubeconfig(&home.path().join("k"), &[("a", "one", "https://a:1")]);
    let access = ClusterAccess { cluster: String::new(), kubeconfig: Some(file), context: None };
    resolve_context(&access).unwrap().server
}
