//! Exports the results of a target as a tarball like those of `sonobuoy retrieve`.
//!
//! The layout is that of Sonobuoy v0.57 (`pkg/client/results` and `pkg/discovery` of
//! vmware-tanzu/sonobuoy).

mod cases;
mod item;

use multibeam_ginkgo::report::duration::format_nanos;
use std::io::{self, Read, Write};

use multibeam_ginkgo::render::ReportDialect;
use multibeam_model::outcome::Verdict;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::archive::Archive;
use crate::error::ExportError;
use crate::export::metadata::ExportMetadata;
use crate::input::ArchiveInput;
pub use item::SonobuoyItem;

/// The version of Sonobuoy whose layout the archive has.
pub const SONOBUOY_VERSION: &str = "v0.57.6";

/// The file with the names of the plugins.
pub const INFO_PATH: &str = "meta/info.json";

/// The file with the health of nodes and pods.
pub const CLUSTER_HEALTH_PATH: &str = "meta/clusterhealth.json";

/// The file with the [`SonobuoyItem`] of a plugin, in its directory.
pub const RESULTS_FILE: &str = "sonobuoy_results.yaml";

/// The name of the plugin that stands for the suite.
pub const E2E_PLUGIN: &str = "e2e";

/// A name for the suite's pod that starts as Sonobuoy's does.
pub const E2E_POD: &str = "sonobuoy-e2e-job-global";

/// What Sonobuoy logs when its results can be retrieved. Scripts wait for it.
pub const END_OF_RUN_MESSAGE: &str = "no-exit was specified, sonobuoy is now blocking";

/// Block YAML as Sonobuoy writes it. Long lines are not folded, so that a search finds whole names.
///
/// # Errors
/// When the value has no such form.
pub fn to_yaml(value: &impl serde::Serialize) -> io::Result<String> {
    let options = serde_saphyr::ser_options! { folded_wrap_chars: 1 << 30 };
    serde_saphyr::to_string_with_options(value, options).map_err(io::Error::other)
}

/// What follows the suite's own output in the conformance image, where `ginkgo` starts it.
pub fn ginkgo_closing_lines(metadata: &ExportMetadata) -> String {
    let seconds = metadata.ended.unwrap_or(metadata.started).saturating_sub(metadata.started);
    let time = format_nanos(seconds.max(0).saturating_mul(1_000_000_000));
    if metadata.verdict == Some(Verdict::Passed) {
        format!("PASS\n\nGinkgo ran 1 suite in {time}\nTest Suite Passed\n")
    } else {
        format!("FAIL\n\nGinkgo ran 1 suite in {time}\n\nTest Suite Failed\n")
    }
}

/// A target's files.
pub struct Files<'a> {
    /// `report.json`.
    pub report: &'a mut dyn Read,
    /// `e2e.log`.
    pub log: ArchiveInput<'a>,
    /// `junit_01.xml`.
    pub junit: ArchiveInput<'a>,
}

/// Writes an archive with only the suite.
///
/// # Errors
/// As [`Tarball::add_suite`].
pub fn write(
    metadata: &ExportMetadata,
    files: Files<'_>,
    out: impl Write,
) -> Result<(), ExportError> {
    let mut tarball = Tarball::begin(metadata, &[E2E_PLUGIN], "sonobuoy", false, out)?;
    tarball.add_suite(files)?;
    tarball.archive.end()
}

/// An archive that is being written.
pub struct Tarball<'a, W: Write> {
    metadata: &'a ExportMetadata,
    /// The archive itself, for adding other files and for finishing it.
    pub archive: Archive<W>,
}

impl<'a, W: Write> Tarball<'a, W> {
    /// Starts an archive for these plugins. If `has_health` is set, the caller must add the cluster health file
    /// ([`CLUSTER_HEALTH_PATH`]). Otherwise, this writes a health file without any nodes or pods.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn begin(
        metadata: &'a ExportMetadata,
        plugins: &[&str],
        namespace: &str,
        has_health: bool,
        out: W,
    ) -> Result<Self, ExportError> {
        let mut archive = Archive::new(out, metadata.ended.unwrap_or(metadata.started));
        if !has_health {
            archive.add_json(CLUSTER_HEALTH_PATH, &empty_cluster_health())?;
        }
        archive.add_json("meta/config.json", &config(metadata, plugins, namespace))?;
        archive.add_json(INFO_PATH, &json!({"plugins": plugins}))?;
        archive.add_json("meta/query-time.json", &json!([]))?;
        let message = format!("Multibeam run {}", metadata.run);
        archive
            .add_text("meta/run.log", &format!("{}\n", json!({"level": "info", "msg": message})))?;
        Ok(Self { metadata, archive })
    }

    /// Adds the plugin [`E2E_PLUGIN`]. Only the names and failures of the specs are kept in memory, not the files.
    ///
    /// # Errors
    /// When a file cannot be read, is not a report, or changes in the meantime, or the output cannot be written.
    pub fn add_suite(&mut self, files: Files<'_>) -> Result<(), ExportError> {
        let metadata = self.metadata;
        let (file, has_stopped_itself) =
            cases::junit_file_item(files.report, ReportDialect::new(metadata.ginkgo))?;
        let mut items = vec![file];
        // Specs that did not run count as skipped. Add a failed item where needed, so that a failed or incomplete run
        // cannot appear to have passed.
        match metadata.verdict {
            Some(Verdict::Passed) => {}
            Some(Verdict::Failed) if items[0].has_failed() => {}
            Some(Verdict::Incomplete) if has_stopped_itself && !metadata.cancelled => {
                if !items[0].has_failed() {
                    items.push(SonobuoyItem::new("the suite's timeout has elapsed", "failed"));
                }
            }
            Some(Verdict::Failed) => {
                items.push(SonobuoyItem::new("a process of the suite has failed", "failed"))
            }
            _ => items.push(SonobuoyItem::missing_result("the run is incomplete", "failed")),
        }
        self.add_plugin_definition(
            E2E_PLUGIN,
            "Job",
            "junit",
            json!({"name": E2E_PLUGIN, "args": metadata.arguments, "resources": {}}),
        )?;
        self.add_suite_log("plugins/e2e/results/global/e2e.log", files.log)?;
        self.archive.add_file("plugins/e2e/results/global/junit_01.xml", files.junit)?;
        self.add_plugin_results(E2E_PLUGIN, items)
    }

    /// Adds the suite's log as the conformance image would write it.
    ///
    /// # Errors
    /// When it cannot be read, or the output cannot be written.
    pub fn add_suite_log(&mut self, path: &str, log: ArchiveInput<'_>) -> Result<(), ExportError> {
        let end = ginkgo_closing_lines(self.metadata);
        let content = &mut log.content.chain(end.as_bytes());
        self.archive.add_file(
            path,
            ArchiveInput { name: log.name, bytes: log.bytes + end.len() as u64, content },
        )
    }

    /// Adds a plugin's `definition.json`. `spec` is the plugin's Kubernetes container spec.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn add_plugin_definition(
        &mut self,
        plugin: &str,
        driver: &str,
        format: &str,
        spec: Value,
    ) -> Result<(), ExportError> {
        let config = json!({"driver": driver, "plugin-name": plugin, "result-format": format,
            "description": "Run by Multibeam, not by Sonobuoy"});
        let definition = json!({
            "Definition": {"sonobuoy-config": config, "spec": spec},
            "SessionID": "",
            "Namespace": "",
            "SonobuoyImage": "",
            "CleanedUp": true,
            "ImagePullPolicy": "",
            "ImagePullSecrets": "",
            "CustomAnnotations": self.metadata.labels,
        });
        self.archive.add_json(&format!("plugins/{plugin}/definition.json"), &definition)
    }

    /// Adds the results of a plugin: an item for each file, or for each node.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn add_plugin_results(
        &mut self,
        plugin: &str,
        items: Vec<SonobuoyItem>,
    ) -> Result<(), ExportError> {
        let summary = SonobuoyItem::with_children(plugin, items).with("type", "summary");
        self.archive.add_text(&format!("plugins/{plugin}/{RESULTS_FILE}"), &to_yaml(&summary)?)
    }
}

/// `sonobuoy results` needs the health file, even for a run without a cluster snapshot.
fn empty_cluster_health() -> Value {
    let zero_counts = json!({"total_nodes": 0, "healthy_nodes": 0});
    json!({
        "node_health": zero_counts, "pod_health": zero_counts, "api_version": "", "error_summary": {},
    })
}

fn config(metadata: &ExportMetadata, plugins: &[&str], namespace: &str) -> Value {
    json!({
        "Description": format!("Multibeam run {}, target {}", metadata.run, metadata.target),
        "UUID": uuid(metadata),
        "Version": SONOBUOY_VERSION,
        "Namespace": namespace,
        "Plugins": plugins.iter().map(|name| json!({"name": name})).collect::<Vec<_>>(),
    })
}

/// A UUID of version 8 (RFC 9562, custom data). The same target of a run always has the same UUID.
pub fn uuid(metadata: &ExportMetadata) -> String {
    let name = format!("{}\0{}", metadata.run, metadata.target);
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&Sha256::digest(name.as_bytes())[..16]);
    bytes[6] = bytes[6] & 0x0f | 0x80;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let part = |from: usize, to: usize| hex::encode(&bytes[from..to]);
    [part(0, 4), part(4, 6), part(6, 8), part(8, 10), part(10, 16)].join("-")
}
