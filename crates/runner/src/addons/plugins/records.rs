//! Reads and writes `plugin.json`, which records the state and verdict of a plugin.

use std::fs;
use std::path::Path;

use multibeam_reader::plugins::read_plugin_records;
use multibeam_run_format::RunJson;
use multibeam_run_format::plugins::{PLUGIN_JSON, PLUGINS, PluginJson};

use crate::results::runs::checksums::verify_plugin_checksums;
use crate::support::files::{WriteError, write_atomically};

/// Writes a plugin's record below `target_dir`.
pub(super) fn write_plugin_record(
    target_dir: &Path,
    record: &PluginJson,
) -> Result<(), WriteError> {
    let directory = target_dir.join(PLUGINS).join(&record.name);
    let path = directory.join(PLUGIN_JSON);
    let write = |out: &mut _| Ok(serde_json::to_writer_pretty(out, record)?);
    let write_result =
        fs::create_dir_all(directory).and_then(|()| write_atomically(&path, |out| write(out)));
    write_result.map_err(|source| WriteError { path, source })
}

/// Reads the plugin records of all targets of a run. A damaged or missing record counts as an unfinished plugin.
pub(crate) fn read_all_plugin_records(summary: &RunJson, directory: &Path) -> Vec<PluginJson> {
    let per_target =
        summary.targets.iter().map(|target| read_plugin_records(&directory.join(&target.dir)));
    let plugins =
        per_target.flat_map(|plugins| plugins.unwrap_or_else(|_| vec![PluginJson::default()]));
    plugins.chain(verify_plugin_checksums(directory).err().map(|_| PluginJson::default())).collect()
}
