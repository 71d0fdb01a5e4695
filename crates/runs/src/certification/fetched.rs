//! Decides whether a run can be certified whose files are on a coordinator. That knows only whether certification was
//! requested.

use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use multibeam_html_report::findings::CertificationAnswer;
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::{E2E_LOG, JUNIT, REQUIRED_TESTS};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::private_temp_dir;

use super::{
    answer_for, is_certification_candidate, record_answers, required_test_lists, verify_target,
};
use crate::fetch::{fetch_summary, fetch_target_files};
use crate::grpc::served::RunClient;

/// One target is verified while the files of the next one are rendered.
const TARGETS_AT_ONCE: usize = 2;

/// Whether all targets can be certified. It fetches only the files that are verified, and stops at the first target that
/// cannot.
pub(crate) async fn fetch_is_certifiable(client: &RunClient) -> Result<bool, Error> {
    let run = Arc::new(fetch_summary(&client.results, &client.run).await?);
    if !is_certification_candidate(&run, &required_test_lists()) {
        return Ok(false);
    }
    let mut pending = stream::iter(0..run.targets.len())
        .map(|index| fetch_answer(client, Arc::clone(&run), index))
        .buffered(TARGETS_AT_ONCE);
    let mut answers = Vec::new();
    while let Some(answer) = pending.try_next().await? {
        if !answer.is_certifiable() {
            return Ok(false);
        }
        answers.push(answer);
    }
    let mut run = RunJson::clone(&run);
    record_answers(&mut run, answers);
    Ok(run.not_certifiable.is_empty())
}

async fn fetch_answer(
    client: &RunClient,
    run: Arc<RunJson>,
    index: usize,
) -> Result<CertificationAnswer, Error> {
    let scratch = private_temp_dir(&std::env::temp_dir())?;
    let directory = scratch.path().join(&run.targets[index].dir);
    let files = [E2E_LOG, JUNIT, REQUIRED_TESTS];
    fetch_target_files(&client.results, &client.run, index, &files, &directory).await?;
    let verify = move || {
        let target = &run.targets[index];
        let verification = verify_target(&run, target, scratch.path(), &required_test_lists());
        answer_for(target, verification)
    };
    tokio::task::spawn_blocking(verify).await.or_fail(ErrorKind::Environment)
}
