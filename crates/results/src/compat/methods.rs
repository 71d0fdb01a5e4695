//! Keeps the released names of renamed methods working.

use std::io::Write;
use std::path::PathBuf;

use serde_json::Value;

use crate::archive::Archive;
use crate::error::ExportError;
use crate::export::sonobuoy::{Files, SonobuoyItem, Tarball};
use crate::input::ArchiveInput;
use crate::layout::RunDirectory;
use crate::plugins::PluginJson;

impl<W: Write> Archive<W> {
    /// Adds a small file as JSON, which is also valid YAML.
    pub fn json(&mut self, path: &str, content: &impl serde::Serialize) -> Result<(), ExportError> {
        self.add_json(path, content)
    }

    /// Adds a file as it is.
    pub fn file(&mut self, path: &str, input: ArchiveInput<'_>) -> Result<(), ExportError> {
        self.add_file(path, input)
    }
}

impl<'a, W: Write> Tarball<'a, W> {
    /// Adds the plugin `E2E_PLUGIN`. Only the names and failures of the specs are kept in memory, not the files.
    pub fn suite(&mut self, files: Files<'_>) -> Result<(), ExportError> {
        self.add_suite(files)
    }

    /// Adds a plugin's `definition.json`. `spec` is the plugin's Kubernetes container spec.
    pub fn definition(
        &mut self,
        plugin: &str,
        driver: &str,
        format: &str,
        spec: Value,
    ) -> Result<(), ExportError> {
        self.add_plugin_definition(plugin, driver, format, spec)
    }

    /// Adds the results of a plugin: an item for each file, or for each node.
    pub fn results(&mut self, plugin: &str, items: Vec<SonobuoyItem>) -> Result<(), ExportError> {
        self.add_plugin_results(plugin, items)
    }
}

impl RunDirectory {
    /// The path of `run.json`.
    #[must_use]
    pub fn summary(&self) -> PathBuf {
        self.run_json_path()
    }

    /// The directory with Multibeam's internal files.
    #[must_use]
    pub fn hidden(&self) -> PathBuf {
        self.internal_dir()
    }

    /// A file that is locked while any of the run's suite processes is running.
    #[must_use]
    pub fn alive(&self) -> PathBuf {
        self.suite_processes_lock_path()
    }

    /// A file that the owning `multibeam` process keeps locked.
    #[must_use]
    pub fn owner(&self) -> PathBuf {
        self.owner_lock_path()
    }

    /// A marker file that says that the run is starting, and is not in its ledger yet. Only releases before 0.6 write
    /// it.
    #[must_use]
    pub fn starting(&self) -> PathBuf {
        self.starting_marker_path()
    }

    /// The validated run configuration, for the background process that will start the run.
    #[must_use]
    pub fn prepared(&self) -> PathBuf {
        self.prepared_config_path()
    }

    /// A file with the run's name. The ledger also has the name, but only one process at a time can open the ledger.
    #[must_use]
    pub fn title(&self) -> PathBuf {
        self.name_file_path()
    }
}

impl PluginJson {
    /// Whether the plugin has all of its results.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.has_complete_results()
    }
}

impl SonobuoyItem {
    /// Creates a parent of `items`. Its status is `failed` if any leaf failed, `unknown` if any leaf is unknown or
    /// `items` is empty, and `passed` otherwise. If any leaf has a custom status, the parent lists the count of each
    /// status instead.
    #[must_use]
    pub fn over(name: impl Into<String>, items: Vec<Self>) -> Self {
        Self::with_children(name, items)
    }
}
