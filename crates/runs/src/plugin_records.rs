//! Reads and writes `plugin.json`, which records the state and verdict of a plugin.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_reader::plugins::read_plugin_records;
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::plugins::{PLUGIN_JSON, PLUGINS, PluginJson};
use multibeam_support::files::{WriteError, write_atomically};

use crate::checksums::verify_plugin_checksums;

/// Writes a plugin's record below `target_dir`.
pub fn write_plugin_record(target_dir: &Path, record: &PluginJson) -> Result<(), WriteError> {
    let directory = target_dir.join(PLUGINS).join(&record.name);
    let path = directory.join(PLUGIN_JSON);
    let write = |out: &mut _| Ok(serde_json::to_writer_pretty(out, record)?);
    let write_result =
        fs::create_dir_all(directory).and_then(|()| write_atomically(&path, |out| write(out)));
    write_result.map_err(|source| WriteError { path, source })
}

/// Reads the plugin records of all targets of a run. A damaged or missing record counts as an unfinished plugin.
pub fn read_all_plugin_records(summary: &RunJson, directory: &Path) -> Vec<PluginJson> {
    let per_target =
        summary.targets.iter().map(|target| read_plugin_records(&directory.join(&target.dir)));
    let plugins =
        per_target.flat_map(|plugins| plugins.unwrap_or_else(|_| vec![PluginJson::default()]));
    plugins.chain(verify_plugin_checksums(directory).err().map(|_| PluginJson::default())).collect()
}

/// The file of the saved plan. It exists only if the run has plugins.
pub fn plugin_plan_path(directory: &RunDirectory) -> PathBuf {
    directory.internal_dir().join("plugins.json")
}
