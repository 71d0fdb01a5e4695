//! Exports the results of a target (one cluster configuration under test) as a tarball like those of
//! `sonobuoy retrieve`. A [`Subject`] holds the target's metadata.
//!
//! The layout is that of Sonobuoy v0.57 (`pkg/client/results` and `pkg/discovery` of
//! vmware-tanzu/sonobuoy).

mod cases;
mod item;

use std::io::{Read, Write};

use multibeam_ginkgo::render::Dialect;
use multibeam_model::outcome::Verdict;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::archive::Archive;
use crate::error::ExportError;
use crate::export::subject::Subject;
use crate::input::Input;
pub use item::Item;

/// The version of Sonobuoy whose layout the archive has.
pub const LAYOUT: &str = "v0.57.5";

/// The file with the names of the plugins.
pub const INFO: &str = "meta/info.json";

/// The file with the health of nodes and pods.
pub const HEALTH: &str = "meta/clusterhealth.json";

/// The file with the [`Item`] of a plugin, in its directory.
pub const RESULTS: &str = "sonobuoy_results.yaml";

/// The name of the plugin that stands for the suite.
pub const E2E: &str = "e2e";

/// A target's files.
pub struct Files<'a> {
    /// `report.json`.
    pub report: &'a mut dyn Read,
    /// `e2e.log`.
    pub log: Input<'a>,
    /// `junit_01.xml`.
    pub junit: Input<'a>,
}

/// Writes an archive with only the suite.
///
/// # Errors
/// As [`Tarball::suite`].
pub fn write(subject: &Subject, files: Files<'_>, out: impl Write) -> Result<(), ExportError> {
    let mut tarball = Tarball::begin(subject, &[E2E], false, out)?;
    tarball.suite(files)?;
    tarball.archive.end()
}

/// An archive that is being written.
pub struct Tarball<'a, W: Write> {
    subject: &'a Subject,
    /// The archive itself, for adding other files and for finishing it.
    pub archive: Archive<W>,
}

impl<'a, W: Write> Tarball<'a, W> {
    /// Starts an archive for these plugins. With `has_health`, the caller adds [`HEALTH`]; otherwise an empty one is
    /// written.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn begin(
        subject: &'a Subject,
        plugins: &[&str],
        has_health: bool,
        out: W,
    ) -> Result<Self, ExportError> {
        let mut archive = Archive::new(out, subject.ended.unwrap_or(subject.started));
        if !has_health {
            archive.json(HEALTH, &empty_cluster_health())?;
        }
        archive.json("meta/config.json", &config(subject, plugins))?;
        archive.json(INFO, &json!({"plugins": plugins}))?;
        Ok(Self { subject, archive })
    }

    /// Adds the plugin [`E2E`]. Only the names and failures of the specs are kept in memory, not the files.
    ///
    /// # Errors
    /// When a file cannot be read, is not a report, or changes in the meantime, or the output cannot be written.
    pub fn suite(&mut self, files: Files<'_>) -> Result<(), ExportError> {
        let subject = self.subject;
        let mut items = vec![cases::junit_file_item(files.report, Dialect::new(subject.ginkgo))?];
        // Specs that did not run count as skipped. Add a failed item where needed, so that a failed or incomplete run
        // cannot appear to have passed.
        match subject.verdict {
            Some(Verdict::Passed) => {}
            Some(Verdict::Failed) if items[0].has_failed() => {}
            Some(Verdict::Failed) => {
                items.push(Item::new("a process of the suite has failed", "failed"))
            }
            _ => items.push(Item::new("the run is incomplete", "failed")),
        }
        self.definition(
            E2E,
            "Job",
            "junit",
            json!({"name": E2E, "args": subject.arguments, "resources": {}}),
        )?;
        self.archive.file("plugins/e2e/results/global/e2e.log", files.log)?;
        self.archive.file("plugins/e2e/results/global/junit_01.xml", files.junit)?;
        self.results(E2E, items)
    }

    /// Adds the definition of a plugin. `spec` is its container.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn definition(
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
            "CustomAnnotations": self.subject.labels,
        });
        self.archive.json(&format!("plugins/{plugin}/definition.json"), &definition)
    }

    /// Adds the results of a plugin: an item for each file, or for each node.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub fn results(&mut self, plugin: &str, items: Vec<Item>) -> Result<(), ExportError> {
        let summary = Item::with_children(plugin, items).with("type", "summary");
        self.archive.json(&format!("plugins/{plugin}/{RESULTS}"), &summary)
    }
}

/// `sonobuoy results` needs the health file, even for a run without a cluster snapshot.
fn empty_cluster_health() -> Value {
    let zero_counts = json!({"total_nodes": 0, "healthy_nodes": 0});
    json!({
        "node_health": zero_counts, "pod_health": zero_counts, "api_version": "", "error_summary": {},
    })
}

fn config(subject: &Subject, plugins: &[&str]) -> Value {
    json!({
        "Description": format!("Multibeam run {}, target {}", subject.run, subject.target),
        "UUID": uuid(subject),
        "Version": LAYOUT,
        "Namespace": "",
        "Plugins": Vec::from_iter(plugins.iter().map(|name| json!({"name": name}))),
    })
}

/// A UUID of version 8 (RFC 9562, custom data). The same target of a run always has the same UUID.
#[must_use]
pub fn uuid(subject: &Subject) -> String {
    let name = format!("{}\0{}", subject.run, subject.target);
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&Sha256::digest(name.as_bytes())[..16]);
    bytes[6] = bytes[6] & 0x0f | 0x80;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let part = |from: usize, to: usize| hex::encode(&bytes[from..to]);
    [part(0, 4), part(4, 6), part(6, 8), part(8, 10), part(10, 16)].join("-")
}
