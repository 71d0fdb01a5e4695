//! Probes the cluster of a short run whose specs have failed. The verdict and the reports do not wait for this: it only
//! adds the evidence from which the summary and the HTML report take the causes.

use futures::FutureExt as _;
use multibeam_coordinator::files::folder::TargetFileWriter;
use multibeam_files::shown_path;
use multibeam_runs::grpc::server::host_name;
use multibeam_support::notice::Notices;
use multibeam_worker::agent::PendingProbe;

use super::control::Control;
use super::started::EndedRun;

/// Runs the probe that the worker has left. Any request through `control` ends it. Unless this `is_last_step` that
/// uses the cluster, such a request also stops the plugins or retries that follow.
pub(super) async fn probe_for_causes(
    probe: PendingProbe,
    ended: &EndedRun,
    is_last_step: bool,
    control: &Control,
    notices: &Notices,
) {
    let Some(verdict) = ended.status.verdict else { return };
    if control.is_end_requested() {
        return;
    }
    let activity = format!("probing {} for a cause", probe.cluster());
    let directory = ended.dir_lock.path();
    let hint = if is_last_step { " (Ctrl-C skips that)" } else { "" };
    notices.info(format_args!(
        "{verdict}, and the reports are in {}; {activity}{hint}",
        shown_path(&directory.to_string_lossy())
    ));
    let running = probe.run(host_name(), control.wait_for_end_request().boxed());
    let file = match notices.with_progress(&activity, running).await {
        Ok(Some(file)) => file,
        Ok(None) => return,
        Err(error) => return notices.warn(format_args!("cannot probe for a cause: {error}")),
    };
    let Some(target) = ended.summary.targets.get(file.target.0 as usize) else { return };
    let mut writer = TargetFileWriter::open(directory.join(&target.dir));
    if let Err(error) = writer.add(&file.path, &file.content) {
        notices.warn(format_args!("cannot keep what the probe has found: {error}"));
    }
}
