//! The `plugin.json` of each plugin.

use std::fs;
use std::path::Path;

use multibeam_reader::plugins::records;
use multibeam_results::RunJson;
use multibeam_results::plugins::{PLUGIN_JSON, PLUGINS, PluginJson};

use crate::results::runs::checksums::check_plugins;
use crate::support::files::{WriteError, write_beside};

/// Writes the summary of a plugin below the directory of its target.
pub(super) fn write(target: &Path, record: &PluginJson) -> Result<(), WriteError> {
    let directory = target.join(PLUGINS).join(&record.name);
    let path = directory.join(PLUGIN_JSON);
    let write = |out: &mut _| Ok(serde_json::to_writer_pretty(out, record)?);
    let written =
        fs::create_dir_all(directory).and_then(|()| write_beside(&path, |out| write(out)));
    written.map_err(|source| WriteError { path, source })
}

/// The plugins of all targets of the run in a directory. One that is damaged or lost has not ended.
pub(crate) fn all(summary: &RunJson, directory: &Path) -> Vec<PluginJson> {
    let of_targets = summary.targets.iter().map(|target| records(&directory.join(&target.dir)));
    let found = of_targets.flat_map(|found| found.unwrap_or_else(|_| vec![PluginJson::default()]));
    found.chain(check_plugins(directory).err().map(|_| PluginJson::default())).collect()
}
