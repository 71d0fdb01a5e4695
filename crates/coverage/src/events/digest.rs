//! What a block of lines says: which requests there were, each with its operation.

use super::fast_path::FastPath;
use super::lines::{events, split};
use super::record::{Problem, Record};
use crate::matching::{Miss, Router};
use crate::names::{Map, Names};
use crate::request::{is_head, namespace, path, shape, storable};
use crate::schedule::{Aligned, Whose};
use crate::spec::{is_test, spec};

/// Deletes everything in a namespace that a test has deleted. That says nothing about the test.
const UNDERTAKER: &str = "namespace-controller";

/// What requests are counted by. The numbers are those of [`Names`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    /// The user agent.
    pub(crate) agent: u32,
    /// The namespace of the sender's service account, and the one that the request is about. They are left out where
    /// they do not decide which test it was.
    pub(crate) namespaces: [u32; 2],
    /// The spec that the schedule of a run credits it to.
    pub(crate) scheduled: u32,
    /// The operation, or else the reason, and the verb and form of the request.
    pub(crate) target: Result<usize, (Miss, u32)>,
}

/// A request of a kind, as an example.
#[derive(Clone, Debug)]
pub(crate) struct Example {
    pub(crate) audit_id: Box<str>,
    pub(crate) verb: Box<str>,
    pub(crate) path: Box<str>,
}

/// One request. Several events may tell of it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    pub(crate) minute: i64,
    pub(crate) identity: u64,
    /// The index of its key.
    pub(crate) key: usize,
}

/// What some lines say.
#[derive(Debug, Default)]
pub(crate) struct Digest {
    pub(crate) lines: u64,
    pub(crate) events: u64,
    /// Lines without an event, counted from 0.
    pub(crate) problems: Vec<(u64, Problem)>,
    pub(crate) names: Names,
    pub(crate) keys: Vec<(Key, Example)>,
    pub(crate) requests: Vec<Request>,
    /// Created namespaces, and the specs that created them; 0 for anybody else.
    pub(crate) created: Vec<(u32, u32)>,
    /// When the first and the last request arrived.
    pub(crate) times: Option<[String; 2]>,
}

/// Reads whole lines, after `too_long` that were left out. With a schedule, only the requests of its run count.
pub(crate) fn digest(
    router: &Router,
    schedule: Option<&Aligned>,
    text: &[u8],
    too_long: u64,
) -> Digest {
    let problems = (0..too_long).map(|line| (line, Problem::Long)).collect();
    let digest = Digest { lines: too_long, problems, ..Digest::default() };
    let mut reader =
        Reader { router, schedule, known: Map::default(), helpers: Map::default(), digest };
    let mut fast_path = FastPath::default();
    for line in split(text) {
        if let Err(problem) = events(line, &mut fast_path, |record| reader.event(record)) {
            reader.digest.problems.push((reader.digest.lines, problem));
        }
        reader.digest.lines += 1;
    }
    reader.digest
}

struct Reader<'r> {
    router: &'r Router,
    schedule: Option<&'r Aligned>,
    known: Map<Key, usize>,
    /// Whether the requests of a user agent are credited by their namespaces.
    helpers: Map<u32, bool>,
    digest: Digest,
}

impl Reader<'_> {
    fn event(&mut self, record: &Record<'_>) {
        self.digest.events += 1;
        let names = &mut self.digest.names;
        let text = &*record.user_agent;
        let agent = names.number(text);
        let scheduled = match self.schedule.map(|schedule| schedule.whose(record)) {
            Some(Whose::Others) => return,
            Some(Whose::Spec(spec)) => names.number(spec),
            Some(Whose::Run) | None => 0,
        };
        if let Some(namespace) = record.created_namespace() {
            let creator = spec(text).map_or(scheduled, |spec| names.number(spec));
            self.digest.created.push((names.number(namespace), creator));
        }
        let path = path(&record.request_uri);
        let target = self.router.find_path(&record.verb, &path, is_head(&record.request_uri));
        let target = target.map_err(|miss| {
            (miss, names.number(&format!("{} {}", record.verb, shape(storable(&path)))))
        });
        let helps = self
            .helpers
            .entry(agent)
            .or_insert_with(|| !is_test(text) && !text.contains(UNDERTAKER));
        let namespaces = if *helps { [record.account(), namespace(&path)] } else { [None; 2] };
        let namespaces = namespaces.map(|name| names.number(name.unwrap_or_default()));
        let key = Key { agent, namespaces, scheduled, target };
        let keys = &mut self.digest.keys;
        let key = *self.known.entry(key).or_insert_with(|| {
            let example = Example {
                audit_id: (&*record.audit_id).into(),
                verb: (&*record.verb).into(),
                path: storable(&path).into(),
            };
            keys.push((key, example));
            keys.len() - 1
        });
        let (minute, identity) = (record.minute(), record.identity());
        self.digest.requests.push(Request { minute, identity, key });
        self.time(&record.request_received_timestamp);
    }

    fn time(&mut self, time: &str) {
        if time.is_empty() {
            return;
        }
        let [first, last] =
            self.digest.times.get_or_insert_with(|| [time.to_owned(), time.to_owned()]);
        if time < first.as_str() {
            time.clone_into(first);
        }
        if time > last.as_str() {
            time.clone_into(last);
        }
    }
}
