//! The `plugin.json` of each plugin, and what follows from them for `run.json`.

use std::fs;
use std::path::Path;

use multibeam_reader::plugins::records;
use multibeam_results::RunJson;
use multibeam_results::layout::RUN_JSON;
use multibeam_results::plugins::{PLUGIN_JSON, PLUGINS, PluginJson, conclude};
use serde::Serialize;

use crate::results::runs::checksums::check_plugins;
use crate::support::files::{WriteError, write_beside};

/// Writes the summary of a plugin below the directory of its target.
pub(super) fn write(target: &Path, record: &PluginJson) -> Result<(), WriteError> {
    write_json(&target.join(PLUGINS).join(&record.name), PLUGIN_JSON, record)
}

pub(super) fn write_json(
    directory: &Path,
    name: &str,
    value: &impl Serialize,
) -> Result<(), WriteError> {
    let path = directory.join(name);
    let write = |out: &mut _| Ok(serde_json::to_writer_pretty(out, value)?);
    let written =
        fs::create_dir_all(directory).and_then(|()| write_beside(&path, |out| write(out)));
    written.map_err(|source| WriteError { path, source })
}

/// The plugins of all targets of the run in a directory. One that is damaged or lost has not ended.
pub(super) fn all(summary: &RunJson, directory: &Path) -> Vec<PluginJson> {
    let of_targets = summary.targets.iter().map(|target| records(&directory.join(&target.dir)));
    let found = of_targets.flat_map(|found| found.unwrap_or_else(|_| vec![PluginJson::default()]));
    found.chain(check_plugins(directory).err().map(|_| PluginJson::default())).collect()
}

/// Adds the outcome of the plugins in a run's `directory` to the summary of its suite.
pub(crate) fn concluded(mut summary: RunJson, directory: &Path) -> RunJson {
    let plugins = all(&summary, directory);
    if !plugins.is_empty() {
        conclude(&mut summary, &plugins);
    }
    summary
}

/// Adds the outcome of the plugins to a summary, and rewrites `run.json` if that changes it.
pub(crate) fn amend(summary: RunJson, directory: &Path) -> Result<RunJson, WriteError> {
    let whole = concluded(summary.clone(), directory);
    if whole != summary {
        write_json(directory, RUN_JSON, &whole)?;
    }
    Ok(whole)
}
