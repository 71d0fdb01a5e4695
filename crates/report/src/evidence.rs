//! The evidence of a target: which failure each file belongs to.

use std::collections::BTreeMap;

use multibeam_evidence::SECOND;
use multibeam_evidence::cause::Seen;
use multibeam_evidence::record::{Evidence, Incident, Needs, Record, Spec};
use multibeam_model::attachment::LeftOut;
use multibeam_model::spec_text::squeeze;
use multibeam_text::{count, size};

use crate::reading::Failure;

/// All that workers have seen of the clusters of a target.
#[derive(Clone, Debug, Default)]
pub struct Collected {
    /// By their names, without a spec.
    clusters: BTreeMap<String, Evidence>,
    /// By the squeezed text of the spec.
    specs: BTreeMap<String, Vec<Failed>>,
    /// The checkups and the latest suspicions of each cluster, by its name.
    needs: BTreeMap<String, Needs>,
    /// The files that went with their coordinator.
    pub(crate) lost: Option<LeftOut>,
}

/// The file of a failed spec, without what it says about the cluster.
#[derive(Clone, Debug)]
struct Failed {
    folder: String,
    cluster: String,
    spec: Spec,
    needs: Needs,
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

/// Says which files are gone, and why.
#[doc(hidden)]
#[must_use]
pub fn lost_text(lost: &LeftOut) -> String {
    format!(
        "the ledger did not keep {} of workers ({}), and the coordinator that did has no copy any \
         more; the first is {}",
        count(usize::try_from(lost.files).unwrap_or(usize::MAX), "file"),
        size(lost.bytes),
        lost.paths.first().map_or("not known", String::as_str)
    )
}

impl Collected {
    /// Notes the files that are gone.
    #[doc(hidden)]
    #[must_use]
    pub fn with_lost(self, lost: Option<LeftOut>) -> Self {
        Self { lost, ..self }
    }

    /// Adds the file in a folder below that of the target.
    pub fn add(&mut self, folder: &str, file: Evidence) {
        self.add_record(folder, Record { evidence: file, needs: Needs::default() });
    }

    /// Like [`Self::add`], with all keys of the file.
    #[doc(hidden)]
    pub fn add_record(&mut self, folder: &str, Record { evidence: file, mut needs }: Record) {
        let name = &file.cluster;
        let Needs { checkups: known, suspicions, .. } = self.needs.entry(name.clone()).or_default();
        for checkup in needs.checkups.drain(..) {
            if !known.contains(&checkup) {
                known.push(checkup);
            }
        }
        known.sort_by_key(|checkup| checkup.at);
        *suspicions =
            suspicions.take().into_iter().chain(needs.suspicions.take()).max_by_key(|all| all.at);
        let new = || Evidence { cluster: name.clone(), ..Evidence::default() };
        self.clusters.entry(name.clone()).or_insert_with(new).add(&file);
        if let Some(spec) = file.spec {
            self.specs.entry(squeeze(&spec.name)).or_default().push(Failed {
                folder: folder.to_owned(),
                cluster: file.cluster,
                spec,
                needs,
            });
        }
    }

    /// The evidence of a failure. That of an attempt that was lost has another time.
    #[must_use]
    pub fn of(&self, failure: &Failure) -> Option<Found<'_>> {
        let Failed { folder, cluster, spec, .. } = self.find(failure)?;
        Some(Found { folder, spec, cluster: self.clusters.get(cluster)? })
    }

    /// All that the cause of a failure is found in.
    pub(crate) fn seen(&self, failure: &Failure) -> Option<Seen<'_>> {
        let Failed { cluster, spec, needs, .. } = self.find(failure)?;
        let Needs { checkups, suspicions, .. } = self.needs.get(cluster)?;
        let (suspicions, cluster) = (suspicions.as_ref(), self.clusters.get(cluster)?);
        Some(Seen { spec, cluster, unmet: &needs.unmet, checkups, suspicions })
    }

    fn find(&self, failure: &Failure) -> Option<&Failed> {
        let name = squeeze(&failure.name);
        // Suite nodes have their type in front.
        let text = || name.strip_prefix('[')?.split_once(']').map(|(_, text)| text.trim_start());
        let mut all = self.specs.get(&name).or_else(|| self.specs.get(text()?))?.iter();
        all.find(|Failed { spec, .. }| {
            (spec.from.0.saturating_sub(SECOND)..=spec.to.0).contains(&failure.at)
        })
    }

    /// What went wrong with nodes and system pods, each with the name of its cluster.
    pub fn incidents(&self) -> impl Iterator<Item = (&str, &Incident)> {
        self.clusters.iter().flat_map(|(name, cluster)| {
            cluster.incidents.iter().map(move |incident| (name.as_str(), incident))
        })
    }
}
