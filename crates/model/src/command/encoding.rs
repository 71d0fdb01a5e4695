//! Commands and replies as bytes, for the ledger's log and the wire.

use multibeam_text::Hinted;
use serde::{Deserialize, Serialize};

use super::{Command, Reply};
use crate::binary;

/// The newest command format that this build reads. Each command is written in the oldest format that supports it, so
/// that a partly upgraded Raft group can still read it.
pub const IDENTITY_FORMAT: u8 = 7;

/// The formats that no command has: those of attachments and reopened attempts, and one that only enables a rule.
const OTHER_FORMATS: std::ops::RangeInclusive<u8> = 4..=6;

/// The format of the first release. Replies are still written in this format.
const FIRST_FORMAT: u8 = 1;

/// A command cannot be read.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum DecodeError {
    /// The bytes have a format that this build does not know. A node that gets such a command stops, because
    /// its state would differ from that of the others if it skipped the command.
    #[message("command format {found} is unknown, expected at most {IDENTITY_FORMAT}")]
    #[hint("upgrade this node")]
    Format {
        /// The format found.
        found: u8,
    },
    /// The command needs a later format than its first byte states, so it could reach Raft nodes that are too old to
    /// decode it.
    #[message("a command of format {needed} is marked as one of format {stated}")]
    Misstated {
        /// The format that the bytes state.
        stated: u8,
        /// The first format that has such a command.
        needed: u8,
    },
    /// The bytes are damaged.
    #[message("damaged command")]
    Damaged(#[source] binary::Error),
    /// There are no bytes.
    #[message("empty command")]
    Empty,
}

impl Command {
    /// The format version that introduced this kind of command.
    pub fn format(&self) -> u8 {
        match self {
            Self::Learn(_) | Self::Plan { .. } => 2,
            Self::Note { incident, .. } => incident.format(),
            Self::Identify { .. } => IDENTITY_FORMAT,
            Self::Claim { .. }
            | Self::CreateRun { .. }
            | Self::Expire { .. }
            | Self::Witness { .. }
            | Self::Raise { .. }
            | Self::Run { .. } => FIRST_FORMAT,
        }
    }

    /// Encodes the command for the Raft log and the network: a format number, followed by the postcard encoding.
    pub fn encode(&self) -> Vec<u8> {
        encode(self.format(), self)
    }

    /// Decodes the output of [`Command::encode`] from this or an earlier version.
    ///
    /// # Errors
    /// An unknown format or damaged bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (stated, command): (u8, Self) = decode(bytes, IDENTITY_FORMAT)?;
        match command.format() {
            needed if needed > stated => Err(DecodeError::Misstated { stated, needed }),
            _ => Ok(command),
        }
    }
}

impl Reply {
    /// Encodes the reply for the network: a format number, followed by the postcard encoding.
    pub fn encode(&self) -> Vec<u8> {
        encode(FIRST_FORMAT, self)
    }

    /// Decodes the output of [`Reply::encode`].
    ///
    /// # Errors
    /// An unknown format or damaged bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode(bytes, FIRST_FORMAT).map(|(_, reply)| reply)
    }
}

fn encode<T: Serialize>(format: u8, value: &T) -> Vec<u8> {
    binary::append(vec![format], value)
}

fn decode<'a, T: Deserialize<'a>>(
    bytes: &'a [u8],
    newest_format: u8,
) -> Result<(u8, T), DecodeError> {
    let (format, body) = bytes.split_first().ok_or(DecodeError::Empty)?;
    if !(FIRST_FORMAT..=newest_format).contains(format) || OTHER_FORMATS.contains(format) {
        return Err(DecodeError::Format { found: *format });
    }
    let value = postcard::from_bytes(body).map_err(DecodeError::Damaged)?;
    Ok((*format, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Change, Decision, Refusal};
    use crate::ids::{Epoch, GroupId, RunId, TargetId};
    use crate::measurement::Measurement;
    use crate::outcome::LossCause;

    #[test]
    fn commands_and_replies_survive_their_encoding() {
        let cause = LossCause::ProcessDied {
            end: crate::outcome::ProcessEnd::Exit(7),
            last_output: "bye".to_owned(),
        };
        let target = TargetId(1);
        let decision = Decision::GiveUp { target, group: GroupId(4), cause };
        let change = Change::Decide { epoch: Epoch(3), decision };
        let command = Command::Run { run: RunId::from("r"), change };
        assert_eq!(Command::decode(&command.encode()).unwrap(), command);
        let reply = Reply::Refused(Refusal::WrongNumber { expected: 2 });
        assert_eq!(Reply::decode(&reply.encode()).unwrap(), reply);
    }

    #[test]
    fn a_command_is_written_in_the_oldest_format_that_has_it() {
        let old = Command::Raise { format: IDENTITY_FORMAT };
        let new = Command::Learn(Measurement::default());
        assert_eq!((old.encode()[0], new.encode()[0]), (1, 2));
        let mut bytes = new.encode();
        assert_eq!(Command::decode(&bytes).unwrap(), new);
        // The command must not reach nodes of an earlier version.
        bytes[0] = 1;
        let refused = Command::decode(&bytes);
        assert!(matches!(refused, Err(DecodeError::Misstated { stated: 1, needed: 2 })));
    }

    #[test]
    fn another_format_is_refused_and_never_skipped() {
        let mut bytes = Reply::Done.encode();
        bytes[0] = FIRST_FORMAT + 1;
        assert!(matches!(Reply::decode(&bytes), Err(DecodeError::Format { .. })));
        let unknown = Command::decode(&[IDENTITY_FORMAT + 1]);
        assert!(matches!(unknown, Err(DecodeError::Format { .. })));
        assert!(matches!(Command::decode(&[]), Err(DecodeError::Empty)));
        assert!(matches!(Command::decode(&[IDENTITY_FORMAT, 250]), Err(DecodeError::Damaged(_))));
    }
}
