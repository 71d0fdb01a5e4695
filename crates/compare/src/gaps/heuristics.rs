//! Heuristics that detect truncated runs and reruns. They are needed for results that do not record which specs were
//! meant to run: results of other tools, and of Multibeam before 0.6. A run with [`TargetRunMetadata`] needs them only
//! if its specs were selected by flags.

use multibeam_reader::recorded::{MatrixScope, TargetRunMetadata};
use multibeam_reader::trend::Rules;

use super::{Rerun, RunCoverage, TargetTimeline};

/// Returns the usual number of tests if a run has less than half as many. `earlier_sizes` is sorted newest first. Only
/// recent runs count, because a selection may shrink permanently.
#[must_use]
pub fn usual_size_if_truncated(
    size: usize,
    earlier_sizes: &[usize],
    rules: &Rules,
) -> Option<usize> {
    let mut sizes =
        Vec::from_iter(earlier_sizes.iter().take(rules.recent).copied().filter(|size| *size > 0));
    sizes.sort_unstable();
    let median = usize::midpoint(*sizes.get(sizes.len() / 2)?, sizes[(sizes.len() - 1) / 2]);
    (size * 2 < median).then_some(median)
}

fn is_from_run_file_or_merge(recorded: &TargetRunMetadata) -> bool {
    recorded.run_file.is_some() || recorded.scope == MatrixScope::Merged
}

/// Filters out reruns: runs in which a different focus selects less than half of the usual specs. Also returns the
/// newest run if it is a rerun. A focus that persists for `rules.failures` runs becomes the usual selection.
pub(super) fn without_reruns<'t, 'a>(
    timeline: &'t TargetTimeline<'a>,
    rules: &Rules,
) -> (Vec<&'t RunCoverage<'a>>, Option<Rerun>) {
    let (mut runs, mut suspected_reruns) =
        (Vec::<&RunCoverage<'_>>::new(), Vec::<&RunCoverage<'_>>::new());
    let mut usual_size = 0;
    for coverage in &timeline.runs {
        let baseline = runs.iter().rfind(|earlier| earlier.is_complete);
        usual_size = baseline.map_or(0, |baseline| baseline.selected.len());
        let is_narrow = !coverage.recorded.is_some_and(is_from_run_file_or_merge)
            && baseline.is_some_and(|baseline| !coverage.has_same_focus(baseline))
            && (1..usual_size.div_ceil(2)).contains(&coverage.selected.len());
        suspected_reruns.retain(|earlier| is_narrow && earlier.has_same_focus(coverage));
        suspected_reruns.push(coverage);
        if !is_narrow || suspected_reruns.len() >= rules.failures {
            runs.append(&mut suspected_reruns);
        }
    }
    let rerun = suspected_reruns.last().map(|coverage| Rerun {
        target: timeline.target.to_owned(),
        run: coverage.run.to_owned(),
        selected: coverage.selected.len(),
        usual: usual_size,
    });
    (runs, rerun)
}
