//! The evidence of a target: which failure each file belongs to.

use std::collections::BTreeMap;

use multibeam_evidence::SECOND;
use multibeam_evidence::record::{Evidence, Incident, Spec};
use multibeam_model::spec_text::squeeze;

use crate::reading::Failure;

/// All that workers have seen of the clusters of a target.
#[derive(Clone, Debug, Default)]
pub struct Collected {
    /// By their names, without a spec.
    clusters: BTreeMap<String, Evidence>,
    /// By the squeezed text of the spec.
    specs: BTreeMap<String, Vec<(String, String, Spec)>>,
}

/// The evidence of one failure.
#[derive(Clone, Copy, Debug)]
pub struct Found<'a> {
    /// Its folder, below that of its target.
    pub folder: &'a str,
    /// What its spec had in the cluster.
    pub spec: &'a Spec,
    /// What was seen of that cluster in the whole run.
    pub cluster: &'a Evidence,
}

impl Collected {
    /// Adds the file in a folder below that of the target.
    pub fn add(&mut self, folder: &str, file: Evidence) {
        let name = &file.cluster;
        let new = || Evidence { cluster: name.clone(), ..Evidence::default() };
        self.clusters.entry(name.clone()).or_insert_with(new).add(&file);
        if let Some(spec) = file.spec {
            self.specs.entry(squeeze(&spec.name)).or_default().push((
                folder.to_owned(),
                file.cluster,
                spec,
            ));
        }
    }

    /// The evidence of a failure. That of an attempt that was lost has another time.
    #[must_use]
    pub fn of(&self, failure: &Failure) -> Option<Found<'_>> {
        let name = squeeze(&failure.name);
        // Suite nodes have their type in front.
        let text = || name.strip_prefix('[')?.split_once(']').map(|(_, text)| text.trim_start());
        let mut all = self.specs.get(&name).or_else(|| self.specs.get(text()?))?.iter();
        let (folder, cluster, spec) = all
            .find(|(.., it)| (it.from.0.saturating_sub(SECOND)..=it.to.0).contains(&failure.at))?;
        Some(Found { folder, spec, cluster: self.clusters.get(cluster)? })
    }

    /// What went wrong with nodes and system pods, each with the name of its cluster.
    pub fn incidents(&self) -> impl Iterator<Item = (&str, &Incident)> {
        self.clusters
            .iter()
            .flat_map(|(name, it)| it.incidents.iter().map(move |it| (name.as_str(), it)))
    }
}
