//! Follows each spec that has run in a target through its later runs.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::same_tests::same_tests;
use multibeam_reader::roster::Excuse;
use multibeam_reader::trend::Rules;

use super::nights::{Night, Part, split};
use super::reasons::{Skips, shared};
use super::{Stopped, StoppedSpec, Why};
use crate::message::normalise;

/// A spec that has run, or was held back. Runs are named by their positions.
#[derive(Clone, Copy, Default)]
struct Followed<'a> {
    first_run: Option<usize>,
    last_run: Option<usize>,
    /// Its failures in a row up to that run.
    failures: usize,
    /// Whether its tool would list it if it passed.
    is_listed: bool,
    stop: Option<Stop<'a>>,
}

#[derive(Clone, Copy)]
struct Stop<'a> {
    since: usize,
    /// How many runs have shown that it does not run.
    nights: usize,
    /// The newest of these runs, which gives `why` and `message`.
    newest: usize,
    why: Why,
    message: &'a str,
}

/// The specs that a run has left out. Few runs need them, and the next run usually has the same.
#[derive(Default)]
struct LeftOut<'a> {
    texts: [&'a str; 2],
    names: BTreeMap<&'a str, Why>,
}

/// The specs that ran in one of these runs, the oldest of which comes first, and no longer do.
pub(super) fn find(
    target: &str,
    nights: &[&Night<'_>],
    rules: &Rules,
    accept: &dyn Fn(&[&str]) -> Vec<Option<String>>,
) -> Vec<Stopped> {
    let followed = follow(nights);
    if followed.values().all(|spec| spec.stop.is_none()) {
        return Vec::new();
    }
    let notes = accept(&Vec::from_iter(followed.keys().copied()));
    let notes = BTreeMap::from_iter(
        followed.keys().zip(notes).filter_map(|(name, note)| Some((*name, note?))),
    );
    let unnoted =
        followed.iter().filter(|(name, _)| !notes.contains_key(*name)).map(|(_, spec)| spec);
    let larger = before_shrinking(nights, &Vec::from_iter(unnoted));
    let has_shrunk = |spec: &Followed<'_>| larger.iter().any(|at| spec.is_gone_since(*at));
    let is_news = |name: &str, spec: &Followed<'_>, stop: &Stop<'_>| match stop.why {
        // A flake in an Ordered container is no loss, but a known failure is no flake.
        Why::HeldBack => {
            stop.nights >= rules.failures
                || nights[stop.newest]
                    .blockers
                    .get(name)
                    .is_some_and(|blocker| notes.contains_key(blocker))
        }
        _ if spec.last_run.is_none() => false,
        Why::Gone => {
            has_shrunk(spec) || spec.is_listed && stop.since + rules.recent >= nights.len()
        }
        Why::Skipped | Why::Filtered | Why::Pending => true,
    };
    let mut skips = BTreeMap::new();
    let mut groups: BTreeMap<_, Vec<(StoppedSpec, String)>> = BTreeMap::new();
    for (name, spec) in &followed {
        let Some(stop) = spec.stop.filter(|stop| is_news(name, spec, stop)) else { continue };
        let (reason, kind) = if stop.why == Why::Filtered {
            let skips =
                skips.entry(stop.newest).or_insert_with(|| Skips::new(nights[stop.newest].filters));
            let skip = skips.explained(name).or_else(|| skips.common(name)).unwrap_or_default();
            (skip.to_owned(), skip.to_owned())
        } else {
            (stop.message.to_owned(), normalise(stop.message))
        };
        let key =
            (stop.since, spec.last_run, stop.why, kind, notes.get(name).cloned(), has_shrunk(spec));
        let stopped = StoppedSpec { spec: (*name).to_owned(), failures: spec.failures };
        groups.entry(key).or_default().push((stopped, reason));
    }
    let groups = groups.into_iter().rev().map(
        |((since, last_run, why, _, note, has_suite_shrunk), specs)| Stopped {
            targets: vec![target.to_owned()],
            since: nights[since].run.to_owned(),
            last_run: last_run.map_or("", |at| nights[at].run).to_owned(),
            has_suite_shrunk,
            why,
            reason: shared(specs.iter().map(|(_, reason)| reason.as_str())),
            note,
            specs: specs.into_iter().map(|(spec, _)| spec).collect(),
        },
    );
    groups.collect()
}

/// The runs that had more than twice as many specs as the newest, and most of whose specs were removed from the suite.
fn before_shrinking(nights: &[&Night<'_>], specs: &[&Followed<'_>]) -> Vec<usize> {
    let newest =
        nights.iter().rfind(|night| night.is_whole).filter(|night| night.recorded.is_some());
    let size = |night: &Night<'_>| {
        night
            .selected
            .iter()
            .filter(|(_, part)| !matches!(part, Part::Excused(Excuse::Skipped(_))))
            .count()
    };
    let has_shrunk = |at: &usize| {
        newest.is_some_and(|newest| size(newest) * 2 < size(nights[*at]))
            && specs.iter().filter(|spec| spec.is_gone_since(*at)).count() * 2 > size(nights[*at])
    };
    (0..nights.len()).filter(has_shrunk).collect()
}

impl Followed<'_> {
    /// Whether it ran at the time of a run, and the suite no longer has it.
    fn is_gone_since(&self, run: usize) -> bool {
        self.stop.is_some_and(|stop| stop.why == Why::Gone)
            && (self.first_run..=self.last_run).contains(&Some(run))
    }
}

/// All specs that have ever run, by their newest names.
fn follow<'a>(nights: &[&'a Night<'_>]) -> BTreeMap<&'a str, Followed<'a>> {
    let mut followed: BTreeMap<&str, Followed<'_>> = BTreeMap::new();
    let (mut left_out, mut before) = (LeftOut::default(), None::<&Night<'_>>);
    for (at, night) in nights.iter().copied().enumerate() {
        let is_missing =
            |name: &&str| night.part(name).is_none() && left_out.why(night, name).is_none();
        let missing = Vec::from_iter(followed.keys().copied().filter(is_missing));
        if !missing.is_empty() && before.is_none_or(|before| !before.suite().eq(night.suite())) {
            rename(&mut followed, &missing, before, night);
        }
        for (name, part) in &night.selected {
            if !matches!(part, Part::Excused(_)) {
                let spec = followed.entry(name).or_default();
                spec.failures = if *part == Part::Passed { 0 } else { spec.failures + 1 };
                spec.is_listed |= *part != Part::FailedUnlisted;
                spec.first_run.get_or_insert(at);
                (spec.last_run, spec.stop) = (Some(at), None);
            } else if night.blockers.contains_key(name) {
                followed.entry(name).or_default();
            }
        }
        for (name, spec) in followed.iter_mut().filter(|(_, spec)| spec.last_run != Some(at)) {
            let (why, message) = match night.part(name) {
                Some(Part::Excused(Excuse::Skipped(message))) => (Why::Skipped, message),
                Some(Part::Excused(Excuse::HeldBack)) => (Why::HeldBack, ""),
                None if night.is_whole => (left_out.why(night, name).unwrap_or(Why::Gone), ""),
                _ => continue,
            };
            let (since, nights) = spec.stop.map_or((at, 1), |stop| (stop.since, stop.nights + 1));
            spec.stop = Some(Stop { since, nights, newest: at, why, message });
        }
        before = if night.is_whole { Some(night) } else { before };
    }
    followed
}

/// Gives the specs that a run seems to lack the names that they have in its release. The whole suites are compared,
/// because a spec that both have is no new name of another.
fn rename<'a>(
    followed: &mut BTreeMap<&'a str, Followed<'a>>,
    missing: &[&'a str],
    before: Option<&'a Night<'_>>,
    night: &'a Night<'_>,
) {
    let old = before.into_iter().flat_map(Night::suite).chain(followed.keys().copied());
    let names = same_tests([BTreeSet::from_iter(old), night.suite().collect()]);
    for old in missing {
        if let Some((new, spec)) = names.get(old).zip(followed.get(old).copied()) {
            followed.remove(old);
            followed.insert(new, spec);
        }
    }
}

impl<'a> LeftOut<'a> {
    fn why(&mut self, night: &'a Night<'_>, name: &str) -> Option<Why> {
        let texts = [&*night.filtered, &*night.pending];
        // Comparing the places saves comparing megabytes for each name.
        let is_same_place =
            self.texts.iter().zip(texts).all(|(known, text)| std::ptr::eq(*known, text));
        if !is_same_place && self.texts != texts {
            let lists = texts.into_iter().zip([Why::Filtered, Why::Pending]);
            self.names =
                lists.flat_map(|(text, why)| split(text).map(move |name| (name, why))).collect();
        }
        self.texts = texts;
        self.names.get(name).copied()
    }
}
