//! `multibeam aggregator check`, `backup`, and `restore`: maintain the data directory of a stopped aggregator. The
//! directory holds one Raft member's copy of the ledger, the record of all runs.

use std::io::{BufReader, BufWriter};
use std::path::Path;

use multibeam_aggregator::NodeId;
use multibeam_aggregator::store::{self, StoreError, Summary};
use serde_json::json;

use super::backups::{open_file, write_file};
use crate::error::{CliError, Exit};
use crate::terminal::{OutputError, print_line};

/// Version of the `--json` format. New keys do not change it.
const JSON_FORMAT_VERSION: u32 = 1;

/// Checks a directory for damage.
pub(super) fn check(dir: &Path, as_json: bool) -> Result<Exit, CliError> {
    let report = store::check(dir).map_err(store_error)?;
    if as_json {
        let json = json!({
            "format": JSON_FORMAT_VERSION,
            "sound": report.is_intact(),
            "summary": to_json(&report.summary),
            "findings": report.findings,
            "moreFindings": report.more,
        });
        print_line(format_args!("{json:#}"))?;
    } else {
        print_summary(&report.summary)?;
        for finding in &report.findings {
            print_line(format_args!("damaged: {finding}"))?;
        }
        if report.more > 0 {
            print_line(format_args!("and {} more", report.more))?;
        }
    }
    if report.is_intact() {
        return Ok(Exit::SUCCESS);
    }
    Err(CliError::environment(format!("{} is damaged", dir.display())).hint(
        "in a group, remove this member and add a new one with an empty directory; otherwise restore a backup",
    ))
}

/// Backs up a directory to a file.
pub(super) async fn backup(dir: &Path, file: &Path) -> Result<Exit, CliError> {
    let summary =
        write_file(file, async |out| store::backup(dir, BufWriter::new(out)).map_err(store_error))
            .await?;
    print_summary(&summary)?;
    print_line(format_args!("written to {}", file.display()))?;
    Ok(Exit::SUCCESS)
}

/// Restores a backup to a directory.
pub(super) fn restore(file: &Path, dir: &Path, node: Option<u64>) -> Result<Exit, CliError> {
    let restored = store::restore(BufReader::new(open_file(file)?), dir, node.map(NodeId));
    let summary = restored.map_err(store_error)?;
    print_summary(&summary)?;
    print_line(format_args!("restored to {}", dir.display()))?;
    Ok(Exit::SUCCESS)
}

/// Turns the directory of a surviving member into a single-member group.
pub(super) fn restore_as_sole_member(
    dir: &Path,
    group: &str,
    address: Option<&str>,
) -> Result<Exit, CliError> {
    let survivor = store::recover_as_single_member(dir, group, address).map_err(store_error)?;
    print_line(format_args!(
        "member {} is now the only member of group {:?}",
        survivor.node, survivor.group
    ))?;
    print_line(format_args!("no entry up to {} is missing", survivor.committed))?;
    if survivor.last > survivor.committed {
        print_line(format_args!(
            "entries {} to {} may not have been on a majority of the disks; they count from now on",
            survivor.committed + 1,
            survivor.last
        ))?;
    }
    print_line(format_args!(
        "entries after {} that only the others had are lost; some may have been acknowledged",
        survivor.last
    ))?;
    print_line(format_args!(
        "start it with --group {} and --node {}",
        survivor.group, survivor.node
    ))?;
    Ok(Exit::SUCCESS)
}

/// Picks the exit status for a store error.
fn store_error(error: StoreError) -> CliError {
    let exit = match error {
        StoreError::NoLedger { .. } | StoreError::NoMember { .. } => Exit::INPUT,
        _ => Exit::ENVIRONMENT,
    };
    CliError::from_error(exit, &error)
}

/// Prints which member owns a data directory, and the extent of its state snapshot and Raft log.
fn print_summary(summary: &Summary) -> Result<(), OutputError> {
    match (summary.node, &summary.group) {
        (Some(node), Some(group)) => {
            print_line(format_args!("member {node} of group {group:?}"))?;
        }
        _ => print_line(format_args!("no aggregator has used this directory yet"))?,
    }
    print_line(format_args!(
        "state up to entry {} ({} bytes), log {} to {} ({} entries), {} older entries kept, {} bytes of entries",
        summary.base,
        summary.state_bytes,
        summary.first,
        summary.last,
        summary.entries,
        summary.kept,
        summary.bytes,
    ))
}

fn to_json(summary: &Summary) -> serde_json::Value {
    json!({
        "node": summary.node.map(|node| node.0),
        "group": summary.group,
        "base": summary.base,
        "first": summary.first,
        "last": summary.last,
        "committed": summary.committed,
        "entries": summary.entries,
        "kept": summary.kept,
        "bytes": summary.bytes,
        "stateBytes": summary.state_bytes,
    })
}
