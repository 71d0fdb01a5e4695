//! Tests the checks of spec requirements against a fake API server without nodes or controllers.

use std::time::Duration;

use http::Method;
use multibeam_kubernetes::checkup::{run_active_checks, run_read_only_checks};
use multibeam_kubernetes::doctor::capacity::PodAllowance;
use multibeam_kubernetes::probe::ProbeSettings;
use multibeam_probe::needs::Checkup;
use serde_json::json;

use crate::fake_server::{FakeApiServer, FakeServerAccess, Reply};

const LONG_TIMEOUT: Duration = Duration::from_secs(600);

async fn run_checks(server: &FakeApiServer) -> Checkup {
    let (patience, poll) = (Duration::from_millis(20), Duration::from_millis(5));
    let settings = ProbeSettings {
        patience,
        poll,
        deadline: LONG_TIMEOUT,
        ..ProbeSettings::new("agnhost:1".into(), None, None)
    };
    let outcome = run_active_checks(
        &server.connect().await,
        &settings,
        &PodAllowance::default(),
        &Default::default(),
        std::future::pending(),
    )
    .await;
    assert_eq!(outcome.namespace_remaining_after(LONG_TIMEOUT).await, None);
    outcome.checkup
}

fn proof<'a>(checkup: &'a Checkup, id: &str) -> Option<&'a str> {
    checkup.unmet.iter().find(|unmet| unmet.need_id == id).map(|unmet| unmet.proof.as_str())
}

#[tokio::test]
async fn nothing_is_claimed_if_the_namespace_never_gets_ready() {
    let checkup = run_checks(&FakeApiServer::start().await).await;
    assert_eq!((checkup.met.len(), checkup.unmet), (0, Vec::new()));
    assert_eq!(checkup.unchecked["controller-cronjob"], "a new namespace gets no root certificate");
}

#[tokio::test]
async fn one_checkup_reports_met_unmet_and_unchecked_requirements() {
    let server = FakeApiServer::start().await;
    let hook = json!({"name": "mirror.example", "rules": [{"resources": ["pods"]}]});
    server.objects(|objects| {
        objects.put(
            "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/mirror",
            json!({"webhooks": [hook]}),
        );
    });
    server.on(|request, _| match request.path.rsplit('/').next()? {
        "kube-root-ca.crt" => Some(Reply::json(200, &json!({}))),
        "metrics" => Some(Reply::failure(403, "Forbidden", r#"User "u" cannot get path"#)),
        "pods" if request.method == Method::POST => {
            let mut pod = request.body.clone();
            pod["spec"]["containers"][0]["imagePullPolicy"] = json!("Always");
            Some(Reply::json(201, &pod))
        }
        _ => None,
    });
    let checkup = run_checks(&server).await;
    assert!(checkup.met.contains("api-batch/v1/cronjobs"), "{checkup:?}");
    assert_eq!(proof(&checkup, "controller-cronjob"), Some("a CronJob that is due gets no Job"));
    let change = "a pod in a dry run got spec.containers[main].imagePullPolicy=Always; pods pass through the webhook mirror.example";
    assert_eq!(proof(&checkup, "changed-images"), Some(change));
    assert!(checkup.unchecked["plugin-Priority"].contains("cannot get path"));
    assert_eq!(server.log().iter().filter(|request| request.path == "/metrics").count(), 1);
}

#[tokio::test]
async fn a_run_reports_doctor_findings_except_those_caused_by_its_specs() {
    let server = FakeApiServer::start().await;
    let broken = json!({"status": {"conditions": [{"type": "Available", "status": "False"}]}});
    server.objects(|objects| {
        for name in ["v1beta1.metrics.k8s.io", "v1alpha1.wardle.example.com"] {
            objects.put(
                &format!("/apis/apiregistration.k8s.io/v1/apiservices/{name}"),
                broken.clone(),
            );
        }
    });
    let cluster = server.connect().await;
    assert_eq!(
        proof(&run_read_only_checks(&cluster, None, true).await, "nodes"),
        Some("the cluster has no node")
    );
    let later = run_read_only_checks(&cluster, None, false).await;
    assert_eq!(
        proof(&later, "api-services"),
        Some("API services are not available: v1beta1.metrics.k8s.io")
    );
    assert_eq!(proof(&later, "nodes"), None);
}
