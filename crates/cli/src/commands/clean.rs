//! `multibeam clean`

use std::io::{self, BufRead as _, IsTerminal as _};
use std::time::Duration;

use futures::future::join_all;
use multibeam_kubernetes::clean::{remove, survey};
use multibeam_kubernetes::{Access, Cluster, ClusterError, Timeouts};
use multibeam_runner::run_file::clusters::accesses;
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::load::load;
use multibeam_runner::services::server::host_name;

use crate::args::{CleanArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::{count, note, print, print_error, style};
use crate::view::clean::{Cleaned, found, json, removed};

/// Removes what earlier runs have left in clusters.
pub(super) async fn run(args: CleanArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let extent = Extent { kubeconfigs: true, ..Extent::NOTHING };
    let loaded =
        args.file.as_deref().map(|file| load(file, None, extent, &notices())).transpose()?;
    let clusters = accesses(loaded.as_ref(), &(&args.clusters).into())?;
    let surveys = join_all(clusters.into_iter().map(|access| look(access, args.by_name))).await;
    let (clusters, mut all): (Vec<_>, Vec<_>) = surveys.into_iter().unzip();
    if !args.json {
        print(|out| found(out, &all, args.force, style(color)))?;
    }
    let open: usize = all.iter().map(|cleaned| cleaned.removable(args.force)).sum();
    if open > 0 && !args.dry_run && (args.yes || confirmed(open)?) {
        let timeout = Duration::from_secs(args.timeout);
        let host = host_name();
        let work = clusters.iter().zip(&mut all).map(|(cluster, cleaned)| {
            let host = &host;
            async move {
                let (Some(cluster), Ok(survey)) = (cluster, &cleaned.survey) else { return };
                if cleaned.removable(args.force) == 0 {
                    return;
                }
                let report = remove(cluster, &survey.leftovers, host, timeout, args.force).await;
                cleaned.report = Some(report);
            }
        });
        join_all(work).await;
        if !args.json {
            print(|out| removed(out, &all, style(color)))?;
        }
    }
    if args.json {
        print(|out| json(out, &all))?;
    }
    Ok(if all.iter().any(|cleaned| cleaned.survey.is_err()) {
        Exit::ENVIRONMENT
    } else if !args.dry_run && !all.iter().all(Cleaned::is_clean) {
        Exit::FAILED
    } else {
        Exit::SUCCESS
    })
}

async fn look(access: Access, by_name: bool) -> (Option<Cluster>, Cleaned) {
    let name = access.cluster.clone();
    let looked = async {
        let cluster = Cluster::open(&access, Timeouts::default()).await?;
        let survey = survey(&cluster, by_name).await?;
        Ok::<_, ClusterError>((cluster, survey))
    };
    match looked.await {
        Ok((cluster, survey)) => {
            (Some(cluster), Cleaned { name, survey: Ok(survey), report: None })
        }
        Err(error) => (None, Cleaned { name, survey: Err(error), report: None }),
    }
}

/// Asks the user, if there is one.
fn confirmed(number: usize) -> Result<bool, CliError> {
    if !(io::stdin().is_terminal() && io::stderr().is_terminal()) {
        note(
            "cannot ask for confirmation without a terminal, so nothing is removed (hint: use --yes)",
        );
        return Ok(false);
    }
    print_error(format_args!("remove {}? [y/N] ", count(number, "object")));
    let mut answer = String::new();
    let read = io::stdin().lock().read_line(&mut answer);
    read.map_err(|error| CliError::environment(format!("cannot read the answer: {error}")))?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
