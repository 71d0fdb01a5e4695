//! Lists the specs of a suite without running any node of it.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use multibeam_ginkgo::conclude::{Conclusion, conclude};
use multibeam_ginkgo::dryrun;
use multibeam_ginkgo::order::Gap;
use multibeam_ginkgo::priority;
use multibeam_ginkgo::probe::{Probe, ProbeError, ProbeOutcome};
use multibeam_ginkgo::spec::SpecKey;
use multibeam_ginkgo::version::Version;

use super::conversation::{Talk, talk};
use super::steps::{Listing, Steps};
use super::{DiscoverError, Found};
use crate::guard::wire::Exit;
use crate::names::likeness;
use crate::suite::last_words::has_finished_tests;

impl Steps<'_> {
    /// Lists the specs of a suite. `None` if that is not possible without running reporting nodes.
    pub(super) async fn quietly(&self) -> Result<Option<Found>, DiscoverError> {
        let options = &self.options.options;
        let Some((first, version)) = self.first().await? else { return Ok(None) };
        let mut probes = vec![first];
        loop {
            match conclude(self.options.seed, &probes) {
                Ok(Conclusion { alone, lasting }) => {
                    if version.is_some_and(priority::is_hidden)
                        && let Err(error) = self.infer_priorities(&mut probes).await
                    {
                        tracing::error!(%error, "the priorities of specs are unknown, and ignored");
                    }
                    let probe = probes.swap_remove(0);
                    let report = dryrun::made_of(&probe, &alone, options.interceptor_mode());
                    let report = report.map_err(|source| self.unreadable(source))?;
                    let dry_run = self.read(&report)?;
                    return Ok(Some(Found { report, dry_run, probe, lasting, version }));
                }
                Err(Gap::Open) => match self.shuffled(&probes).await {
                    Err(DiscoverError::Probe { source: ProbeError::NotQuiet, .. }) => {
                        return Ok(None);
                    }
                    probe => probes.push(probe?),
                },
                Err(Gap::Unknown) => return Ok(None),
            }
        }
    }

    /// The probe with the arguments of the run, which shows the selected specs, and the version of Ginkgo.
    async fn first(&self) -> Result<Option<(ProbeOutcome, Option<Version>)>, DiscoverError> {
        let args = |host: &str| self.options.options.quiet_probe(host, self.options.seed);
        let mut is_hasty = true;
        loop {
            let probe = if is_hasty { Probe::hasty() } else { Probe::quiet() };
            let talk = talk(self, &format!("probe-hasty-{is_hasty}.log"), probe, args).await?;
            let version = Version::in_output(&Self::said(&talk.handle));
            if matches!(talk.outcome, Err(ProbeError::NotQuiet)) && talk.exit != Exit::LeaseExpired
            {
                return Ok(None);
            }
            let mut probe = self.probed(talk)?;
            if !probe.tells_selection() {
                if std::mem::take(&mut is_hasty) && probe.is_of_few_specs() {
                    continue;
                }
                let Some(baseline) = self.baseline().await? else { return Ok(None) };
                probe.select_against(&baseline);
            }
            return Ok(Some((probe, version)));
        }
    }

    /// Adds the priorities that Ginkgo does not report to the first probe. That may need more probes.
    async fn infer_priorities(&self, probes: &mut Vec<ProbeOutcome>) -> Result<(), DiscoverError> {
        let seed = self.options.seed.wrapping_add(1);
        if let [first] = &probes[..]
            && let Some(ends) = priority::Ends::expected(first, seed)
        {
            let args = |host: &str| self.options.options.shuffled().quiet_probe(host, seed);
            let talk = talk(self, "ends.log", ends.probe(), args).await;
            if talk.and_then(|talk| self.probed(talk)).is_ok_and(|probe| ends.are_in(&probe)) {
                return Ok(());
            }
        }
        while priority::infer(probes).is_err() {
            probes.push(self.shuffled(probes).await?);
        }
        Ok(())
    }

    /// A probe after these, with all groups shuffled.
    async fn shuffled(&self, earlier: &[ProbeOutcome]) -> Result<ProbeOutcome, DiscoverError> {
        let number = earlier.len();
        let seed = self.options.seed.wrapping_add_unsigned(number as u64);
        let args = |host: &str| self.options.options.shuffled().quiet_probe(host, seed);
        let talk = talk(self, &format!("probe-{number}.log"), Probe::hasty(), args).await?;
        let mut probe = self.probed(talk)?;
        name_as_in(&earlier[0], &mut probe);
        Ok(probe)
    }

    /// The result of a first probe that skips everything.
    async fn baseline(&self) -> Result<Option<ProbeOutcome>, DiscoverError> {
        let options = self.options.options.skipped();
        let args = |host: &str| options.quiet_probe(host, self.options.seed);
        let talk = talk(self, "baseline.log", Probe::baseline(), args).await?;
        match talk.outcome {
            Err(ProbeError::NotQuiet) if talk.exit != Exit::LeaseExpired => Ok(None),
            _ => self.probed(talk).map(Some),
        }
    }

    /// The result of a probe, or why there is none.
    pub(super) fn probed(&self, talk: Talk) -> Result<ProbeOutcome, DiscoverError> {
        let Talk { handle, exit, called, outcome } = talk;
        if exit == Exit::LeaseExpired {
            return Err(self.timed_out("list its specs", &handle));
        }
        outcome.map_err(|source| match source {
            ProbeError::NothingSelected { total } => {
                DiscoverError::NothingSelected { suite: self.suite(), total }
            }
            ProbeError::NotBegun => {
                let text = Self::said(&handle);
                // It has called the server before it built its specs, and then no more.
                if called && has_finished_tests(&text) {
                    return self.replaced_transport();
                }
                let listing = if called { Listing::Failed } else { Listing::parse(&text) };
                self.no_listing(listing, exit, &text)
            }
            source => DiscoverError::Probe {
                suite: self.suite(),
                exit,
                output: Self::output(&handle),
                source,
            },
        })
    }
}

/// Gives specs whose names change at each start the names that they have in the first probe, so that orders can be compared.
fn name_as_in(first: &ProbeOutcome, later: &mut ProbeOutcome) {
    let keys = |probe: &ProbeOutcome| -> BTreeSet<SpecKey> {
        probe.specs().map(|listed| listed.header.key()).collect()
    };
    let (first_keys, later_keys) = (keys(first), keys(later));
    let gone = first.specs().map(|listed| (&listed.header, listed.header.key()));
    let mut gone = Vec::from_iter(gone.filter(|(_, key)| !later_keys.contains(key)));
    for listed in later.parallel.iter_mut().flatten().chain(&mut later.serial) {
        let (header, key) = (&listed.header, listed.header.key());
        let at_its_place = (0..gone.len()).filter(|&at| {
            gone[at].1.location == key.location
                && gone[at].0.container_hierarchy_locations == header.container_hierarchy_locations
        });
        let closest = at_its_place.min_by_key(|&at| Reverse(likeness(&gone[at].1.text, &key.text)));
        if let Some(at) = closest.filter(|_| !first_keys.contains(&key)) {
            listed.header = gone.remove(at).0.clone();
        }
    }
}
