//! `multibeam doctor`: checks whether clusters are ready for a suite.

use multibeam_kubernetes::Diagnosis;
use multibeam_model::judgement::Judgement;
use multibeam_rt::drain::Signals;
use multibeam_runner::doctor::{ClusterDiagnoses, PodCheckOptions};
use multibeam_runner::run_file::clusters::connection_settings;
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::load::load_run_file;
use multibeam_runner::snapshot;
use multibeam_runner::suites::pulls;
use tokio::sync::watch;

use crate::args::{ColorChoice, DoctorArgs};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::terminal::{print, print_message, print_note, stdout_style, terminal_width};
use crate::view::doctor::{write_findings_json, write_findings_text};

/// Diagnoses each cluster, runs the optional steps (checks with pods, and a snapshot), and prints the findings.
pub(super) async fn run(args: DoctorArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let paths_to_check = PathChecks { kubeconfigs: true, ..PathChecks::NOTHING };
    let run_file = args
        .file
        .as_deref()
        .map(|file| load_run_file(file, None, paths_to_check, &stderr_notices()))
        .transpose()?;
    let clusters = connection_settings(run_file.as_ref(), &(&args.clusters).into())?;
    let images =
        pulls::images_from_flags(&args.image, args.suite.as_deref(), args.images.as_deref())
            .await?;
    let is_multi_cluster = clusters.len() > 1;
    let release = args.release.map(|minor| minor.to_string());
    let mut cluster_checks = ClusterDiagnoses::diagnose(clusters, run_file, release).await;
    let completed = async {
        let pod_checks =
            PodCheckOptions { pull: args.pull, probe: args.probe, images, registry: args.registry };
        if (pod_checks.pull || pod_checks.probe)
            && !run_pod_checks(&mut cluster_checks, pod_checks).await?
        {
            return Ok(false);
        }
        let Some(directory) = &args.snapshot else { return Ok(true) };
        let mut signals = Signals::new().or_exit_status(Exit::ENVIRONMENT)?;
        let stop = async move { _ = signals.recv().await };
        let clusters = cluster_checks.reachable_clusters();
        let journals = (&args.journals).into();
        Ok(snapshot::take_snapshots(
            &clusters,
            is_multi_cluster,
            directory,
            &journals,
            stop,
            &stderr_notices(),
        )
        .await?)
    };
    let completed: Result<bool, CliError> = completed.await;
    let reports = cluster_checks.into_reports();
    print(|out| {
        if args.json {
            write_findings_json(out, &reports)
        } else {
            write_findings_text(out, &reports, stdout_style(color), terminal_width())
        }
    })?;
    if !args.probe && !args.json && reports.iter().any(|cluster| cluster.outcome.is_ok()) {
        print_note("networking was not tested: `multibeam doctor --probe` tests it with pods");
    }
    // Return an error from the pod checks or the snapshot only after printing, because the other findings are still
    // useful.
    let completed = completed?;
    let diagnoses: Result<Vec<_>, _> =
        reports.iter().map(|cluster| cluster.outcome.as_ref()).collect();
    Ok(match diagnoses {
        Err(_) => Exit::ENVIRONMENT,
        Ok(_) if !completed => Exit::INCOMPLETE,
        Ok(diagnoses) => {
            diagnoses.into_iter().map(Diagnosis::evidence).collect::<Judgement>().into()
        }
    })
}

/// Tests the clusters with pods, and removes the pods afterwards. Returns false if Ctrl-C interrupted the checks. A
/// second Ctrl-C skips the removal, and returns an error.
async fn run_pod_checks(
    cluster_checks: &mut ClusterDiagnoses,
    pod_checks: PodCheckOptions,
) -> Result<bool, CliError> {
    let notices = stderr_notices();
    let plan = cluster_checks.plan_pod_checks(pod_checks, &notices).await?;
    let mut signals = Signals::new().or_exit_status(Exit::ENVIRONMENT)?;
    let (stop, stopped) = watch::channel(false);
    let checks = cluster_checks.run_pod_checks(&plan, stopped, &notices);
    tokio::pin!(checks);
    loop {
        tokio::select! {
            completed = &mut checks => return Ok(completed?),
            _ = signals.recv() => {
                if stop.send_replace(true) {
                    return Err(CliError::environment("stopped before the pods were removed")
                        .hint("`multibeam clean` removes them"));
                }
                print_message("\nstopping, and removing the pods; press Ctrl-C again to leave them");
            }
        }
    }
}
