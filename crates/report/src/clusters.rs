//! What each cluster of a target has contributed, and whether failures concentrate on one of them.

use std::collections::BTreeSet;

use multibeam_model::compat::Round;
use multibeam_model::run::RunMode;
use multibeam_model::spec_text::squeeze;
use multibeam_results::summary::Interruption;
use multibeam_results::triage::UncheckedSkips;
use multibeam_results::{RunJson, TargetJson};
use multibeam_text::{count, list};
use serde::Serialize;

use crate::reading::{How, Ran};

/// Fewer failures than this are on one cluster by chance.
const MIN_CONCENTRATED: u32 = 3;

/// How many times higher their rate must be there than on the other clusters.
const CONCENTRATION: u64 = 4;

/// The clusters of a target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ByCluster {
    /// The target's name.
    pub target: String,
    /// Its clusters, also those that ran nothing.
    pub clusters: Vec<ClusterRow>,
}

/// One cluster's part in a target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ClusterRow {
    /// The cluster's name.
    pub name: String,
    /// How many specs passed there.
    pub passed: u32,
    /// How many failed.
    pub failed: u32,
    /// How many of the skips that count it has tried.
    pub skipped: u32,
    /// How many attempts were lost.
    pub lost: u32,
    /// `used`, or why it was not or no longer, for people.
    pub state: String,
    /// The specs and suite nodes that failed there, or whose last attempt was lost there.
    pub failures: BTreeSet<String>,
    #[serde(skip)]
    has_run_suite: bool,
}

/// Where something ran. The report has the specs of each session one after the other.
pub(crate) fn cluster_of<'a>(target: &'a TargetJson, ran: &Ran) -> Option<&'a str> {
    let mut end = 0_usize;
    let session = target.sessions.iter().find(|session| {
        end = end.saturating_add(session.reports.unwrap_or_default());
        ran.position < end
    });
    session.map(|session| session.cluster.as_str())
}

impl ByCluster {
    /// Sums up what ran in each target of a run, if one of them has several clusters.
    #[must_use]
    pub fn all<'a>(run: &RunJson, ran: impl IntoIterator<Item = &'a [Ran]>) -> Vec<Self> {
        let of = |(target, ran)| Self::of(target, ran, &Interruption::stored(run, target));
        let all = Vec::from_iter(run.targets.iter().zip(ran).filter_map(of));
        if all.iter().any(Self::has_several) { all } else { Vec::new() }
    }

    /// `None` for older results, which do not say where specs ran.
    fn of(target: &TargetJson, ran: &[Ran], interruption: &Interruption) -> Option<Self> {
        if target.sessions.iter().any(|session| session.reports.is_none()) {
            return None;
        }
        let interrupted =
            target.failures.iter().filter(|of| interruption.covers(&of.spec, of.state));
        let interrupted = BTreeSet::from_iter(interrupted.map(|of| squeeze(&of.spec)));
        let ran =
            Vec::from_iter(ran.iter().filter(|ran| !interrupted.contains(&squeeze(&ran.name))));
        let mut seen = BTreeSet::new();
        let names = target.clusters.iter().filter(|name| seen.insert(*name));
        let clusters = names.map(|name| ClusterRow::of(name, target, &ran)).collect();
        Some(Self { target: target.name.clone(), clusters })
    }

    /// Whether the target has several clusters.
    #[must_use]
    pub fn has_several(&self) -> bool {
        self.clusters.len() > 1
    }

    /// Counts each skip for all clusters that have tried it, and not only for the one whose report counts.
    pub fn share_skips(&mut self, unchecked: &[UncheckedSkips], mode: Option<&RunMode>) {
        let target = Round::read(mode, &self.target).target;
        let all: u32 = self.clusters.iter().map(|row| row.skipped).sum();
        for row in self.clusters.iter_mut().filter(|row| row.has_run_suite) {
            let own = unchecked.iter().find(|of| of.target == target && of.cluster == row.name);
            let specs = own.map_or(0, |own| u32::try_from(own.specs).unwrap_or(u32::MAX));
            row.skipped = row.skipped.max(all.saturating_sub(specs));
        }
    }

    /// The clusters on which a spec or suite node failed.
    #[must_use]
    pub fn failing(&self, name: &str) -> Vec<&str> {
        let name = squeeze(name);
        let failing = self.clusters.iter().filter(|row| row.failures.contains(&name));
        failing.map(|row| row.name.as_str()).collect()
    }

    /// A sentence for each cluster that has far more than its share of the failures.
    #[must_use]
    pub fn findings(&self) -> Vec<String> {
        let finding = |row: &ClusterRow| {
            let others = || self.clusters.iter().filter(|other| other.name != row.name);
            let sum =
                |of: fn(&ClusterRow) -> u32| others().map(|row| u64::from(of(row))).sum::<u64>();
            let (here, elsewhere, ran) =
                (u64::from(row.failed), sum(|row| row.failed), sum(ClusterRow::ran));
            // One more is assumed elsewhere, so that a cluster that ran little proves nothing.
            let stands_out = here * ran >= CONCENTRATION * (elsewhere + 1) * u64::from(row.ran());
            (row.failed >= MIN_CONCENTRATED && stands_out).then(|| {
                let all = count((here + elsewhere) as usize, "failure");
                let part = if elsewhere == 0 { "all".to_owned() } else { format!("{here} of") };
                let names = others().filter(|other| other.ran() > 0).map(|other| &other.name);
                format!(
                    "{part} {all} were on cluster {}; {} passed {} of {}",
                    row.name,
                    list(&Vec::from_iter(names)),
                    ran - elsewhere,
                    count(ran as usize, "spec")
                )
            })
        };
        self.clusters.iter().filter_map(finding).collect()
    }
}

impl ClusterRow {
    fn of(name: &str, target: &TargetJson, ran: &[&Ran]) -> Self {
        let mut row = Self { name: name.to_owned(), ..Self::default() };
        let mut has_failed_node = false;
        for ran in ran.iter().filter(|ran| cluster_of(target, ran) == Some(name)) {
            match (ran.is_node, ran.how) {
                (true, how) => has_failed_node |= how == How::Failed,
                (false, How::Passed) => row.passed += 1,
                (false, How::Skipped) => row.skipped += 1,
                (false, How::Failed) => row.failed += 1,
            }
            row.failures.extend((ran.how == How::Failed).then(|| squeeze(&ran.name)));
        }
        for lost in target.lost_attempts.iter().filter(|lost| lost.cluster.as_deref() == Some(name))
        {
            row.lost += 1;
            row.failures.extend(lost.specs.iter().filter(|_| lost.last).map(|spec| squeeze(spec)));
        }
        let has_session =
            target.sessions.iter().any(|of| of.cluster == name && of.lost != Some(true));
        row.has_run_suite = row.ran() > 0 || has_session && !has_failed_node;
        let refused = target.refused_workers.iter().rfind(|refused| refused.cluster == name);
        row.state = match refused {
            Some(refused) => refused.reason.lines().next().unwrap_or_default().to_owned(),
            None if has_failed_node => "a suite node failed".to_owned(),
            None if row.has_run_suite || row.skipped + row.lost > 0 => "used".to_owned(),
            None if target.sessions.iter().any(|of| of.cluster == name) => "no result".to_owned(),
            None => "never used".to_owned(),
        };
        row
    }

    fn ran(&self) -> u32 {
        self.passed + self.failed
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// East and west with these results, and north without any.
    fn by_cluster(east: &[How], west: &[How]) -> ByCluster {
        let target = serde_json::from_value(json!({
            "name": "t", "dir": "t", "labels": {}, "clusters": ["east", "west", "north"], "failures": [],
            "sessions": [
                {"session": 1, "cluster": "east", "reports": east.len()},
                {"session": 2, "cluster": "west", "reports": west.len()},
            ],
            "lostAttempts": [{
                "attempt": "t0g1#1", "specs": ["gone"], "process": "s2p1", "worker": "w", "cluster": "west",
                "cause": "lost", "reported": [], "final": true,
            }],
        }));
        let ran = east.iter().chain(west).enumerate().map(|(position, &how)| Ran {
            name: format!("spec  {position}"),
            position,
            process: 1,
            from: 0,
            to: 1,
            how,
            is_node: false,
            is_serial: false,
        });
        let run = RunJson { targets: vec![target.unwrap()], ..RunJson::default() };
        ByCluster::all(&run, [&Vec::from_iter(ran)[..]]).remove(0)
    }

    #[test]
    fn every_cluster_has_a_row_and_every_failure_a_cluster() {
        let found = by_cluster(&[How::Passed, How::Skipped], &[How::Failed]);
        let rows = found
            .clusters
            .iter()
            .map(|row| (&*row.name, [row.passed, row.failed, row.skipped, row.lost], &*row.state));
        assert_eq!(
            Vec::from_iter(rows),
            [
                ("east", [1, 0, 1, 0], "used"),
                ("west", [0, 1, 0, 1], "used"),
                ("north", [0; 4], "never used")
            ]
        );
        assert_eq!([found.failing("spec 2"), found.failing("gone")], [["west"], ["west"]]);
        assert!(found.failing("spec 0").is_empty());
    }

    #[test]
    fn a_cluster_has_not_skipped_what_it_was_never_asked_for() {
        let (target, cluster) = ("t".to_owned(), "west".to_owned());
        let mut found = by_cluster(&[How::Skipped; 3], &[How::Passed]);
        found.share_skips(&[UncheckedSkips { target, cluster, specs: 2 }], None);
        assert_eq!(Vec::from_iter(found.clusters.iter().map(|row| row.skipped)), [3, 1, 0]);
    }

    #[test]
    fn only_a_far_higher_rate_is_a_finding() {
        let findings = |east: &[How], west: &[How]| by_cluster(east, west).findings();
        assert_eq!(
            findings(&[How::Passed; 18], &[How::Failed; 6]),
            ["all 6 failures were on cluster west; east passed 18 of 18 specs"]
        );
        assert!(findings(&[How::Skipped; 3], &[How::Passed; 4]).is_empty(), "both skipped those");
        assert!(findings(&[How::Failed; 18], &[How::Failed; 6]).is_empty(), "it fails everywhere");
        assert!(findings(&[How::Passed], &[How::Failed; 6]).is_empty(), "east ran too little");
        assert!(findings(&[How::Passed; 18], &[How::Failed; 2]).is_empty(), "that may be chance");
    }
}
