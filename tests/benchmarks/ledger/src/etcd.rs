//! The benchmark's baseline: three etcd members on the loopback interface, with the same certificates as the ledger.
//!
//! The messages are the part of [etcd's
//! `rpc.proto`](https://github.com/etcd-io/etcd/blob/v3.4.23/etcdserver/etcdserverpb/rpc.proto) that is used
//! here. Protobuf ignores other fields.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::identity::Role;
use multibeam_rt::tls::{PemFiles, Security};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use crate::Outcome;
use crate::group::{BenchmarkCa, MEMBERS, free_urls, security};
use crate::processes::Process;
use crate::store::Store;

/// The largest quota that etcd recommends. Its default of 2 GB would end longer measurements.
const QUOTA_BYTES: u64 = 8 << 30;

/// How long to wait until the members have a leader and have caught up with it.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// `PutRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

/// `PutResponse`, without its header.
#[derive(Clone, PartialEq, prost::Message)]
struct PutResponse {}

/// `StatusRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct StatusRequest {}

/// `StatusResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "4")]
    leader: u64,
    #[prost(uint64, tag = "5")]
    raft_index: u64,
}

/// `ResponseHeader`.
#[derive(Clone, PartialEq, prost::Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

/// Three members of etcd.
pub(crate) struct Etcd {
    commands: Vec<Box<dyn Fn() -> Command>>,
    logs: std::path::PathBuf,
    members: Vec<Process>,
    urls: Vec<String>,
    security: Security,
}

/// A client of etcd, with its own connections.
#[derive(Clone)]
pub(crate) struct EtcdClient(Endpoints);

/// A key and a value.
#[derive(Clone)]
pub(crate) struct Pair {
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
}

impl Etcd {
    /// The version of the etcd binary, if it can be run.
    pub(crate) fn version(program: &str) -> Option<String> {
        let output = Command::new(program).arg("--version").output().ok()?;
        Some(String::from_utf8_lossy(&output.stdout).lines().next()?.replace("etcd Version: ", ""))
    }

    pub(crate) async fn start(program: &str, dir: &Path, pki: &BenchmarkCa) -> Outcome<Self> {
        std::fs::create_dir_all(dir)?;
        let files = pki.issue(Role::Aggregator, "etcd")?;
        let mut urls = free_urls(2 * MEMBERS as usize)?;
        let peers = urls.split_off(MEMBERS as usize);
        let initial_cluster =
            peers.iter().enumerate().map(|(index, url)| format!("m{index}={url}"));
        let initial_cluster = initial_cluster.collect::<Vec<_>>().join(",");
        let mut this = Self {
            commands: Vec::new(),
            logs: dir.to_owned(),
            members: Vec::new(),
            security: security(&files)?,
            urls: urls.clone(),
        };
        for (index, (url, peer)) in urls.into_iter().zip(peers).enumerate() {
            let (dir, initial_cluster, files) =
                (dir.join(format!("etcd-{index}")), initial_cluster.clone(), files.clone());
            let program = program.to_owned();
            this.commands.push(Box::new(move || {
                let mut command = Command::new(&program);
                command.args([
                    "--name",
                    &format!("m{index}"),
                    "--initial-cluster",
                    &initial_cluster,
                ]);
                command.arg("--data-dir").arg(&dir);
                command.args(["--listen-client-urls", &url, "--advertise-client-urls", &url]);
                command.args(["--listen-peer-urls", &peer]);
                command.args(["--initial-advertise-peer-urls", &peer]);
                command.args(["--quota-backend-bytes", &QUOTA_BYTES.to_string()]);
                command.args(["--logger", "zap", "--log-level", "error"]);
                add_tls_flags(&mut command, "", &files);
                add_tls_flags(&mut command, "peer-", &files);
                command
            }));
            this.start_member(index)?;
        }
        this.leader().await?;
        Ok(this)
    }

    fn start_member(&mut self, index: usize) -> Outcome<()> {
        let log = self.logs.join(format!("etcd-{index}.log"));
        let process = Process::start(self.commands[index](), log)?;
        if index < self.members.len() {
            self.members[index] = process;
        } else {
            self.members.push(process);
        }
        Ok(())
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.members.iter().map(Process::id).collect()
    }

    /// Clients that use the leader first, because it does not have to forward anything.
    pub(crate) async fn clients(&mut self, count: usize) -> Outcome<Vec<EtcdClient>> {
        let leader = self.leader().await?;
        let order: Vec<&String> = self.urls[leader..].iter().chain(&self.urls[..leader]).collect();
        let open = |url: &String| Ok((url.clone(), self.security.channel(url)?));
        let client = || {
            let channels = order.iter().map(|url| open(url)).collect::<Outcome<Vec<_>>>()?;
            Ok(EtcdClient(Endpoints::new(channels)))
        };
        (0..count).map(|_| client()).collect()
    }

    /// Waits until all members know the leader and have the same data. Returns the leader's number.
    pub(crate) async fn leader(&mut self) -> Outcome<usize> {
        let started = tokio::time::Instant::now();
        loop {
            for process in &mut self.members {
                process.check()?;
            }
            let mut statuses = Vec::new();
            for url in &self.urls {
                statuses.push(status(self.security.channel(url)?).await);
            }
            let statuses: Result<Vec<_>, _> = statuses.into_iter().collect();
            if let Ok(statuses) = statuses {
                let leads = |status: &StatusResponse| {
                    status.leader != 0
                        && status.header.as_ref().is_some_and(|h| h.member_id == status.leader)
                };
                let last =
                    statuses.iter().map(|status| status.raft_index).max().unwrap_or_default();
                let agree = statuses
                    .iter()
                    .all(|status| status.leader != 0 && status.raft_index + 100 >= last);
                if let Some(leader) = statuses.iter().position(leads).filter(|_| agree) {
                    return Ok(leader);
                }
            }
            if started.elapsed() > READY_TIMEOUT {
                return Err("etcd does not become healthy".into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    pub(crate) fn kill(&mut self, index: usize) -> Outcome<()> {
        self.members[index].kill()
    }

    /// Starts a member with its old data.
    pub(crate) fn restart(&mut self, index: usize) -> Outcome<()> {
        self.start_member(index)
    }
}

fn add_tls_flags(command: &mut Command, prefix: &str, files: &PemFiles) {
    command.arg(format!("--{prefix}client-cert-auth"));
    command.arg(format!("--{prefix}trusted-ca-file")).arg(&files.authority);
    command.arg(format!("--{prefix}cert-file")).arg(&files.certificate);
    command.arg(format!("--{prefix}key-file")).arg(&files.key);
}

async fn status(channel: tonic::transport::Channel) -> Result<StatusResponse, Status> {
    let mut client = Grpc::new(channel);
    client.ready().await.map_err(|error| Status::from_error(error.into()))?;
    let path = PathAndQuery::from_static("/etcdserverpb.Maintenance/Status");
    let codec = ProstCodec::<StatusRequest, StatusResponse>::default();
    Ok(client.unary(Request::new(StatusRequest {}), path, codec).await?.into_inner())
}

impl Store for EtcdClient {
    type Item = Pair;

    async fn put(&self, Pair { key, value }: Pair) -> Result<(), Status> {
        let mut client = Grpc::new(self.0.clone());
        client.ready().await.map_err(|error| Status::from_error(error.into()))?;
        let path = PathAndQuery::from_static("/etcdserverpb.KV/Put");
        let codec = ProstCodec::<PutRequest, PutResponse>::default();
        let put = client.unary(Request::new(PutRequest { key, value }), path, codec).await;
        // etcd reports its own timeouts as `Unknown`. Putting the same pair again is always safe.
        put.map(drop).map_err(|status| match status.code() {
            Code::Unknown => Status::unavailable(status.message()),
            _ => status,
        })
    }
}
