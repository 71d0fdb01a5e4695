//! Starting the current run, waiting for it, fetching its results, and ending it.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::Stdio;

use multibeam_model::outcome::Verdict;
use multibeam_results::layout::{JUNIT, LOG};
use multibeam_results::plugins::LOGS;
use multibeam_runner::files::{read_text, unwritten};
use multibeam_runner::{Error, Notices};
use multibeam_text::clean_lines;

use super::archive::unpack;
use super::call::{self, call, say, show};
use super::current::{Current, Run, archive};
use crate::native::Native;
use crate::request::{Place, Tool, Wait};

pub(super) async fn start(
    current: &Current,
    mut native: Native,
    then: Option<Wait>,
    notices: &Notices,
) -> Result<bool, Error> {
    if current.get().is_some_and(|run| run.is_under_way()) {
        return Err(
            Error::input("a run for this cluster and namespace is under way").hint(hint(current))
        );
    }
    if let Some(directory) = then.as_ref().and_then(|wait| wait.output_dir.as_ref()) {
        fs::create_dir_all(directory).map_err(|error| unwritten(directory, error))?;
    }
    // If this run does not start, nobody may take the results of the last one for its own.
    current.forget()?;
    show(&native, notices);
    native.words.push("--detach".to_owned());
    native.flag("results", [current.results.to_string_lossy()]);
    let Some(run) = call::start(&native, Stdio::piped()).await? else { return Ok(false) };
    current.set(run.trim())?;
    match then {
        Some(how) => wait(current, &how, notices).await,
        None => Ok(true),
    }
}

fn hint(current: &Current) -> &'static str {
    match current.tool {
        Tool::Sonobuoy => "`sonobuoy wait` waits for it, and `sonobuoy delete` ends it",
        Tool::Hydrophone => {
            "`hydrophone --continue` waits for it, and `hydrophone --cleanup` ends it"
        }
    }
}

pub(super) async fn wait(current: &Current, how: &Wait, notices: &Notices) -> Result<bool, Error> {
    let run = current.require()?;
    let ended = async {
        if !how.is_silent && run.is_under_way() {
            call::start(&run.native("attach"), Stdio::inherit()).await?;
        }
        run.until_over().await;
        run.results()
    };
    let late =
        |_| Error::environment("the time to wait is over, and the run goes on").hint(hint(current));
    let found = tokio::time::timeout(how.limit, ended).await.map_err(late)??;
    let verdict = found.summary.verdict;
    if !matches!(verdict, Some(Verdict::Passed | Verdict::Failed)) {
        notices.warn("the run is incomplete");
    }
    let Some(directory) = &how.output_dir else {
        // Sonobuoy's scripts go on to fetch the results of failed tests.
        return Ok(matches!(verdict, Some(Verdict::Passed | Verdict::Failed)));
    };
    fs::create_dir_all(directory).map_err(|error| unwritten(directory, error))?;
    for target in found.summary.targets.iter().filter(|target| target.suite.is_some()) {
        for name in [LOG, JUNIT] {
            let (from, to) = (found.directory.join(&target.dir).join(name), directory.join(name));
            fs::copy(from, &to).map_err(|error| unwritten(&to, error))?;
        }
    }
    current.forget()?;
    Ok(verdict == Some(Verdict::Passed))
}

pub(super) async fn logs(
    current: &Current,
    follow: bool,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let run = current.require()?;
    if !run.directory.ledger().is_dir() {
        if follow {
            run.until_over().await;
        }
        return logs_of_plugins(&run, out);
    }
    let mut native = run.native("logs");
    native.words.extend(follow.then(|| "--follow".to_owned()));
    let has_succeeded = call::start(&native, Stdio::inherit()).await?.is_some();
    if follow && has_succeeded && run.status().await.is_none_or(|it| it.verdict.is_some()) {
        // The next command of a script fetches the results.
        run.until_over().await;
    }
    Ok(has_succeeded)
}

/// Prints what the pods of plugins that have ended have printed.
fn logs_of_plugins(run: &Run, out: &mut dyn Write) -> Result<bool, Error> {
    for (directory, plugin) in run.plugins() {
        for node in plugin.pods.iter().map(|pod| &pod.node) {
            let logs =
                fs::read_dir(directory.join(LOGS).join(node)).into_iter().flatten().flatten();
            for log in BTreeSet::from_iter(logs.map(|entry| entry.path())) {
                let container = log.file_stem().unwrap_or_default().display();
                let text = format!(
                    "plugin={} node={node} container={container}\n{}",
                    plugin.name,
                    read_text(&log)?
                );
                say(out, &format!("{}\n", clean_lines(text.trim_end())))?;
            }
        }
    }
    Ok(true)
}

pub(super) async fn retrieve(
    current: &Current,
    directory: &Path,
    filename: Option<String>,
    extract: bool,
    out: &mut dyn Write,
) -> Result<bool, Error> {
    let run = current.require()?;
    if run.is_under_way() {
        return Err(Error::input("the results are not ready yet").hint(hint(current)));
    }
    let (archive, name) = archive(&run.results()?)?;
    fs::create_dir_all(directory).map_err(|error| unwritten(directory, error))?;
    if extract {
        return unpack(&archive, directory).map(|()| true);
    }
    let copy = directory.join(filename.unwrap_or(name));
    fs::copy(&archive, &copy).map_err(|error| unwritten(&copy, error))?;
    say(out, &format!("{}\n", copy.display()))
}

pub(super) async fn delete(
    current: &Current,
    place: &Place,
    all: bool,
    dry_run: bool,
    notices: &Notices,
) -> Result<bool, Error> {
    if let Some(run) = current.get() {
        let path = run.directory.path().display();
        if dry_run {
            notices.info(format_args!("the run in {path} would be ended and forgotten"));
        } else {
            if run.is_under_way() {
                // After the suite, the plugins and the snapshot can only be stopped.
                let is_testing = run.status().await.is_some_and(|status| status.verdict.is_none());
                let end = run.native(if is_testing { "cancel" } else { "stop" });
                if !call(&end, notices).await? && run.is_under_way() {
                    return Ok(false);
                }
                run.until_over().await;
            } else if !all && run.results().is_err() {
                notices.note("the run did not reach its end (hint: `multibeam clean` removes what it has left)");
            }
            current.forget()?;
            notices.info(format_args!("the results of the run stay in {path}"));
        }
    }
    if !all {
        return Ok(true);
    }
    let is_shared = !["sonobuoy", "conformance"].contains(&place.namespace.as_str());
    if is_shared {
        notices.note("other namespaces may hold the runs of others, so nothing more is removed (hint: `multibeam clean`)");
    }
    let mut clean =
        Native::new(&["clean", if dry_run || is_shared { "--dry-run" } else { "--yes" }]);
    place.name_in(&mut clean);
    call(&clean, notices).await
}
