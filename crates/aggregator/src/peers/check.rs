//! Validates incoming Raft messages: they must come from another member of this aggregator's group, be addressed to
//! this member, and be of a kind that members send.

use std::collections::BTreeMap;

use bytes::Bytes;
use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::envelope::{EnvelopeError, ReceivedMessage};
use multibeam_rt::access::Peer;
use multibeam_rt::identity::Role;
use multibeam_text::Hinted;
use tonic::{Code, Status};

use super::config::{MAX_NAME_BYTES, MAX_RAFT_MESSAGE_BYTES, PeerConfig};

/// Why incoming data is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum Refusal {
    /// The message is from another group.
    #[message("this member belongs to group `{own}`, the sender to group `{theirs}`")]
    #[hint("start all members of a group with the same --group")]
    Group {
        /// The group of this member.
        own: String,
        /// The group of the sender.
        theirs: String,
    },
    /// The message is for another member.
    #[message("this is member {own}, not {meant}")]
    #[hint("check the addresses in the list of members")]
    Receiver {
        /// This member.
        own: NodeId,
        /// The intended recipient.
        meant: NodeId,
    },
    /// The sender's node id is 0, or is this member's own id.
    #[message("member {own} was contacted by a sender with the number {from}")]
    #[hint("each member needs its own number")]
    Sender {
        /// The sender's node id.
        from: NodeId,
        /// This member.
        own: NodeId,
    },
    /// The certificate names another member.
    #[message(
        "the certificate is that of aggregator {certified}, but the sender says that it is {from}"
    )]
    Certificate {
        /// The member that the certificate names.
        certified: NodeId,
        /// The member that the sender claims to be.
        from: NodeId,
    },
    /// The sender's data directory has been replaced since its first contact.
    #[message(
        "member {from} had another directory when it first connected, and has forgotten what was in that one"
    )]
    #[hint("remove the member, and add a new one with a new number")]
    Directory {
        /// The sender.
        from: NodeId,
    },
    /// The id of the sender's data directory could not be saved to disk on first contact.
    #[message("{_0}")]
    Unwritten(String),
    /// The caller is not an aggregator.
    #[message("only aggregators may call this")]
    Role,
    /// A message's sender or recipient differs from that of its envelope (the batch that carries it).
    #[message("a message from {from} to {to} in an envelope from {envelope_from} to {envelope_to}")]
    Addressed {
        /// The sender, according to the message.
        from: NodeId,
        /// The recipient, according to the message.
        to: NodeId,
        /// The sender, according to the envelope.
        envelope_from: NodeId,
        /// The recipient, according to the envelope.
        envelope_to: NodeId,
    },
    /// The sender's identity or announced command format changed within one stream.
    #[message("a stream with several senders or formats")]
    Mixed,
    /// A Raft message cannot be decoded.
    #[error(transparent)]
    #[message("{_0}")]
    Message(#[from] EnvelopeError),
    /// A snapshot message came in an ordinary envelope, or a snapshot's header has another kind of message.
    #[message("a message of a kind that is not sent this way")]
    Kind,
    /// A size or count exceeds its limit.
    #[message("{what}: {found}, at most {most} are accepted")]
    TooMuch {
        /// The quantity that is limited.
        what: &'static str,
        /// The amount that was found.
        found: u64,
        /// The limit.
        most: u64,
    },
    /// The sender announced an invalid command format version.
    #[message("the sender reads commands of format {found}, expected 1 to 255")]
    Format {
        /// The format.
        found: u32,
    },
    /// The parts of a snapshot are inconsistent.
    #[message("a state that contradicts itself: {what}")]
    State {
        /// A description of the inconsistency.
        what: &'static str,
    },
    /// The data does not match its checksum.
    #[message("{what} was damaged in transit")]
    Damaged {
        /// The damaged part.
        what: &'static str,
    },
    /// The sender's ledger did not begin like this member's.
    #[message("members {from} and {own} have different ledgers")]
    #[hint(
        "founders need the same --member list, or all the same backup; a later member needs an empty directory, \
         --join, and `multibeam aggregator add`; if both have runs, stop them and back up both directories first"
    )]
    Origin {
        /// The sender.
        from: NodeId,
        /// This member.
        own: NodeId,
    },
}

impl Refusal {
    /// The status code for the sender.
    pub fn code(&self) -> Code {
        match self {
            Self::Group { .. }
            | Self::Receiver { .. }
            | Self::Sender { .. }
            | Self::Directory { .. }
            | Self::Origin { .. } => Code::FailedPrecondition,
            Self::Unwritten(_) => Code::Unavailable,
            Self::Certificate { .. } | Self::Role => Code::PermissionDenied,
            Self::Damaged { .. } => Code::DataLoss,
            _ => Code::InvalidArgument,
        }
    }
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        let mut status = Self::new(refusal.code(), refusal.to_string());
        let key = match refusal {
            Refusal::Directory { .. } => multibeam_proto::DIRECTORY_MISMATCH_KEY,
            Refusal::Origin { .. } => multibeam_proto::ORIGIN_KEY,
            _ => return status,
        };
        status.metadata_mut().insert(key, tonic::metadata::MetadataValue::from_static("1"));
        status
    }
}

/// Checks the group, sender, and recipient of an envelope or snapshot header. Returns the sender.
pub(super) fn validate_addressing(
    config: &PeerConfig,
    group: &str,
    from: u64,
    to: u64,
) -> Result<NodeId, Refusal> {
    ensure_within_limit("bytes of a group's name", group.len(), MAX_NAME_BYTES)?;
    if group != config.group {
        return Err(Refusal::Group { own: config.group.clone(), theirs: group.to_owned() });
    }
    let local_node = config.node;
    let from = NodeId(from);
    let to = NodeId(to);
    if to != local_node {
        return Err(Refusal::Receiver { own: local_node, meant: to });
    }
    if from == local_node || from.0 == 0 {
        return Err(Refusal::Sender { from, own: local_node });
    }
    Ok(from)
}

/// Whether a sender's ledger is this member's, by their origins. If only one has none, the sender must be one of this
/// member's `peers`, unless this member is joining: it has neither an origin nor peers.
pub(super) fn is_same_ledger(
    own: Option<u64>,
    (from, theirs): (NodeId, Option<u64>),
    peers: &BTreeMap<NodeId, String>,
) -> bool {
    match (own, theirs) {
        (None, Some(_)) => peers.is_empty() || peers.contains_key(&from),
        (Some(_), None) => peers.contains_key(&from),
        _ => own == theirs,
    }
}

/// Checks that the caller may act as member `from`. An aggregator certificate with a numeric name is valid only for the
/// member with that id.
pub(super) fn authorize_caller(peer: Option<&Peer>, from: NodeId) -> Result<(), Refusal> {
    let peer = peer.filter(|peer| peer.may_act_as(Role::Aggregator)).ok_or(Refusal::Role)?;
    let Peer::Certified(identity) = peer else { return Ok(()) };
    match identity.name.parse() {
        Ok(number) if number != from.0 => {
            Err(Refusal::Certificate { certified: NodeId(number), from })
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Reads a raft message that came from `from`.
pub(super) fn decode_raft_message(
    bytes: &Bytes,
    from: NodeId,
    local_node: NodeId,
) -> Result<ReceivedMessage, Refusal> {
    ensure_within_limit("bytes of a message", bytes.len(), MAX_RAFT_MESSAGE_BYTES)?;
    let received = ReceivedMessage::decode(bytes)?;
    if (received.from(), received.to()) != (from, local_node) {
        return Err(Refusal::Addressed {
            from: received.from(),
            to: received.to(),
            envelope_from: from,
            envelope_to: local_node,
        });
    }
    Ok(received)
}

pub(super) fn ensure_within_limit(
    quantity: &'static str,
    actual: usize,
    limit: usize,
) -> Result<(), Refusal> {
    if actual > limit {
        return Err(Refusal::TooMuch { what: quantity, found: actual as u64, most: limit as u64 });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use multibeam_rt::identity::Identity;

    use super::*;
    use crate::store::PeerIdentities;

    #[test]
    fn a_numbered_certificate_speaks_for_its_member_only() {
        let certified = |role, name: &str| {
            let peer = Peer::Certified(Identity { role, name: name.to_owned() });
            authorize_caller(Some(&peer), NodeId(2))
        };
        assert_eq!(certified(Role::Aggregator, "2"), Ok(()));
        assert_eq!(certified(Role::Aggregator, "east"), Ok(()));
        assert_eq!(
            certified(Role::Aggregator, "3"),
            Err(Refusal::Certificate { certified: NodeId(3), from: NodeId(2) })
        );
        for role in [Role::Worker, Role::Coordinator, Role::User] {
            assert_eq!(certified(role, "2"), Err(Refusal::Role));
        }
        assert_eq!(authorize_caller(Some(&Peer::Local), NodeId(2)), Err(Refusal::Role));
        assert_eq!(authorize_caller(None, NodeId(2)), Err(Refusal::Role));
        assert_eq!(authorize_caller(Some(&Peer::Embedded), NodeId(2)), Ok(()));
    }

    #[test]
    fn a_ledger_without_an_origin_is_shared_only_with_known_members() {
        let (none, known) = (BTreeMap::new(), BTreeMap::from([(NodeId(2), String::new())]));
        let accepts = |own, theirs, peers| {
            [2, 3].map(|from| is_same_ledger(own, (NodeId(from), theirs), peers))
        };
        assert_eq!(accepts(Some(1), Some(1), &known), [true, true]);
        assert_eq!(accepts(Some(1), Some(2), &known), [false, false]);
        assert_eq!(accepts(None, None, &known), [true, true]);
        assert_eq!(accepts(None, Some(1), &known), [true, false]);
        assert_eq!(accepts(Some(1), None, &known), [true, false]);
        assert_eq!(accepts(None, Some(1), &none), [true, true], "it is joining");
        assert_eq!(accepts(Some(1), None, &none), [false, false], "it is the only member");
    }

    #[test]
    fn a_group_mismatch_names_both_groups() {
        let config = PeerConfig::new(NodeId(1), "east", "a", PeerIdentities::in_memory(1));
        let refusal = validate_addressing(&config, "west", 2, 1).unwrap_err();
        assert_eq!(refusal.code(), Code::FailedPrecondition);
        let text = refusal.to_string();
        assert!(text.contains("`east`") && text.contains("`west`") && text.contains("hint"));
        assert!(matches!(
            validate_addressing(&config, "east", 2, 3),
            Err(Refusal::Receiver { .. })
        ));
        assert!(matches!(validate_addressing(&config, "east", 1, 1), Err(Refusal::Sender { .. })));
        assert!(matches!(validate_addressing(&config, "east", 0, 1), Err(Refusal::Sender { .. })));
        assert_eq!(validate_addressing(&config, "east", 2, 1), Ok(NodeId(2)));
    }
}
