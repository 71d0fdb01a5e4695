//! The versions, sizes, and quirks of managed clusters, and of clusters in containers.

use multibeam_apiserver::Reply;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::{Cluster, Lab, target};

fn kubeconfig_flags(clusters: &[Cluster<'_>]) -> String {
    let flag = |cluster: &Cluster<'_>| {
        // Clusters are named after their contexts.
        let text = std::fs::read_to_string(&cluster.kubeconfig).unwrap();
        std::fs::write(&cluster.kubeconfig, text.replace(": lab", &format!(": {}", cluster.name)))
            .unwrap();
        format!(" --kubeconfig {}", cluster.kubeconfig.display())
    };
    clusters.iter().map(flag).collect()
}

#[test]
fn slow_builds_of_one_release_share_the_specs_only_if_a_run_file_says_so() {
    let lab = Lab::new();
    let clusters = [("east", 12), ("west", 13)].map(|(name, build)| {
        let cluster = lab.cluster(name);
        cluster.server.objects(|objects| objects.git_version = format!("v1.38.0-gke.{build}"));
        cluster
    });
    let suite = GeneratedSuite::new(&[it("a", &["meet=east,west"]), it("b", &["meet=east,west"])]);
    let run_as_one_target = |certified: bool| {
        suite.run_file(|file| {
            file.set(&["certified"], certified).target_json(target("gke", &clusters.each_ref()))
        });
        suite.output("run -f run.yaml", if certified { 4 } else { 0 })
    };
    assert!(run_as_one_target(false).contains("they share the specs"));
    assert_eq!(suite.runs_of("It").len(), 2);
    assert!(
        run_as_one_target(true)
            .contains("in a certified run, all clusters of a target must have one version")
    );

    let output = suite.output(&format!("run --suite ./s.test{}", kubeconfig_flags(&clusters)), 0);
    assert!(
        output.contains("because their builds differ") && output.contains("--save"),
        "{output}"
    );
    assert_eq!(suite.runs_of("It").len(), 2 + 4);
}

#[test]
fn a_version_without_a_suite_gets_the_newest_patch_of_the_release_that_it_serves() {
    let tags = ["v1.32.9", "v1.32.13", "v1.32.14-rc.0", "v1.33.0", "v1.33.3"];
    let digest = |index: usize| index.to_string().repeat(64);
    let images = tags.iter().enumerate().map(|(index, tag)| {
        json!({"mediaType": "application/vnd.oci.image.manifest.v1+json", "size": 2,
            "digest": format!("sha256:{}", digest(index)),
            "annotations": {"org.opencontainers.image.ref.name": format!("localhost:1/conformance:{tag}")}})
    });
    let images: Vec<_> = images.collect();
    for (version, emulated, release, note) in [
        ("v1.32.100-akslts", "32", "v1.32.13", Some("the newest patch of its release")),
        ("v1.33.3-gke.1000", "32", "v1.32.13", Some("emulates v1.32")),
        ("v1.33.0-gke.1000", "33", "v1.33.0", None),
    ] {
        let (lab, suite) = (Lab::new(), GeneratedSuite::new(&[]));
        let cluster = lab.cluster("a");
        let answer =
            json!({"gitVersion": version, "emulationMajor": "1", "emulationMinor": emulated});
        cluster
            .server
            .on(move |request, _| (request.path == "/version").then(|| Reply::json(200, &answer)));
        suite
            .scratch
            .write("index.json", &json!({"schemaVersion": 2, "manifests": images}).to_string());
        let flags = kubeconfig_flags(std::slice::from_ref(&cluster));
        // The images have no content.
        let output = suite.start(&format!("run --mode quick --registry ./{flags}")).wait();
        let digest = digest(tags.iter().position(|tag| *tag == release).unwrap());
        assert!(output.stderr.contains(&digest), "{output:?}");
        assert_eq!(
            output.stderr.contains("so it gets") || output.stderr.contains("gets that of"),
            note.is_some()
        );
        assert!(output.stderr.contains(note.unwrap_or_default()), "{output:?}");
    }
}

/// The line of `plan` with the initial concurrency, for clusters of two nodes. All nodes report the same host, which
/// has `cpus` CPUs.
fn initial_concurrency_line(names: &[&'static str], cpus: u32, labels: &Value) -> String {
    let lab = Lab::new();
    let clusters = Vec::from_iter(names.iter().map(|name| lab.cluster(name)));
    let size = json!({"cpu": cpus.to_string(), "memory": format!("{}Gi", 4 * cpus), "pods": "110"});
    let status = json!({"allocatable": size, "nodeInfo": {"bootID": "one-boot"},
        "conditions": [{"type": "Ready", "status": "True"}]});
    for (cluster, name) in clusters.iter().flat_map(|cluster| [(cluster, "a"), (cluster, "b")]) {
        let node = json!({"metadata": {"labels": labels}, "status": status});
        cluster.server.objects(|objects| objects.put(&format!("/api/v1/nodes/{name}"), node));
    }
    let suite = GeneratedSuite::new(&[it("passes", &[])]);
    let output = suite.output(
        &format!("plan --suite ./s.test --processes auto{}", kubeconfig_flags(&clusters)),
        0,
    );
    output.lines().find(|line| line.contains("starting with")).expect(&output).to_owned()
}

#[test]
fn slow_initial_concurrency_follows_the_cpus_that_nodes_really_have() {
    let (kind, minikube) = (json!({}), json!({"minikube.k8s.io/name": "minikube"}));
    for (names, cpus, labels, limit) in [
        (&["a"][..], 32, &kind, 48),
        (&["a"], 32, &minikube, 6),
        (&["a"], 96, &kind, 55),
        (&["a", "b"], 96, &kind, 110),
        (&["a", "b", "c", "d", "e", "f"], 96, &kind, 144),
    ] {
        let line = initial_concurrency_line(names, cpus, labels);
        assert!(line.contains(&format!("starting with {limit} ")), "{line}");
    }
}

#[test]
fn initial_concurrency_is_low_on_a_full_cluster_whether_or_not_its_pods_can_be_read() {
    let (lab, suite) = (Lab::new(), GeneratedSuite::new(&[it("passes", &[])]));
    let cluster = lab.cluster("a");
    cluster.server.objects(|objects| {
        let size = json!({"cpu": "32", "memory": "128Gi", "pods": "110"});
        let status =
            json!({"allocatable": size, "conditions": [{"type": "Ready", "status": "True"}]});
        objects.put("/api/v1/nodes/a", json!({"status": status}));
        for number in 1..=3 {
            let containers = json!([{"name": "c", "resources": {"requests": {"cpu": "10"}}}]);
            let pod = json!({"spec": {"nodeName": "a", "containers": containers}});
            objects.put(&format!("/api/v1/namespaces/shop/pods/p{number}"), pod);
        }
    });
    for (mut refusals, basis) in [(1, "pods available"), (u32::MAX, "its pods cannot be read")] {
        cluster.server.on(move |request, _| {
            (request.path == "/api/v1/pods" && refusals > 0).then(|| {
                refusals -= 1;
                Reply::failure(429, "TooManyRequests", "later").retry_after("0")
            })
        });
        let flags = kubeconfig_flags(std::slice::from_ref(&cluster));
        let output = suite.output(&format!("plan --suite ./s.test --processes auto{flags}"), 0);
        for part in ["starting with 4 ", "(2.0 CPUs", basis] {
            assert!(output.contains(part), "{part}: {output}");
        }
    }
}

#[test]
fn webhooks_are_cleaned_up_although_aks_has_edited_them() {
    const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    let writer = |manager: &str, second: u32| {
        json!({"manager": manager, "operation": "Update", "time": format!("2026-01-01T00:00:0{second}Z"),
            "fieldsType": "FieldsV1", "fieldsV1": {"f:webhooks": {}}})
    };
    let (spec, enforcer) =
        (writer("e2e.test.mb-abcd-1-2-1", 0), |second| writer("admissionsenforcer", second));
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    for (name, writers) in [
        ("same-second", json!([enforcer(0), spec])),
        ("next-second", json!([spec, enforcer(1)])),
        ("of-a-user", json!([enforcer(0), writer("helm", 0)])),
    ] {
        let metadata =
            json!({"creationTimestamp": "2026-01-01T00:00:00Z", "managedFields": writers});
        cluster.server.objects(|objects| {
            objects.put(&format!("{WEBHOOKS}/{name}"), json!({"metadata": metadata}))
        });
    }
    GeneratedSuite::new(&[])
        .output(&format!("clean --yes --kubeconfig {}", cluster.kubeconfig.display()), 0);
    let has = |name| cluster.server.objects(|objects| objects.has(&format!("{WEBHOOKS}/{name}")));
    assert_eq!(["same-second", "next-second", "of-a-user"].map(has), [false, false, true]);
}
