//! Authorization rules (which role may call which RPC) and deadlines for the gRPC services.

use multibeam_rt::access::RequireRole;
use multibeam_rt::deadline::Deadlines;
use multibeam_rt::identity::Role;
use multibeam_rt::limits;

const COORDINATOR: &str = "/multibeam.coordinator.v1.Coordinator";
const PUT_FILE: &str = "/multibeam.coordinator.v1.Files/Put";
const GET_FILES: &str = "/multibeam.coordinator.v1.Files/Get";
const PROGRESS: &str = "/multibeam.progress.v1.Progress";
const LEDGER: &str = "/multibeam.aggregator.v1.Ledger";
const RESULTS: &str = "/multibeam.aggregator.v1.Results";
const REPORTS: &str = "/multibeam.reports.v1.Reports";
const GROUP: &str = "/multibeam.aggregator.v1.Group";
const BACKUPS: &str = "/multibeam.backups.v1.Backups";
const RAFT: &str = "/multibeam.aggregator.v1.Raft";

/// The authorization rules of the coordinator's server. Workers may get work, upload spec lists and files, and send
/// notices (`Tell`). Users may manage runs, read results, and read or add to (`Learn`) the timing history.
pub fn coordinator() -> RequireRole {
    let mut rules = RequireRole::new().allow(RESULTS, &[Role::User]);
    rules = rules.allow(PUT_FILE, &[Role::Worker]).allow(GET_FILES, &[Role::User]);
    rules = rules.allow(PROGRESS, &[Role::Worker]).allow(format!("{PROGRESS}/Ask"), &[Role::User]);
    rules = rules.allow("/multibeam.workers.v1.Workers", &[Role::User]);
    rules = rules.allow("/multibeam.grid.v1.Grid", &[Role::User]);
    for call in ["Work", "UploadCatalog", "Tell"] {
        rules = rules.allow(format!("{COORDINATOR}/{call}"), &[Role::Worker]);
    }
    for call in
        ["Submit", "Watch", "Cancel", "ListRuns", "Status", "ReadHistory", "Learn", "ReadTimeline"]
    {
        rules = rules.allow(format!("{COORDINATOR}/{call}"), &[Role::User]);
    }
    rules
}

/// The rules of a coordinator on the control socket of a run.
pub fn control_socket() -> RequireRole {
    coordinator().allow("/multibeam.control.v1.Control", &[Role::User])
}

/// The rules of the server for workers in pods, which offers the worker RPCs of both the coordinator and the
/// aggregator.
pub fn pods() -> RequireRole {
    let calls = [
        format!("{COORDINATOR}/Work"),
        format!("{COORDINATOR}/UploadCatalog"),
        format!("{COORDINATOR}/Tell"),
        format!("{LEDGER}/Report"),
        format!("{PROGRESS}/Listen"),
        format!("{PROGRESS}/Answer"),
        PUT_FILE.to_owned(),
        REPORTS.to_owned(),
    ];
    calls.into_iter().fold(RequireRole::new(), |rules, call| rules.allow(call, &[Role::Worker]))
}

/// How long a call to the coordinator or the aggregator may take.
pub fn deadlines() -> Deadlines {
    Deadlines::new()
        .without_deadline("/multibeam.coordinator.v1.Coordinator/Work")
        .without_deadline("/multibeam.aggregator.v1.Raft/Deliver")
        .without_deadline("/multibeam.aggregator.v1.Raft/Install")
        .without_deadline("/multibeam.backups.v1.Backups/Restore")
        .set(PUT_FILE, limits::UPLOAD_DEADLINE)
        .set("/multibeam.coordinator.v1.Coordinator/UploadCatalog", limits::UPLOAD_DEADLINE)
}

/// The rules of the aggregator's server.
pub fn aggregator() -> RequireRole {
    let mut rules = RequireRole::new()
        .allow(RESULTS, &[Role::User, Role::Coordinator])
        .allow(REPORTS, &[Role::Worker])
        .allow(RAFT, &[Role::Aggregator])
        .allow(GROUP, &[Role::Aggregator])
        .allow(format!("{GROUP}/ListMembers"), &[Role::Aggregator, Role::User])
        // A backup has secrets.
        .allow(BACKUPS, &[Role::Aggregator])
        .allow(format!("{BACKUPS}/Describe"), &[Role::Aggregator, Role::User])
        // Coordinators write to the ledger (`Propose`) and send heartbeats (`Attend`), and workers report results.
        // Aggregators may also make these calls, because Raft followers forward them to the leader.
        .allow(format!("{LEDGER}/Propose"), &[Role::Coordinator, Role::Aggregator])
        .allow(format!("{LEDGER}/Attend"), &[Role::Coordinator, Role::Aggregator])
        .allow(format!("{LEDGER}/Report"), &[Role::Worker, Role::Aggregator]);
    for call in ["ReadRun", "ReadCatalog", "ListRuns", "ReadHistory"] {
        rules = rules.allow(format!("{LEDGER}/{call}"), &[Role::User, Role::Coordinator]);
    }
    rules
}

#[cfg(test)]
mod tests {
    #[test]
    fn client_streaming_calls_have_their_own_deadline_or_none() {
        let files = [
            include_str!("../../../../proto/proto/multibeam/coordinator/v1/coordinator.proto"),
            include_str!("../../../../proto/proto/multibeam/aggregator/v1/aggregator.proto"),
            include_str!("../../../../proto/proto/multibeam/aggregator/v1/raft.proto"),
            include_str!("../../../../proto/proto/multibeam/backups/v1/backups.proto"),
        ];
        let (mut package, mut service, mut streams) = ("", "", 0);
        for line in files.iter().flat_map(|file| file.lines()) {
            let words: Vec<&str> =
                line.split([' ', '(', ';']).filter(|word| !word.is_empty()).collect();
            match words[..] {
                ["package", name] => package = name,
                ["service", name, ..] => service = name,
                ["rpc", method, "stream", ..] => {
                    let path = format!("/{package}.{service}/{method}");
                    assert!(super::deadlines().has_override(&path), "{path}");
                    streams += 1;
                }
                _ => {}
            }
        }
        assert!(streams >= 4, "{streams}");
    }
}
