//! A target as an archive of Sonobuoy: its suite, its plugins, and the snapshots of its clusters.

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};

use multibeam_reader::plugins::records;
use multibeam_results::export::Subject;
use multibeam_results::export::sonobuoy::{E2E, Files, HEALTH, Item, Tarball};
use multibeam_results::layout::{JUNIT, LOG, REPORT};
use multibeam_results::plugins::{LOGS, PLUGINS, PluginJson, RESULTS};
use multibeam_results::{ExportError, Input, TargetJson};
use serde_json::json;

use super::plugins::{error_file, items};
use crate::addons::snapshot;
use crate::results::runs::read::RunResults;
use crate::support::error::Error;
use crate::support::files::write_whole;

/// The plugin with which Sonobuoy collects journals.
const JOURNALS: &str = "systemd-logs";

/// Writes the results of a target as a Sonobuoy archive in the directory `to`, and gives its path.
///
/// # Errors
/// When its files cannot be read, or the archive cannot be written.
pub fn sonobuoy_archive(
    found: &RunResults,
    target: &TargetJson,
    subject: &Subject,
    to: &Path,
) -> Result<PathBuf, Error> {
    sonobuoy_archive_with(found, target, subject, true, to)
}

/// Writes a Sonobuoy archive. With `journals_as_plugin`, journals appear as a passed plugin, not as snapshot files.
#[doc(hidden)]
pub fn sonobuoy_archive_with(
    found: &RunResults,
    target: &TargetJson,
    subject: &Subject,
    journals_as_plugin: bool,
    to: &Path,
) -> Result<PathBuf, Error> {
    found.check(|_| true)?;
    let open = |name| found.file(target, name);
    let suite = match target.suite {
        Some(_) => Some((open(REPORT)?, open(LOG)?, open(JUNIT)?)),
        None => None,
    };
    let snapshots = snapshot::of_target(&found.directory, target);
    let first = snapshots.first().map(|(_, directory)| directory.as_path());
    let directory = found.directory.join(&target.dir);
    let plugins = records(&directory)?;
    // The user's plugins may have the names of those that Sonobuoy has built in.
    let name = |plugin: &'_ PluginJson| match plugin.name.as_str() {
        E2E if suite.is_some() => format!("{E2E}-plugin"),
        name => name.to_owned(),
    };
    let own = Vec::from_iter(plugins.iter().map(name));
    let journals = first.filter(|_| journals_as_plugin && !own.iter().any(|name| name == JOURNALS));
    let journals = journals.map(snapshot::journals).unwrap_or_default();
    let mut names = Vec::from_iter(suite.is_some().then_some(E2E));
    names.extend(own.iter().map(String::as_str));
    names.extend((!journals.is_empty()).then_some(JOURNALS));

    let path = to.join(format!("{}.tar.gz", target.dir));
    write_whole(&path, |out| {
        let has_health = first.is_some_and(|directory| directory.join(HEALTH).is_file());
        let mut tarball = Tarball::begin(subject, &names, has_health, out)?;
        if let Some(((report, _), (mut log, log_bytes), (mut junit, junit_bytes))) = suite {
            tarball.suite(Files {
                report: &mut BufReader::new(report),
                log: Input { name: LOG, bytes: log_bytes, content: &mut log },
                junit: Input { name: JUNIT, bytes: junit_bytes, content: &mut junit },
            })?;
        }
        for (name, plugin) in own.iter().zip(&plugins) {
            add_plugin(&mut tarball, &directory, name, plugin)?;
        }
        add_journals(&mut tarball, &journals)?;
        for (index, (cluster, directory)) in snapshots.iter().enumerate() {
            // Sonobuoy's layout has room for one cluster.
            let place = if index == 0 { String::new() } else { format!("clusters/{cluster}/") };
            add_tree(&mut tarball, directory, &place, &|file| {
                journals.iter().all(|(_, journal)| *journal != file)
            })?;
        }
        tarball.archive.end()
    })?;
    Ok(path)
}

/// Adds a plugin. `target` is the directory of its target, and `name` its name in the archive.
fn add_plugin(
    tarball: &mut Tarball<'_, impl Write>,
    target: &Path,
    name: &str,
    plugin: &PluginJson,
) -> Result<(), ExportError> {
    let (directory, place) = (target.join(PLUGINS).join(&plugin.name), format!("plugins/{name}"));
    let [driver, format] = [format!("{:?}", plugin.driver), format!("{:?}", plugin.result_format)];
    tarball.definition(
        name,
        &driver,
        &format.to_lowercase(),
        json!({"name": "plugin", "image": plugin.image}),
    )?;
    for pod in &plugin.pods {
        if let Some(error) = &pod.error {
            tarball
                .archive
                .json(&format!("{place}/{}", error_file(pod)), &json!({"error": error}))?;
        }
    }
    for part in [RESULTS, LOGS] {
        add_tree(tarball, &directory.join(part), &format!("{place}/{part}/"), &|_| true)?;
    }
    tarball.results(name, items(&directory, plugin))
}

fn add_journals(
    tarball: &mut Tarball<'_, impl Write>,
    journals: &[(String, PathBuf)],
) -> Result<(), ExportError> {
    if journals.is_empty() {
        return Ok(());
    }
    tarball.definition(JOURNALS, "DaemonSet", "raw", json!({"name": JOURNALS}))?;
    let mut nodes = Vec::new();
    for (node, journal) in journals {
        let file = format!("results/{node}/systemd_logs");
        add_file(tarball, journal, &format!("plugins/{JOURNALS}/{file}"))?;
        let item = Item::new("systemd_logs", "passed").with("file", &file).with("type", "file");
        nodes.push(Item::over(node, vec![item]).with("type", "node"));
    }
    tarball.results(JOURNALS, nodes)
}

/// Adds the wanted files below a directory, if it exists. `place` is empty, or ends with a slash. Links are left out.
fn add_tree(
    tarball: &mut Tarball<'_, impl Write>,
    directory: &Path,
    place: &str,
    is_wanted: &dyn Fn(&Path) -> bool,
) -> Result<(), ExportError> {
    let mut entries: Vec<_> = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?.collect::<Result<_, _>>()?,
    };
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let (kind, path) = (entry.file_type()?, entry.path());
        let name = format!("{place}{}", entry.file_name().to_string_lossy());
        if kind.is_dir() {
            add_tree(tarball, &path, &format!("{name}/"), is_wanted)?;
        } else if kind.is_file() && is_wanted(&path) {
            add_file(tarball, &path, &name)?;
        }
    }
    Ok(())
}

fn add_file(
    tarball: &mut Tarball<'_, impl Write>,
    path: &Path,
    name: &str,
) -> Result<(), ExportError> {
    let mut file = File::open(path)?;
    let bytes = file.metadata()?.len();
    tarball.archive.file(name, Input { name: "a file of the run", bytes, content: &mut file })
}
