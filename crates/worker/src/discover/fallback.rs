//! The fallback way to list a suite's specs, used if its reporting nodes (such as `ReportAfterSuite`) cannot be
//! prevented from running. It uses dry runs, and a probe: a start in parallel mode that selects no spec.

use std::collections::BTreeSet;

use bytes::Bytes;
use multibeam_ginkgo::catalog::CatalogError;
use multibeam_ginkgo::dryrun::{DryRun, DryRunError, Selection};
use multibeam_ginkgo::probe::{Probe, ProbeOutcome};
use multibeam_ginkgo::serial::{AdjacentSpecPairs, StablePairSearch};
use multibeam_ginkgo::spec::SpecKey;
use multibeam_ginkgo::version::Version;

use super::discoverer::{Discoverer, ListingFailure};
use super::probe_session::run_probe;
use super::{DiscoverError, SpecListing};
use crate::guard::wire::Exit;

/// Exit status of a suite that passed with programmatic focus.
const FOCUS_EXIT_CODE: i32 = 197;

impl Discoverer<'_> {
    /// Lists the specs of a suite. Its reporting nodes run several times.
    pub(super) async fn list_with_dry_runs(&self) -> Result<SpecListing, DiscoverError> {
        let (report, version) = self.dry_run(self.options.seed, false).await?;
        let dry_run = self.parse_dry_run(&report)?;
        let total = dry_run.specs.len();
        if dry_run.suite.pre_run_stats.specs_that_will_run == 0 {
            return Err(DiscoverError::NothingSelected { suite: self.suite_path(), total });
        }
        let randomize_all = dry_run.suite.suite_config.randomize_all_specs;
        let probe = self.run_plain_probe(randomize_all).await?;
        if dry_run.suite.ginkgo.with_exact(version).order_may_vary() {
            expect_same_order(&probe, &self.run_plain_probe(randomize_all).await?)?;
        }
        let always_adjacent = self.always_adjacent_pairs(&dry_run, &probe).await?;
        Ok(SpecListing { report, dry_run, probe, always_adjacent, version })
    }

    pub(super) fn parse_dry_run(&self, report: &Bytes) -> Result<DryRun, DiscoverError> {
        DryRun::parse(report).map_err(|source| self.unreadable_report_error(source))
    }

    pub(super) fn unreadable_report_error(&self, source: DryRunError) -> DiscoverError {
        DiscoverError::DryRunReport { suite: self.suite_path(), source }
    }

    async fn run_plain_probe(&self, randomize_all: bool) -> Result<ProbeOutcome, DiscoverError> {
        let options = &self.options.options;
        let args = |host: &str| options.plain_probe_args(host, self.options.seed, randomize_all);
        let probe_run = run_probe(self, "probe.log", Probe::plain(), args).await?;
        self.probe_outcome(probe_run)
    }

    /// Runs a dry run. Returns its JSON report, and the Ginkgo version if the suite printed it. With `shuffled`, all
    /// specs are randomized by `seed`, not just the top-level containers.
    pub(super) async fn dry_run(
        &self,
        seed: i64,
        shuffled: bool,
    ) -> Result<(Bytes, Option<Version>), DiscoverError> {
        let name = format!("dry-run-{seed}-{shuffled}");
        let path = self.scratch_dir.join(format!("{name}.json"));
        let report = path.to_str().ok_or_else(|| {
            let name = std::io::Error::new(std::io::ErrorKind::InvalidInput, "it is not UTF-8");
            DiscoverError::io(format!("use the cache directory {}", path.display()))(name)
        })?;
        let options = &self.options.options;
        let args = if shuffled {
            options.shuffled().dry_run_args(report, seed)
        } else {
            options.dry_run_args(report, seed)
        };
        let mut handle =
            self.start_suite(&format!("{name}.log"), args, self.options.timeout).await?;
        let exit = handle.wait().await;
        if exit == Exit::LeaseExpired {
            return Err(self.timeout_error("list its specs", &handle));
        }
        let text = Self::plain_output(&handle);
        match (exit, tokio::fs::read(&path).await) {
            (Exit::Code(0 | FOCUS_EXIT_CODE), Ok(report)) => {
                // The file may be large, and it is only read once.
                let _ = tokio::fs::remove_file(&path).await;
                Ok((report.into(), Version::in_output(&text)))
            }
            (exit, Ok(_)) => Err(self.listing_error(ListingFailure::Failed, exit, &text)),
            (exit, Err(_)) => Err(self.listing_error(ListingFailure::parse(&text), exit, &text)),
        }
    }

    /// Pairs of serial specs that follow each other in every order, which means that they are in an Ordered
    /// container.
    async fn always_adjacent_pairs(
        &self,
        dry_run: &DryRun,
        probe: &ProbeOutcome,
    ) -> Result<AdjacentSpecPairs, DiscoverError> {
        let mut always_adjacent =
            AdjacentSpecPairs::of(probe.serial.iter().map(|listed| &listed.header));
        always_adjacent
            .intersect(&AdjacentSpecPairs::of(dry_run.specs.iter().map(|spec| &spec.header)));
        let mut always_adjacent = StablePairSearch::new(always_adjacent);
        // With at most one selected serial spec, there is no container that could be split.
        if count_selected_serial(dry_run, probe) > 1 {
            while let Some(seed_offset) = always_adjacent.next_order_number() {
                always_adjacent
                    .retain_adjacent_in(&self.adjacent_pairs_with_seed(seed_offset).await?);
            }
        }
        Ok(always_adjacent.pairs())
    }

    /// The adjacent pairs of specs in a dry run that is shuffled with another seed.
    async fn adjacent_pairs_with_seed(
        &self,
        seed_offset: i64,
    ) -> Result<AdjacentSpecPairs, DiscoverError> {
        let seed = self.options.seed.wrapping_add(seed_offset);
        let (report, _) = self.dry_run(seed, true).await?;
        let order = self.parse_dry_run(&report)?;
        Ok(AdjacentSpecPairs::of(order.specs.iter().map(|spec| &spec.header)))
    }
}

/// Fails if two starts of the suite list the specs in different orders. Before Ginkgo 2.7, that happens if a suite
/// defines specs by ranging over a Go map.
fn expect_same_order(first: &ProbeOutcome, second: &ProbeOutcome) -> Result<(), DiscoverError> {
    let keys = |probe: &ProbeOutcome| -> Vec<Vec<SpecKey>> {
        let groups = probe.parallel.iter().chain([&probe.serial]);
        groups.map(|group| group.iter().map(|listed| listed.header.key()).collect()).collect()
    };
    let first = keys(first);
    let second = keys(second);
    if first == second {
        return Ok(());
    }
    let moved = first.iter().zip(&second).find(|(a, b)| a != b);
    let spec = moved
        .and_then(|(a, _)| a.first())
        .map_or_else(|| "the number of groups".to_owned(), ToString::to_string);
    Err(CatalogError::OrderVaries { spec }.into())
}

fn count_selected_serial(dry_run: &DryRun, probe: &ProbeOutcome) -> usize {
    let serial: BTreeSet<SpecKey> = probe.serial.iter().map(|listed| listed.header.key()).collect();
    let selected = dry_run.specs.iter().filter(|spec| spec.selection() == Selection::Selected);
    selected.filter(|spec| serial.contains(&spec.header.key())).count()
}
