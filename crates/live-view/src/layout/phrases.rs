//! Texts that several parts of the live view use.

use multibeam_model::status::ClusterStatus;
use multibeam_model::time::Timestamp;
use multibeam_text::count;

use crate::narrator::describe_unresponsiveness;
use multibeam_text::{Line, Role};

/// Returns `None` if all of a cluster's workers respond. Otherwise returns whether all are unresponsive, and a text
/// that describes the outage.
pub(super) fn unresponsive_workers(
    cluster: &ClusterStatus,
    now: Timestamp,
) -> Option<(bool, String)> {
    let next_to_time_out = cluster.silent.values().min_by_key(|silence| silence.until)?;
    let responsive = cluster.workers.keys().filter(|worker| !cluster.silent.contains_key(*worker));
    let unresponsive = cluster.silent.len();
    let responsive = responsive.count();
    let subject = match responsive {
        0 => String::new(),
        responsive => format!("{unresponsive} of {} workers ", unresponsive + responsive),
    };
    Some((
        responsive == 0,
        format!("{subject}{}", describe_unresponsiveness(next_to_time_out, now)),
    ))
}

/// A line such as `… and 3 more targets`.
pub(super) fn omitted_count_line(indent: &str, number: usize, noun: &str) -> Line {
    let text = count(number, noun);
    let (number, word) = text.split_once(' ').unwrap_or((&text, ""));
    Line::styled(Role::Dim, &format!("{indent}… and {number} more {word}"))
}
