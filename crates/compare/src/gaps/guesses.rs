//! Guesses about results that do not say what they were meant to have: those of other tools, and of Multibeam before
//! version 0.6. A run with a [record](Recorded) needs none, except for a selection that was typed as flags.

use multibeam_reader::recorded::{Recorded, Scope};
use multibeam_reader::trend::Rules;

use super::{Night, Rerun, Timeline};

/// The usual number of tests, if a run has less than half as many. `before` has the sizes of earlier runs, the newest
/// first. Only the recent ones count, because a selection may become smaller for good.
#[must_use]
pub fn cut_short(size: usize, before: &[usize], rules: &Rules) -> Option<usize> {
    let mut sizes =
        Vec::from_iter(before.iter().take(rules.recent).copied().filter(|size| *size > 0));
    sizes.sort_unstable();
    let median = usize::midpoint(*sizes.get(sizes.len() / 2)?, sizes[(sizes.len() - 1) / 2]);
    (size * 2 < median).then_some(median)
}

fn is_regular(recorded: &Recorded) -> bool {
    recorded.run_file.is_some() || recorded.scope == Scope::Merged
}

/// The runs without those in which another focus selects less than half of the usual specs, and the newest run if it is
/// such a one. A focus that stays for as many runs as make a failure steady is the new selection.
pub(super) fn without_reruns<'t, 'a>(
    timeline: &'t Timeline<'a>,
    rules: &Rules,
) -> (Vec<&'t Night<'a>>, Option<Rerun>) {
    let (mut nights, mut few) = (Vec::<&Night<'_>>::new(), Vec::<&Night<'_>>::new());
    let mut usual_size = 0;
    for night in &timeline.nights {
        let usual = nights.iter().rfind(|earlier| earlier.is_whole);
        usual_size = usual.map_or(0, |usual| usual.selected.len());
        let is_few = !night.recorded.is_some_and(is_regular)
            && usual.is_some_and(|usual| !night.has_focus_of(usual))
            && (1..usual_size.div_ceil(2)).contains(&night.selected.len());
        few.retain(|earlier| is_few && earlier.has_focus_of(night));
        few.push(night);
        if !is_few || few.len() >= rules.failures {
            nights.append(&mut few);
        }
    }
    let rerun = few.last().map(|night| Rerun {
        target: timeline.target.to_owned(),
        run: night.run.to_owned(),
        selected: night.selected.len(),
        usual: usual_size,
    });
    (nights, rerun)
}
