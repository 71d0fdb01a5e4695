//! Lists a suite's specs "quietly": without running any of its Ginkgo nodes. A probe is one start of the suite, steered
//! through Ginkgo's parallel protocol so that it reveals its specs.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use multibeam_ginkgo::conclude::{InferredOrder, infer_spec_order};
use multibeam_ginkgo::dryrun;
use multibeam_ginkgo::order::OrderInferenceError;
use multibeam_ginkgo::priority;
use multibeam_ginkgo::probe::{Probe, ProbeError, ProbeOutcome, QUIET_MIN_VERSION};
use multibeam_ginkgo::spec::SpecKey;
use multibeam_ginkgo::version::Version;

use super::discoverer::{Discoverer, ListingFailure};
use super::probe_session::{ProbeRun, run_probe};
use super::{DiscoverError, SpecListing};
use crate::guard::wire::Exit;
use crate::names::name_similarity;
use crate::suite::crash_output::has_finished_tests;

impl Discoverer<'_> {
    /// Lists the specs of a suite. Runs more probes, with other seeds, for as long as the spec order is still ambiguous
    /// (`Open`). `None` if the specs cannot be listed without running reporting nodes.
    pub(super) async fn list_without_running_nodes(
        &self,
    ) -> Result<Option<SpecListing>, DiscoverError> {
        let options = &self.options.options;
        let Some((first, version)) = self.first_probe().await? else { return Ok(None) };
        let mut probes = vec![first];
        loop {
            match infer_spec_order(self.options.seed, &probes) {
                Ok(InferredOrder { alone: single_process_order, lasting: always_adjacent }) => {
                    if version.is_some_and(priority::has_unreported_priorities)
                        && let Err(error) = self.infer_priorities(&mut probes).await
                    {
                        tracing::error!(%error, "the priorities of specs are unknown, and ignored");
                    }
                    let probe = probes.swap_remove(0);
                    let report = dryrun::report_from_probe(
                        &probe,
                        &single_process_order,
                        options.interceptor_mode(),
                    );
                    let report = report.map_err(|source| self.unreadable_report_error(source))?;
                    let dry_run = self.parse_dry_run(&report)?;
                    return Ok(Some(SpecListing {
                        report,
                        dry_run,
                        probe,
                        always_adjacent,
                        version,
                    }));
                }
                Err(OrderInferenceError::Open) => match self.shuffled_probe(&probes).await {
                    Err(DiscoverError::Probe { source: ProbeError::NotQuiet, .. }) => {
                        return Ok(None);
                    }
                    probe => probes.push(probe?),
                },
                Err(OrderInferenceError::Unknown) => return Ok(None),
            }
        }
    }

    /// Runs a probe with the run's own arguments, which shows the selected specs and the Ginkgo version. Tries the
    /// faster (`hasty`) kind of probe first. If that leaves the selection uncertain, a small suite is probed again the
    /// slow way. As a last resort, the result is compared with a probe that skips every spec.
    async fn first_probe(&self) -> Result<Option<(ProbeOutcome, Option<Version>)>, DiscoverError> {
        let args = |host: &str| self.options.options.quiet_probe_args(host, self.options.seed);
        let mut is_fast = true;
        loop {
            let probe = if is_fast { Probe::hasty() } else { Probe::quiet() };
            let probe_run =
                run_probe(self, &format!("probe-hasty-{is_fast}.log"), probe, args).await?;
            let version = Version::in_output(&Self::plain_output(&probe_run.handle));
            if matches!(probe_run.outcome, Err(ProbeError::NotQuiet))
                && probe_run.exit != Exit::LeaseExpired
            {
                let below = probe_run.ginkgo.and_then(|ginkgo| ginkgo.below);
                return match below.filter(|below| *below <= QUIET_MIN_VERSION) {
                    Some(below) if !self.traits.tolerates_dry_runs => {
                        Err(DiscoverError::GinkgoTooOld { suite: self.suite_path(), below })
                    }
                    _ => Ok(None),
                };
            }
            let mut probe = self.probe_outcome(probe_run)?;
            if !probe.is_selection_reliable() {
                if std::mem::take(&mut is_fast) && probe.is_small_suite() {
                    continue;
                }
                let Some(baseline) = self.baseline_probe().await? else { return Ok(None) };
                probe.select_against(&baseline);
            }
            return Ok(Some((probe, version)));
        }
    }

    /// Infers the spec priorities that Ginkgo does not report, and stores them in the first probe's outcome. This may
    /// run more probes.
    async fn infer_priorities(&self, probes: &mut Vec<ProbeOutcome>) -> Result<(), DiscoverError> {
        let seed = self.options.seed.wrapping_add(1);
        if let [first] = &probes[..]
            && let Some(boundary_groups) = priority::BoundaryGroups::predict(first, seed)
        {
            let args = |host: &str| self.options.options.shuffled().quiet_probe_args(host, seed);
            let probe_run = run_probe(self, "ends.log", boundary_groups.probe(), args).await;
            if probe_run
                .and_then(|probe_run| self.probe_outcome(probe_run))
                .is_ok_and(|probe| boundary_groups.are_confirmed_by(&probe))
            {
                return Ok(());
            }
        }
        while priority::infer_priorities(probes).is_err() {
            probes.push(self.shuffled_probe(probes).await?);
        }
        Ok(())
    }

    /// Runs one more probe, with a new seed and all groups shuffled.
    async fn shuffled_probe(
        &self,
        earlier: &[ProbeOutcome],
    ) -> Result<ProbeOutcome, DiscoverError> {
        let number = earlier.len();
        let seed = self.options.seed.wrapping_add_unsigned(number as u64);
        let args = |host: &str| self.options.options.shuffled().quiet_probe_args(host, seed);
        let probe_run =
            run_probe(self, &format!("probe-{number}.log"), Probe::order_only(), args).await?;
        let mut probe = self.probe_outcome(probe_run)?;
        align_spec_names(&earlier[0], &mut probe);
        Ok(probe)
    }

    /// Runs a probe that skips every spec, to compare the first probe against.
    async fn baseline_probe(&self) -> Result<Option<ProbeOutcome>, DiscoverError> {
        let options = self.options.options.with_all_specs_skipped();
        let args = |host: &str| options.quiet_probe_args(host, self.options.seed);
        let probe_run = run_probe(self, "baseline.log", Probe::baseline(), args).await?;
        match probe_run.outcome {
            Err(ProbeError::NotQuiet) if probe_run.exit != Exit::LeaseExpired => Ok(None),
            _ => self.probe_outcome(probe_run).map(Some),
        }
    }

    /// Extracts a probe's outcome, or converts its failure to an error for the user.
    pub(super) fn probe_outcome(&self, probe_run: ProbeRun) -> Result<ProbeOutcome, DiscoverError> {
        let ProbeRun { handle, exit, contacted_server, outcome, .. } = probe_run;
        if exit == Exit::LeaseExpired {
            return Err(self.timeout_error("list its specs", &handle));
        }
        outcome.map_err(|source| match source {
            ProbeError::NothingSelected { total } => {
                DiscoverError::NothingSelected { suite: self.suite_path(), total }
            }
            ProbeError::NotBegun => {
                let text = Self::plain_output(&handle);
                // The suite contacted the server before it built its specs, but never afterwards.
                if contacted_server && has_finished_tests(&text) {
                    return self.replaced_transport_error();
                }
                let listing = if contacted_server {
                    ListingFailure::Failed
                } else {
                    ListingFailure::parse(&text)
                };
                self.listing_error(listing, exit, &text)
            }
            source => DiscoverError::Probe {
                suite: self.suite_path(),
                exit,
                output: Self::output_excerpt(&handle),
                source,
            },
        })
    }
}

/// Some specs get a different name at each start of the suite. Renames them in `later` to the names that they have in
/// `first`, so that the two orders can be compared.
fn align_spec_names(first: &ProbeOutcome, later: &mut ProbeOutcome) {
    let keys = |probe: &ProbeOutcome| -> BTreeSet<SpecKey> {
        probe.specs().map(|listed| listed.header.key()).collect()
    };
    let first_keys = keys(first);
    let later_keys = keys(later);
    let unmatched = first.specs().map(|listed| (&listed.header, listed.header.key()));
    let mut unmatched: Vec<_> = unmatched.filter(|(_, key)| !later_keys.contains(key)).collect();
    for listed in later.parallel.iter_mut().flatten().chain(&mut later.serial) {
        let header = &listed.header;
        let key = listed.header.key();
        let same_location = (0..unmatched.len()).filter(|&index| {
            unmatched[index].1.location == key.location
                && unmatched[index].0.container_hierarchy_locations
                    == header.container_hierarchy_locations
        });
        let closest = same_location
            .min_by_key(|&index| Reverse(name_similarity(&unmatched[index].1.text, &key.text)));
        if let Some(index) = closest
            && !first_keys.contains(&key)
        {
            listed.header = unmatched.remove(index).0.clone();
        }
    }
}
