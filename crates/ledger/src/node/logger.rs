//! Forwards the raft crate's `slog` lines to the caller's log function.

use std::fmt;

use slog::{Drain, Logger, OwnedKVList, Record, o};

use super::config::RaftLogLevel;

struct ForwardingDrain(fn(RaftLogLevel, &fmt::Arguments<'_>));

impl Drain for ForwardingDrain {
    type Ok = ();
    type Err = slog::Never;

    // The key-value pairs are ignored, because raft repeats them in the message.
    fn log(&self, record: &Record<'_>, _: &OwnedKVList) -> Result<(), slog::Never> {
        let level = match record.level() {
            slog::Level::Critical | slog::Level::Error => RaftLogLevel::Error,
            slog::Level::Warning => RaftLogLevel::Warning,
            slog::Level::Info => RaftLogLevel::Info,
            slog::Level::Debug | slog::Level::Trace => RaftLogLevel::Debug,
        };
        (self.0)(level, record.msg());
        Ok(())
    }
}

pub(super) fn logger(sink: fn(RaftLogLevel, &fmt::Arguments<'_>)) -> Logger {
    Logger::root(ForwardingDrain(sink), o!())
}
