//! Keeps the released names of renamed methods working.

use multibeam_proto::aggregator::v1::ListMembersResponse;
use multibeam_runner::{Error, Notices};

use crate::group::AggregatorGroup;

impl AggregatorGroup {
    /// The list of members, according to whichever member answers. It may be outdated.
    pub async fn known_members(&self) -> Result<ListMembersResponse, Error> {
        self.possibly_stale_members().await
    }

    /// Waits until a new member becomes a voter, and reports its progress.
    pub async fn until_it_votes(&self, node: u64, notices: &Notices) -> Result<(), Error> {
        self.wait_until_voter(node, notices).await
    }
}
