//! `multibeam doctor`

use multibeam_kubernetes::Diagnosis;
use multibeam_rt::drain::Signals;
use multibeam_runner::doctor::{Examination, Pods};
use multibeam_runner::run_file::clusters::accesses;
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::load::load;
use multibeam_runner::snapshot;
use multibeam_runner::suites::pulls;
use tokio::sync::watch;

use crate::args::{ColorChoice, DoctorArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{columns, note, print, say, style};
use crate::view::doctor::{json, text};

/// Says whether clusters are ready for a suite.
pub(super) async fn run(args: DoctorArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let extent = Extent { kubeconfigs: true, ..Extent::NOTHING };
    let loaded =
        args.file.as_deref().map(|file| load(file, None, extent, &notices())).transpose()?;
    let clusters = accesses(loaded.as_ref(), &(&args.clusters).into())?;
    let images = pulls::named(&args.image, args.suite.as_deref(), args.images.as_deref()).await?;
    let (are_several, release) = (clusters.len() > 1, args.release.map(|minor| minor.to_string()));
    let mut examination = Examination::look(clusters, loaded, release, &notices()).await;
    let whole = async {
        let pods = Pods { pull: args.pull, probe: args.probe, images, registry: args.registry };
        if (pods.pull || pods.probe) && !try_all(&mut examination, pods).await? {
            return Ok(false);
        }
        let Some(directory) = &args.snapshot else { return Ok(true) };
        let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
        let stop = async move { _ = signals.asked().await };
        let (clusters, journals) = (examination.reached(), (&args.journals).into());
        Ok(snapshot::take(&clusters, are_several, directory, &journals, stop, &notices()).await?)
    };
    let whole: Result<bool, CliError> = whole.await;
    let all = examination.finish();
    print(
        |out| if args.json { json(out, &all) } else { text(out, &all, style(color), columns()) },
    )?;
    if !args.probe && !args.json && all.iter().any(|cluster| cluster.outcome.is_ok()) {
        note("networking was not tested: `multibeam doctor --probe` tests it with pods");
    }
    // The other findings are useful without the images.
    let whole = whole?;
    let diagnoses = || all.iter().map(|cluster| cluster.outcome.as_ref());
    Ok(if diagnoses().any(|outcome| outcome.is_err()) {
        Exit::ENVIRONMENT
    } else if !whole {
        Exit::INCOMPLETE
    } else if diagnoses().flatten().any(Diagnosis::has_errors) {
        Exit::FAILED
    } else {
        Exit::SUCCESS
    })
}

/// Tests the clusters with pods. Returns false if Ctrl-C has stopped that, and removed the pods.
async fn try_all(examination: &mut Examination, pods: Pods) -> Result<bool, CliError> {
    let notices = notices();
    let tries = examination.plan(pods, &notices).await?;
    let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
    let (stop, stopped) = watch::channel(false);
    let all = examination.try_all(&tries, stopped, &notices);
    tokio::pin!(all);
    loop {
        tokio::select! {
            whole = &mut all => return Ok(whole?),
            _ = signals.asked() => {
                if stop.send_replace(true) {
                    return Err(CliError::environment("stopped before the pods were removed")
                        .hint("`multibeam clean` removes them"));
                }
                say("\nstopping, and removing the pods; press Ctrl-C again to leave them");
            }
        }
    }
}
