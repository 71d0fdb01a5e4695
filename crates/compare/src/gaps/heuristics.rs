//! Heuristics that detect truncated runs and reruns. They are needed for results that do not record which specs were
//! meant to run: results of other tools, of Multibeam before 0.6, and of runs whose specs were selected by command-line
//! flags instead of a run file.

use multibeam_reader::recorded::{MatrixScope, TargetRunMetadata};
use multibeam_reader::trend::TrendThresholds;

use super::{Rerun, RunCoverage, TargetTimeline};

/// Checks whether a run with `size` tests looks truncated: it has less than half the median of recent runs. If so,
/// returns that median. `earlier_sizes` is sorted newest first. Older runs are ignored, because users may have reduced
/// the selection on purpose.
pub fn usual_size_if_truncated(
    size: usize,
    earlier_sizes: &[usize],
    thresholds: &TrendThresholds,
) -> Option<usize> {
    let mut sizes: Vec<_> =
        earlier_sizes.iter().take(thresholds.recent).copied().filter(|size| *size > 0).collect();
    sizes.sort_unstable();
    let median = usize::midpoint(*sizes.get(sizes.len() / 2)?, sizes[(sizes.len() - 1) / 2]);
    (size * 2 < median).then_some(median)
}

fn is_from_run_file_or_merge(metadata: &TargetRunMetadata) -> bool {
    metadata.run_file.is_some() || metadata.scope == MatrixScope::Merged
}

/// Filters out reruns: runs in which a different focus selects less than half of the usual specs. Also returns the
/// newest run if it is a rerun. A focus that persists for `thresholds.failures` runs becomes the usual selection.
pub(super) fn without_reruns<'t, 'a>(
    timeline: &'t TargetTimeline<'a>,
    thresholds: &TrendThresholds,
) -> (Vec<&'t RunCoverage<'a>>, Option<Rerun>) {
    let mut runs = Vec::<&RunCoverage<'_>>::new();
    let mut suspected_reruns = Vec::<&RunCoverage<'_>>::new();
    let mut usual_size = 0;
    for coverage in &timeline.runs {
        let baseline = runs.iter().rfind(|earlier| earlier.is_complete);
        usual_size = baseline.map_or(0, |baseline| baseline.selected.len());
        let is_narrow = !coverage.metadata.is_some_and(is_from_run_file_or_merge)
            && baseline.is_some_and(|baseline| !coverage.has_same_focus(baseline))
            && (1..usual_size.div_ceil(2)).contains(&coverage.selected.len());
        suspected_reruns.retain(|earlier| is_narrow && earlier.has_same_focus(coverage));
        suspected_reruns.push(coverage);
        if !is_narrow || suspected_reruns.len() >= thresholds.failures {
            runs.append(&mut suspected_reruns);
        }
    }
    let rerun = suspected_reruns.last().map(|coverage| Rerun {
        target: timeline.target.to_owned(),
        run: coverage.run.to_owned(),
        selected: coverage.selected.len(),
        usual_size,
    });
    (runs, rerun)
}
