//! Validates the bytes of incoming Raft messages before the raft crate parses them.
//!
//! The raft crate reads protobuf with a library that skips unknown *groups* by recursion without a limit
//! ([RUSTSEC-2024-0437](https://rustsec.org/advisories/RUSTSEC-2024-0437.html)). Raft's own messages have no
//! groups, so bytes with one are refused before they are parsed.

use bytes::Bytes;
use protobuf::Message as _;
use raft::eraftpb::{Message, MessageType};

use super::id::NodeId;

/// A message from another member, checked and parsed.
#[derive(Clone, Debug)]
pub struct ReceivedMessage {
    pub(super) message: Message,
}

/// Bytes that are not a raft message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EnvelopeError {
    /// A protobuf group, which no message of raft has.
    #[error("a raft message contains a protobuf group, but raft uses none")]
    Group,
    /// Invalid protobuf.
    #[error("malformed raft message")]
    Malformed,
    /// A message that a node may only send to itself.
    #[error("a raft message of a kind that members never send to each other")]
    Local,
}

impl ReceivedMessage {
    /// Reads a message.
    ///
    /// # Errors
    /// If these bytes are not a message from another member.
    pub fn decode(bytes: &Bytes) -> Result<Self, EnvelopeError> {
        reject_protobuf_groups(bytes, &MESSAGE)?;
        let message = Message::parse_from_carllerche_bytes(bytes);
        let message = message.map_err(|_| EnvelopeError::Malformed)?;
        // Forwarded proposals are rejected too, because they would bypass the checks in the leader's gRPC service.
        let kind = message.get_msg_type();
        if raft::raw_node::is_local_msg(kind) || kind == MessageType::MsgPropose {
            return Err(EnvelopeError::Local);
        }
        Ok(Self { message })
    }

    /// The member that sent the message.
    pub fn from(&self) -> NodeId {
        NodeId(self.message.from)
    }

    /// The member that the message is for.
    pub fn to(&self) -> NodeId {
        NodeId(self.message.to)
    }

    /// Whether the message announces a snapshot. If so, it must be passed as [`super::Input::Snapshot`].
    pub fn is_snapshot(&self) -> bool {
        self.message.get_msg_type() == MessageType::MsgSnapshot
    }

    /// The log index of the announced snapshot; 0 if there is none.
    pub fn snapshot_index(&self) -> u64 {
        self.message.get_snapshot().get_metadata().index
    }
}

/// The schema of a protobuf message, reduced to the fields that are nested messages.
struct Shape {
    nested: &'static [(u64, &'static Shape)],
}

const FLAT: Shape = Shape { nested: &[] };
const METADATA: Shape = Shape { nested: &[(1, &FLAT)] };
const SNAPSHOT: Shape = Shape { nested: &[(2, &METADATA)] };
/// Field 7 has the entries, field 9 the snapshot (raft-proto 0.7, `eraftpb.proto`).
const MESSAGE: Shape = Shape { nested: &[(7, &FLAT), (9, &SNAPSHOT)] };
/// Field 2 of a membership change has the individual changes.
const CHANGE: Shape = Shape { nested: &[(2, &FLAT)] };

/// Checks the bytes of a change of members before they are parsed.
pub(super) fn validate_membership_change_bytes(bytes: &[u8]) -> Result<(), EnvelopeError> {
    reject_protobuf_groups(bytes, &CHANGE)
}

fn reject_protobuf_groups(mut bytes: &[u8], shape: &Shape) -> Result<(), EnvelopeError> {
    while !bytes.is_empty() {
        let key = read_varint(&mut bytes)?;
        match key & 7 {
            0 => drop(read_varint(&mut bytes)?),
            1 => drop(take_bytes(&mut bytes, 8)?),
            2 => {
                let length = read_varint(&mut bytes)?;
                let body = take_bytes(&mut bytes, length)?;
                if let Some((_, inner)) = shape.nested.iter().find(|(field, _)| *field == key >> 3)
                {
                    reject_protobuf_groups(body, inner)?;
                }
            }
            5 => drop(take_bytes(&mut bytes, 4)?),
            3 | 4 => return Err(EnvelopeError::Group),
            _ => return Err(EnvelopeError::Malformed),
        }
    }
    Ok(())
}

fn take_bytes<'a>(bytes: &mut &'a [u8], length: u64) -> Result<&'a [u8], EnvelopeError> {
    let length = usize::try_from(length).map_err(|_| EnvelopeError::Malformed)?;
    let (body, rest) = bytes.split_at_checked(length).ok_or(EnvelopeError::Malformed)?;
    *bytes = rest;
    Ok(body)
}

fn read_varint(bytes: &mut &[u8]) -> Result<u64, EnvelopeError> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (&byte, rest) = bytes.split_first().ok_or(EnvelopeError::Malformed)?;
        *bytes = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    Err(EnvelopeError::Malformed)
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::Entry;

    use super::*;

    fn bytes(message: &Message) -> Bytes {
        message.write_to_bytes().unwrap().into()
    }

    #[test]
    fn messages_survive_their_encoding() {
        let mut message = Message { from: 2, to: 3, ..Message::default() };
        message.set_msg_type(MessageType::MsgAppend);
        let entry = Entry { term: 7, index: 9, data: vec![0xff; 300].into(), ..Entry::default() };
        message.set_entries(vec![entry].into());
        message.mut_snapshot().mut_metadata().mut_conf_state().set_voters(vec![1, 2, 3]);
        let received = ReceivedMessage::decode(&bytes(&message)).unwrap();
        assert_eq!(received.message, message);
        assert_eq!((received.from(), received.to()), (NodeId(2), NodeId(3)));
    }

    #[test]
    fn groups_are_refused_at_every_depth() {
        // The start-group tag of field 99, repeated often enough to overflow the parser's stack.
        let start = [0x9b, 0x06];
        let groups: Vec<u8> = start.iter().copied().cycle().take(200_000).collect();
        assert_eq!(
            ReceivedMessage::decode(&groups.clone().into()).unwrap_err(),
            EnvelopeError::Group
        );
        let within = |field: u8, body: &[u8]| {
            let mut out = vec![field << 3 | 2];
            let mut length = body.len();
            while length >= 0x80 {
                out.push((length & 0x7f) as u8 | 0x80);
                length >>= 7;
            }
            out.push(length as u8);
            out.extend_from_slice(body);
            out
        };
        for nested in [
            within(7, &groups),
            within(9, &groups),
            within(9, &within(2, &groups)),
            within(9, &within(2, &within(1, &groups))),
        ] {
            assert_eq!(ReceivedMessage::decode(&nested.into()).unwrap_err(), EnvelopeError::Group);
        }
    }

    #[test]
    fn truncated_and_local_messages_are_refused() {
        let mut message = Message { from: 2, ..Message::default() };
        message.set_msg_type(MessageType::MsgHup);
        assert_eq!(ReceivedMessage::decode(&bytes(&message)).unwrap_err(), EnvelopeError::Local);
        let whole = bytes(&message);
        let cut = whole.slice(..whole.len() - 1);
        assert_eq!(ReceivedMessage::decode(&cut).unwrap_err(), EnvelopeError::Malformed);
        let endless = Bytes::from_static(&[0xff; 40]);
        assert_eq!(ReceivedMessage::decode(&endless).unwrap_err(), EnvelopeError::Malformed);
    }
}
