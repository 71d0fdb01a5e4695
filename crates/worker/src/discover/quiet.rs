//! Lists the specs of a suite without running any node of it.

use multibeam_ginkgo::conclude::{Conclusion, conclude};
use multibeam_ginkgo::dryrun;
use multibeam_ginkgo::order::Gap;
use multibeam_ginkgo::priority::{self, MoreProbes};
use multibeam_ginkgo::probe::{Probe, ProbeError, ProbeOutcome};
use multibeam_ginkgo::version::Version;

use super::conversation::{Talk, talk};
use super::steps::{Listing, Steps};
use super::{DiscoverError, Found};
use crate::guard::wire::Exit;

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
                Err(Gap::Open) => match self.shuffled(probes.len()).await {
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
        while let Err(MoreProbes(more)) = priority::infer(probes) {
            // Several at once, because each spends most of its time waiting.
            let done = probes.len();
            let next = |nth: usize| async move {
                match nth < more {
                    true => self.shuffled(done + nth).await.map(Some),
                    false => Ok(None),
                }
            };
            let (a, b, c, d) = tokio::join!(next(0), next(1), next(2), next(3));
            probes.extend([a?, b?, c?, d?].into_iter().flatten());
        }
        Ok(())
    }

    /// A further probe, with all groups shuffled.
    async fn shuffled(&self, number: usize) -> Result<ProbeOutcome, DiscoverError> {
        let seed = self.options.seed.wrapping_add_unsigned(number as u64);
        let args = |host: &str| self.options.options.shuffled().quiet_probe(host, seed);
        self.probed(talk(self, &format!("probe-{number}.log"), Probe::hasty(), args).await?)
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
                let listing = if called { Listing::Failed } else { Listing::of(&text) };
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
