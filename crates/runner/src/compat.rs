//! What earlier releases offered, in terms of what has replaced it.

use std::collections::BTreeMap;

use multibeam_model::ClusterId;
use multibeam_model::load::{Capacity, Load};
use multibeam_model::run::RunSpec;

use crate::run::look_at_environment;
use crate::setup::suites::releases::of_targets;
use crate::support::notice::Notices;

/// Looks at this host and at the clusters with `processes: auto`, and says what follows from that. Where a cluster
/// cannot be asked, it is taken to have `assumed`.
pub async fn look_at_auto(
    run: &RunSpec,
    assumed: Option<Capacity>,
    notices: &Notices,
) -> BTreeMap<ClusterId, Load> {
    look_at_environment(run, assumed, notices).await.loads
}

/// The release of each target's suite, if it is on this host and knows one.
pub async fn of_suites(run: &RunSpec, _: &Notices) -> Vec<Option<String>> {
    of_targets(run).await
}
