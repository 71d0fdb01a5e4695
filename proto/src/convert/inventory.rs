//! Converts a worker's inventory (its list of suite processes) between model and protobuf types. A
//! `wire::StandingProcess` is one inventory entry, and its `told` field holds the events that the process has reported.

use std::time::Duration;

use multibeam_model::inventory::{ListedAttempt, ListedProcess};
use multibeam_model::link::StopMode;
use multibeam_model::{AttemptId, RunId};

use super::{FieldPath, FromWire, WireError, list_from_wire, shared};
use crate::coordinator::v1 as wire;

impl From<(RunId, ListedProcess)> for wire::StandingProcess {
    /// The flags describe the process: it has requested a group of specs (`asked`), is waiting for a group (`wants`),
    /// was told that no groups are left (`released`), was told that all other processes have finished (`alone_told`),
    /// or will run no group (`spoiled`).
    fn from((run, process): (RunId, ListedProcess)) -> Self {
        Self {
            run: run.0,
            process: Some(process.process.into()),
            asked: process.asked,
            wants: process.wants,
            queued: process.queued.map(Into::into),
            running: process.running.into_iter().map(Into::into).collect(),
            serial: process.serial.into_iter().map(Into::into).collect(),
            released: process.released,
            alone_told: process.others_ended,
            stop: process.stop.map_or(wire::StopHow::Unspecified, Into::into).into(),
            spoiled: process.skips,
            told: process.news.into_iter().map(Into::into).collect(),
        }
    }
}

impl FromWire<wire::StandingProcess> for (RunId, ListedProcess) {
    fn from_wire(wire: wire::StandingProcess, path: FieldPath<'_>) -> Result<Self, WireError> {
        let queued = wire.queued.map(|queued| AttemptId::from_wire(queued, path.field("queued")));
        let stopped = wire.stop != i32::from(wire::StopHow::Unspecified);
        let process = ListedProcess {
            process: shared::required_process_id(wire.process, &path)?,
            asked: wire.asked,
            wants: wire.wants,
            queued: queued.transpose()?,
            running: list_from_wire(wire.running, &path, "running")?,
            serial: list_from_wire(wire.serial, &path, "serial")?,
            released: wire.released,
            others_ended: wire.alone_told,
            stop: stopped
                .then(|| StopMode::from_wire(wire.stop, path.field("stop")))
                .transpose()?,
            skips: wire.spoiled,
            news: list_from_wire(wire.told, &path, "told")?,
        };
        Ok((RunId(wire.run), process))
    }
}

impl From<ListedAttempt> for wire::RunningAttempt {
    fn from(running: ListedAttempt) -> Self {
        Self {
            attempt: Some(running.attempt.into()),
            elapsed_ns: shared::nanos(running.elapsed),
            quiet_ns: shared::nanos(running.quiet),
        }
    }
}

impl FromWire<wire::RunningAttempt> for ListedAttempt {
    fn from_wire(wire: wire::RunningAttempt, path: FieldPath<'_>) -> Result<Self, WireError> {
        Ok(Self {
            attempt: shared::required_attempt_id(wire.attempt, &path)?,
            elapsed: Duration::from_nanos(wire.elapsed_ns),
            quiet: Duration::from_nanos(wire.quiet_ns),
        })
    }
}
