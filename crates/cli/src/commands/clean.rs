//! `multibeam clean`: deletes resources left behind by earlier runs.

use std::io::{self, BufRead as _, IsTerminal as _};
use std::time::Duration;

use futures::future::join_all;
use multibeam_kubernetes::clean::{remove, scan_for_leftovers};
use multibeam_kubernetes::lock::wait_if_abandoned;
use multibeam_kubernetes::{Cluster, ClusterAccess, ClusterError, LockSettings, Timeouts};
use multibeam_model::judgement::Judgement;
use multibeam_runner::run_file::clusters::connection_settings;
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::load::load_run_file;
use multibeam_runs::grpc::server::host_name;
use multibeam_text::with_hint;

use crate::args::{CleanArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{count, print, print_note, print_stderr, stdout_style};
use crate::view::clean::{ClusterCleanup, write_cleanups_json, write_leftovers, write_removals};

/// Lists the leftover resources in each cluster, and deletes them after confirmation.
pub(super) async fn run(args: CleanArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let paths_to_check = PathChecks { kubeconfigs: true, ..PathChecks::NOTHING };
    let run_file = args
        .file
        .as_deref()
        .map(|file| load_run_file(file, None, paths_to_check, &stderr_notices()))
        .transpose()?;
    let clusters = connection_settings(run_file.as_ref(), &(&args.clusters).into())?;
    let surveys = join_all(clusters.into_iter().map(|access| survey_cluster(access, &args))).await;
    let (clusters, mut cleanups): (Vec<_>, Vec<_>) = surveys.into_iter().unzip();
    if !args.json {
        print(|out| write_leftovers(out, &cleanups, args.force, stdout_style(color)))?;
    }
    let removable_count: usize =
        cleanups.iter().map(|cleanup| cleanup.removable_count(args.force)).sum();
    if removable_count > 0 && !args.dry_run && (args.yes || confirm_removal(removable_count)?) {
        let timeout = Duration::from_secs(args.timeout);
        let host = host_name();
        let removals = clusters.iter().zip(&mut cleanups).map(|(cluster, cleanup)| {
            let host = &host;
            async move {
                let (Some(cluster), Ok(survey)) = (cluster, &cleanup.survey) else { return };
                if cleanup.removable_count(args.force) == 0 {
                    return;
                }
                let report = remove(cluster, &survey.leftovers, host, timeout, args.force).await;
                cleanup.removal = Some(report);
            }
        });
        join_all(removals).await;
        if !args.json {
            print(|out| write_removals(out, &cleanups, stdout_style(color)))?;
        }
    }
    if args.json {
        print(|out| write_cleanups_json(out, &cleanups))?;
    }
    let evidence = cleanups.iter().map(|cleanup| cleanup.evidence(args.dry_run));
    Ok(evidence.collect::<Judgement>().into())
}

/// Connects to a cluster, and lists the resources that runs left in it. With `--by-name`, the list includes objects
/// outside test namespaces that a client named `e2e.test` created.
async fn survey_cluster(
    access: ClusterAccess,
    args: &CleanArgs,
) -> (Option<Cluster>, ClusterCleanup) {
    let name = access.cluster.clone();
    let result = async {
        let cluster = Cluster::open(&access, Timeouts::default()).await?;
        if !args.force {
            for lease in [LockSettings::default(), LockSettings::for_guests()] {
                let on_wait = async |message| stderr_notices().info(format!("{name}: {message}"));
                wait_if_abandoned(&cluster, &lease, None, on_wait).await?;
            }
        }
        let survey = scan_for_leftovers(&cluster, args.by_name).await?;
        Ok::<_, ClusterError>((cluster, survey))
    };
    match result.await {
        Ok((cluster, survey)) => {
            (Some(cluster), ClusterCleanup { name, survey: Ok(survey), removal: None })
        }
        Err(error) => (None, ClusterCleanup { name, survey: Err(error), removal: None }),
    }
}

/// Asks the user to confirm the removal. Without a terminal, the answer is no.
fn confirm_removal(object_count: usize) -> Result<bool, CliError> {
    if !(io::stdin().is_terminal() && io::stderr().is_terminal()) {
        print_note(with_hint(
            "cannot ask for confirmation without a terminal, so nothing is removed",
            "use --yes",
        ));
        return Ok(false);
    }
    print_stderr(format_args!("remove {}? [y/N] ", count(object_count, "object")));
    let mut answer = String::new();
    let read = io::stdin().lock().read_line(&mut answer);
    read.map_err(|error| CliError::environment(format!("cannot read the answer: {error}")))?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
