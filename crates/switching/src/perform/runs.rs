//! Carries out `run`, `wait`, `logs`, and `retrieve` of Sonobuoy, and the runs of Hydrophone.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, BufRead as _, BufReader, Write};
use std::path::Path;
use std::process::Stdio;

use multibeam_reader::{Outcome, Role, RunResults};
use multibeam_results::layout::{JUNIT, LOG, RunDirectory};
use multibeam_results::plugins::LOGS;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::files::{read_text, unwritten, write_file, write_whole};
use multibeam_runner::runs::conclusion::conclude;
use multibeam_runner::{Error, ErrorKind, Notices, dry_runs};
use multibeam_text::{clean, clean_lines};

use super::archive::unpack;
use super::call::{self, say, show};
use super::current::{Current, NO_JOURNALS, Run, archive, connect, unanswered};
use super::prepare::{download_plugins, place_suite};
use crate::native::Native;
use crate::request::{Place, Tool, Wait};

pub(super) async fn start(
    place: &Place,
    mut native: Native,
    then: Option<Wait>,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let current = &Current::at_address(place, notices)?;
    // If this run does not start, nobody may take the results of the last one for its own.
    if current.get().is_none_or(|run| !run.is_under_way()) {
        current.forget()?;
    }
    let (_, cluster, version) = connect(place).await.map_err(|error| unanswered(&error))?;
    current.keep_only_run_of(&cluster)?;
    if current.get().is_some() {
        return Err(
            Error::input("a run for this cluster and namespace is in progress").hint(hint(current))
        );
    }
    if let Some(directory) = then.as_ref().and_then(|wait| wait.output_dir.as_ref()) {
        fs::create_dir_all(directory).map_err(|error| unwritten(directory, error))?;
    }
    let downloads = download_plugins(&mut native, notices).await?;
    place_suite(&mut native, &version.suite_release().unwrap_or_default(), notices).await;
    // A dry run is always detached, and has a place of its own.
    let is_dry = native.is_dry_run();
    let results = if is_dry { dry_runs(notices) } else { current.results.clone() };
    native.words.extend(is_dry.then(|| "--detach".to_owned()));
    show(&native, notices);
    if !is_dry {
        native.words.push("--detach".to_owned());
        native.flag("results", [results.to_string_lossy()]);
    }
    let Some(run) = call::start(&native, Stdio::piped()).await? else { return Ok(false) };
    drop(downloads);
    let directory = RunDirectory::new(&results, run.trim());
    if !native.words.iter().any(|word| word.starts_with("--journal-pod")) {
        write_file(&directory.hidden().join(NO_JOURNALS), b"")?;
    }
    current.set(&directory, &cluster)?;
    if is_dry {
        list_specs(&directory, out)?;
    }
    match then {
        Some(how) => wait(current, &how, notices).await,
        None => Ok(true),
    }
}

/// Prints the specs that a dry run has selected.
fn list_specs(run: &RunDirectory, out: &mut dyn Write) -> Result<bool, Error> {
    let targets = RunResults::in_directory(run.path().to_owned())?.read().targets;
    let specs = targets.iter().flat_map(|target| &target.tests);
    let specs = specs.filter(|test| test.role == Role::Test && test.outcome == Outcome::Passed);
    say(out, &String::from_iter(specs.map(|spec| clean(&spec.name) + "\n")))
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
        |_| Error::environment("timed out waiting, and the run continues").hint(hint(current));
    let found = tokio::time::timeout(how.limit, ended).await.map_err(late)??;
    let conclusion = conclude(&found)?;
    if !conclusion.is_complete() {
        notices.warn("the run is incomplete");
    }
    let Some(directory) = &how.output_dir else {
        // Sonobuoy's scripts go on to fetch the results of failed tests.
        return Ok(conclusion.is_complete());
    };
    fs::create_dir_all(directory).map_err(|error| unwritten(directory, error))?;
    for target in found.summary.targets.iter().filter(|target| target.suite.is_some()) {
        for name in [LOG, JUNIT] {
            let (from, to) = (found.directory.join(&target.dir).join(name), directory.join(name));
            fs::copy(from, &to).map_err(|error| unwritten(&to, error))?;
        }
    }
    current.forget()?;
    Ok(conclusion.has_passed())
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
        return log_of_dry_run(&run, out).and_then(|()| logs_of_plugins(&run, out));
    }
    let mut native = run.native("logs");
    native.words.extend(follow.then(|| "--follow".to_owned()));
    let has_succeeded = call::start(&native, Stdio::inherit()).await?.is_some();
    if follow && has_succeeded && !call::is_reader_gone() {
        // The log has ended, and the next command of a script fetches the results.
        run.until_over().await;
    }
    Ok(has_succeeded)
}

/// Prints the suite's log of a run without a ledger. Among such runs, only a dry one has a suite.
fn log_of_dry_run(run: &Run, out: &mut dyn Write) -> Result<(), Error> {
    let Some(found) = RunResults::of(run.directory.path()) else { return Ok(()) };
    for target in found.summary.targets.iter().filter(|target| target.suite.is_some()) {
        for line in BufReader::new(found.file(target, LOG)?.0).lines() {
            say(out, &(clean(&line.or_fail(ErrorKind::Environment)?) + "\n"))?;
        }
    }
    Ok(())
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
    write_whole(&copy, |out| Ok(io::copy(&mut fs::File::open(&archive)?, out).map(drop)?))?;
    say(out, &format!("{}\n", copy.display()))
}
