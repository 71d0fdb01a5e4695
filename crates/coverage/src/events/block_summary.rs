//! Summarizes a block of audit log lines as a list of requests, each matched to its API operation.
//!
//! A request is attributed to a test by its user agent, by its namespace, or by the run's *schedule*: the record of
//! when each spec ran.

use super::fast_path::FastEventParser;
use super::lines::{for_each_event, split_lines};
use super::record::{AuditRecord, LineError};
use crate::interner::{Interner, Map};
use crate::matching::{Router, UnmatchedReason};
use crate::request::{
    decoded_path, is_head_request, namespace_in_path, path_pattern, storable_path,
};
use crate::schedule::{AlignedSchedule, RequestOwner};
use crate::user_agent::{is_suite_agent, spec_in_agent};

/// This controller empties every deleted namespace, so its requests are not credited to the namespace's test.
const NAMESPACE_CONTROLLER: &str = "namespace-controller";

/// The key by which requests are grouped and counted. Strings are stored as [`Interner`] ids, where 0 means none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct RequestKey {
    /// The user agent.
    pub(crate) agent: u32,
    /// The namespace of the sender's service account, and the namespace of the request. Both are 0 if they are not used
    /// to attribute the request to a test.
    pub(crate) namespaces: [u32; 2],
    /// The spec that the run's schedule attributes the request to.
    pub(crate) scheduled_spec: u32,
    /// `Ok`: the index of the matched operation. `Err`: why no operation matched, and the interned string
    /// `VERB PATH-PATTERN`.
    pub(crate) operation: Result<usize, (UnmatchedReason, u32)>,
}

/// The first request with a given key.
#[derive(Clone, Debug)]
pub(crate) struct ExampleRequest {
    pub(crate) audit_id: Box<str>,
    pub(crate) verb: Box<str>,
    pub(crate) path: Box<str>,
}

/// One request, which may appear in several audit events.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    /// The minute in which the request arrived.
    pub(crate) minute: i64,
    /// The same for all audit events of one request, so that the request is counted only once.
    pub(crate) identity_hash: u64,
    /// An index into [`BlockSummary::keys`].
    pub(crate) key_index: usize,
}

/// The summary of a block of lines.
#[derive(Debug, Default)]
pub(crate) struct BlockSummary {
    pub(crate) lines: u64,
    pub(crate) events: u64,
    /// The lines that have no valid event: the 0-based line number within the block, and the error.
    pub(crate) problems: Vec<(u64, LineError)>,
    pub(crate) interner: Interner,
    pub(crate) keys: Vec<(RequestKey, ExampleRequest)>,
    pub(crate) requests: Vec<Request>,
    /// Created namespaces, each with the spec that created it, or 0 if no spec did.
    pub(crate) created_namespaces: Vec<(u32, u32)>,
    /// When the first and the last request arrived.
    pub(crate) time_range: Option<[String; 2]>,
}

/// Summarizes the whole lines in `text`. `skipped_lines` is the number of overlong lines that were skipped before them.
/// With a schedule, requests from outside the scheduled run are ignored.
pub(crate) fn summarize_block(
    router: &Router,
    schedule: Option<&AlignedSchedule>,
    text: &[u8],
    skipped_lines: u64,
) -> BlockSummary {
    let problems = (0..skipped_lines).map(|line| (line, LineError::Long)).collect();
    let summary = BlockSummary { lines: skipped_lines, problems, ..BlockSummary::default() };
    let mut builder = SummaryBuilder {
        router,
        schedule,
        key_indices: Map::default(),
        credit_by_namespace: Map::default(),
        summary,
    };
    let mut fast_path = FastEventParser::default();
    for line in split_lines(text) {
        if let Err(problem) =
            for_each_event(line, &mut fast_path, |record| builder.add_event(record))
        {
            builder.summary.problems.push((builder.summary.lines, problem));
        }
        builder.summary.lines += 1;
    }
    builder.summary
}

struct SummaryBuilder<'r> {
    router: &'r Router,
    schedule: Option<&'r AlignedSchedule>,
    key_indices: Map<RequestKey, usize>,
    /// Caches, for each user agent, whether its requests are credited to the test that owns their namespace.
    credit_by_namespace: Map<u32, bool>,
    summary: BlockSummary,
}

impl SummaryBuilder<'_> {
    /// Matches an event to its API operation, and records it with the data needed to attribute it to a test.
    fn add_event(&mut self, record: &AuditRecord<'_>) {
        self.summary.events += 1;
        let interner = &mut self.summary.interner;
        let user_agent = &*record.user_agent;
        let agent = interner.intern(user_agent);
        let scheduled_spec = match self.schedule.map(|schedule| schedule.owner_of(record)) {
            Some(RequestOwner::Unrelated) => return,
            Some(RequestOwner::Spec(spec)) => interner.intern(spec),
            Some(RequestOwner::Run) | None => 0,
        };
        if let Some(namespace) = record.created_namespace() {
            let creator =
                spec_in_agent(user_agent).map_or(scheduled_spec, |spec| interner.intern(spec));
            self.summary.created_namespaces.push((interner.intern(namespace), creator));
        }
        let path = decoded_path(&record.request_uri);
        let operation =
            self.router.find_path(&record.verb, &path, is_head_request(&record.request_uri));
        let operation = operation.map_err(|miss| {
            (
                miss,
                interner.intern(&format!("{} {}", record.verb, path_pattern(storable_path(&path)))),
            )
        });
        let by_namespace = self.credit_by_namespace.entry(agent).or_insert_with(|| {
            !is_suite_agent(user_agent) && !user_agent.contains(NAMESPACE_CONTROLLER)
        });
        let namespaces = if *by_namespace {
            [record.service_account_namespace(), namespace_in_path(&path)]
        } else {
            [None; 2]
        };
        let namespaces = namespaces.map(|name| interner.intern(name.unwrap_or_default()));
        let key = RequestKey { agent, namespaces, scheduled_spec, operation };
        let keys = &mut self.summary.keys;
        let key = *self.key_indices.entry(key).or_insert_with(|| {
            let example = ExampleRequest {
                audit_id: (&*record.audit_id).into(),
                verb: (&*record.verb).into(),
                path: storable_path(&path).into(),
            };
            keys.push((key, example));
            keys.len() - 1
        });
        let minute = record.minute();
        let identity = record.identity_hash();
        self.summary.requests.push(Request { minute, identity_hash: identity, key_index: key });
        self.extend_time_range(&record.request_received_timestamp);
    }

    fn extend_time_range(&mut self, time: &str) {
        if time.is_empty() {
            return;
        }
        let [first, last] =
            self.summary.time_range.get_or_insert_with(|| [time.to_owned(), time.to_owned()]);
        if time < first.as_str() {
            time.clone_into(first);
        }
        if time > last.as_str() {
            time.clone_into(last);
        }
    }
}
