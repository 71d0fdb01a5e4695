//! Arguments of `multibeam aggregator`. Aggregators store the ledger, the record of all runs, and replicate it in a
//! Raft group. The command starts an aggregator, or manages a group or a data directory.

use std::path::PathBuf;
use std::str::FromStr;

use clap::{Args, Subcommand};

use super::location::TlsArgs;

/// `multibeam aggregator`
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct AggregatorArgs {
    /// A maintenance command. Without one, the aggregator starts.
    #[command(subcommand)]
    pub command: Option<AggregatorCommand>,
    /// Settings of the aggregator service.
    #[command(flatten)]
    pub serve: AggregatorServeArgs,
}

/// Settings of the aggregator service.
#[derive(Args, Debug)]
#[command(after_help = "\
Example of a group of three, each member on its own host:
  members='--member 1=https://a:7401 --member 2=https://b:7401 --member 3=https://c:7401'
  multibeam aggregator --node 1 $members ...        # on host a
  multibeam aggregator --node 2 $members ...        # on host b
  multibeam aggregator --node 3 $members ...        # on host c
The list of members creates the group, and later starts read it from --data. Only a sole member, and
members that were just restored, take new addresses from it.")]
pub struct AggregatorServeArgs {
    /// Address to serve on. With port 0, the system picks a port; see --address-file.
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:7401")]
    pub listen: std::net::SocketAddr,
    /// File to write the address to once the service accepts connections.
    #[arg(long, value_name = "FILE")]
    pub address_file: Option<PathBuf>,
    /// Directory for the ledger.
    #[arg(long, value_name = "DIR", default_value = "ledger")]
    pub data: PathBuf,
    /// Number of this member, from 1.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub node: u64,
    /// Take the number from the end of the host name and add 1: `aggregator-0` is member 1.
    #[arg(long, conflicts_with = "node")]
    pub node_from_hostname: bool,
    /// A founding member, with the URL where the others reach it. Give the same list to every member.
    /// Without this flag, the group has only this member.
    #[arg(long = "member", value_name = "N=URL")]
    pub members: Vec<MemberArg>,
    /// Wait to be added to an existing group with `multibeam aggregator add`.
    #[arg(long, conflicts_with = "members", requires = "address")]
    pub join: bool,
    /// URL where the other members reach this one. Required with --join.
    #[arg(long, value_name = "URL")]
    pub address: Option<String>,
    /// Name of the group. Groups that can reach each other need different names.
    #[arg(long, value_name = "NAME", default_value = "multibeam")]
    pub group: String,
    /// Delete runs from the ledger this many days after they end. 0 keeps them forever.
    #[arg(long, value_name = "DAYS", default_value_t = 0)]
    pub keep_days: u32,
    /// Address for /live, /ready, and /metrics. Default: disabled.
    #[arg(long, value_name = "ADDR")]
    pub admin: Option<std::net::SocketAddr>,
    /// TLS settings.
    #[command(flatten)]
    pub tls: TlsArgs,
}

/// A member of an aggregator group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberArg {
    /// The member's number.
    pub node: u64,
    /// The URL at which the other members reach this one.
    pub address: String,
}

impl FromStr for MemberArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let syntax_error = || format!("expected N=URL, such as 1=https://host:7401, got {text:?}");
        let (node, address) = text.split_once('=').ok_or_else(syntax_error)?;
        let node = node.parse().ok().filter(|node| *node > 0).ok_or_else(syntax_error)?;
        if !multibeam_services::group::is_member_url(address) {
            return Err(syntax_error());
        }
        Ok(Self { node, address: address.to_owned() })
    }
}

/// A command that maintains a replicated group of aggregators, or the data directory of one member.
#[derive(Debug, Subcommand)]
pub enum AggregatorCommand {
    /// List the members of a group and their state.
    ///
    /// For a site, this also shows the active coordinator, and the clusters that have workers.
    ///
    /// The answer comes from the leader. Without a leader, it is the last state that another member knows,
    /// marked as possibly outdated, and the exit status is 4.
    List {
        /// Settings for connecting to the aggregator group.
        #[command(flatten)]
        location: GroupLocation,
        /// Do not ask the leader. Any member may answer, and the answer may be outdated.
        #[arg(long)]
        stale: bool,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Add a member. It starts as a learner, and votes once it has caught up.
    ///
    /// Start the new member before or after this command, with --node N --join --address URL. The command
    /// needs the certificate of an aggregator. The new member must be able to reach the others at the
    /// addresses that `list` shows. If the group was created without --member, that is the address from
    /// --listen.
    Add {
        /// Number of the new member. The number of a removed member cannot be used again.
        #[arg(value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
        node: u64,
        /// URL where the other members reach it.
        #[arg(value_name = "URL")]
        address: String,
        /// Do not wait until it votes.
        #[arg(long)]
        no_wait: bool,
        /// Settings for connecting to the aggregator group.
        #[command(flatten)]
        location: GroupLocation,
    },
    /// Remove a member permanently. This needs the certificate of an aggregator.
    ///
    /// The command ends when the group no longer needs the member, which then exits by itself.
    Remove {
        /// Number of the member.
        #[arg(value_name = "N")]
        node: u64,
        /// Begin even if fewer than a majority of the others are alive. The group then stops until they are.
        #[arg(long)]
        force: bool,
        /// Settings for connecting to the aggregator group.
        #[command(flatten)]
        location: GroupLocation,
    },
    /// Check a directory for damage. This reads all of it and changes nothing.
    Check {
        /// Directory of an aggregator that is not running.
        #[arg(value_name = "DIR")]
        dir: PathBuf,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Back up a running group, or the directory of a stopped member, to a file.
    ///
    /// With --endpoint or --aggregator, runs continue meanwhile. That needs the certificate of an aggregator,
    /// because a backup has secrets. Without a leader, the backup may be outdated, and the exit status is 4.
    #[command(allow_missing_positional = true)]
    Backup {
        /// Directory of an aggregator that is not running.
        #[arg(
            value_name = "DIR",
            required_unless_present = "aggregator",
            conflicts_with = "aggregator"
        )]
        dir: Option<PathBuf>,
        /// File to write. It must not exist yet.
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The group to use if there is no directory.
        #[command(flatten)]
        group: RunningGroup,
    },
    /// Restore a backup, or continue with one survivor when the majority is lost.
    ///
    /// With --endpoint or --aggregator, the backup replaces the ledger of a running group that has no runs.
    /// That needs all of its members, and the certificate of an aggregator.
    ///
    /// Restore a backup only to start the whole group again from it. A backup lacks everything that the
    /// member has acknowledged since it was made. To replace a single member, remove it and add a new one.
    #[command(mut_arg("aggregator", |urls| urls.conflicts_with_all(["node", "alone"])))]
    Restore {
        /// With --from: the directory to restore to, which must be empty or missing. With --alone: the
        /// directory of the survivor.
        #[arg(
            value_name = "DIR",
            required_unless_present = "aggregator",
            conflicts_with = "aggregator"
        )]
        dir: Option<PathBuf>,
        /// Backup to restore.
        #[arg(long, value_name = "FILE", required_unless_present = "alone")]
        from: Option<PathBuf>,
        /// Number of the member to restore, if it is not the one that the backup is from.
        #[arg(long, value_name = "N", requires = "from")]
        node: Option<u64>,
        /// If the majority is lost permanently: make the survivor a new group with this name, and say what may
        /// be missing. The other members must never come back.
        #[arg(long, value_name = "GROUP", conflicts_with = "from")]
        alone: Option<String>,
        /// URL of the survivor. Only needed if it is not stored in its directory.
        #[arg(long, value_name = "URL", requires = "alone")]
        address: Option<String>,
        /// The group to use if there is no directory.
        #[command(flatten)]
        group: RunningGroup,
    },
}

/// Settings for connecting to the aggregator group.
#[derive(Args, Clone, Debug)]
pub struct GroupLocation {
    /// URL of a member, or a site directory. Can be repeated: the URLs are tried in turn.
    #[arg(
        long,
        visible_alias = "endpoint",
        value_name = "URL",
        default_value = "https://localhost:7401"
    )]
    pub aggregator: Vec<String>,
    /// TLS settings. Changing the group requires an aggregator certificate; listing it requires a user certificate.
    #[command(flatten)]
    pub tls: TlsArgs,
}

/// The running group that `backup` and `restore` take in place of a directory.
#[derive(Args, Debug)]
pub struct RunningGroup {
    /// URL of a member, or a site directory. Can be repeated: the URLs are tried in turn.
    #[arg(long, visible_alias = "endpoint", value_name = "URL")]
    pub aggregator: Vec<String>,
    /// TLS settings.
    #[command(flatten)]
    pub tls: TlsArgs,
}

impl From<RunningGroup> for GroupLocation {
    fn from(RunningGroup { aggregator, tls }: RunningGroup) -> Self {
        Self { aggregator, tls }
    }
}
