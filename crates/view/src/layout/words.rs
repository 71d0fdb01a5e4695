//! Texts that several parts of the live view use.

use multibeam_model::status::ClusterStatus;
use multibeam_model::time::Timestamp;
use multibeam_text::count;

use crate::narrator::silence;
use crate::style::{Line, Role};

/// Whether all workers of a cluster are silent, and a text about the silent ones; `None` if there are none.
pub(super) fn silent(cluster: &ClusterStatus, now: Timestamp) -> Option<(bool, String)> {
    let first = cluster.silent.values().min_by_key(|silence| silence.until)?;
    let heard = cluster.workers.keys().filter(|worker| !cluster.silent.contains_key(*worker));
    let (silent, heard) = (cluster.silent.len(), heard.count());
    let who = match heard {
        0 => String::new(),
        heard => format!("{silent} of {} workers ", silent + heard),
    };
    Some((heard == 0, format!("{who}{}", silence(first, now))))
}

/// `… and 3 more targets`.
pub(super) fn and_more(indent: &str, number: usize, one: &str) -> Line {
    let text = count(number, one);
    let (number, word) = text.split_once(' ').unwrap_or((&text, ""));
    Line::of(Role::Dim, &format!("{indent}… and {number} more {word}"))
}
