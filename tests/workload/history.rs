//! The recorded requests and responses of a run, which are the input of all checks.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::Position;

use crate::workload::updates::Updates;

/// Identifies a document, or a group of documents that are written together. It is an index into [`History::names`].
pub type Key = u32;

/// The tags in a document. Every save and patch has a unique tag, starting at 1, so the tags identify the writers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Content {
    /// The tag of the write that saved the document.
    pub saved: u64,
    /// The tag of the last patch since that save, or 0 if there was none.
    pub patched: u64,
}

/// The consistency level of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ReadLevel {
    Linearizable,
    Lease,
    Local,
}

/// How a client sends and retries a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SendMode {
    /// One HTTP request.
    Plain,
    /// With an `Idempotency-Key`, retried until the outcome is definite.
    Keyed,
    /// Through `jettra-client`, which deduplicates retries by session and sequence number.
    Session,
}

/// The operation of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Op {
    /// Replace or create a document, or all documents of a group in one request.
    Save {
        tag: u64,
    },
    /// `If-None-Match: *`.
    Create {
        tag: u64,
    },
    /// Replace with `If-Match`.
    Swap {
        tag: u64,
        rev: u64,
    },
    /// Merge a patch.
    Patch {
        tag: u64,
    },
    Delete,
    /// Restore the version at revision `rev`, which is known to have `content`.
    Restore {
        content: Content,
        rev: u64,
    },
    /// Read the previous version at revision `rev`.
    Version {
        rev: u64,
    },
    /// Read the current state of a document, or of all documents of a group in one query.
    Read {
        fresh: ReadLevel,
        min_index: Option<u64>,
    },
}

/// The result of a call, as its client saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The write was acknowledged. `rev` is its exact revision, if the response gives it, and `index` is an upper bound.
    Written { rev: Option<u64>, index: Option<u64> },
    /// A read returned `content`, or `None` for an absent document. `rev` is the document's revision. The response reflects
    /// at least the log index `index`, and exactly that index for a group.
    Seen { content: Option<Content>, rev: Option<u64>, index: Option<u64> },
    /// The condition failed, and the document had revision `rev`, where 0 means absent.
    Conflict { rev: u64 },
    /// A patch found no document.
    Missing,
    /// The call certainly had no effect, and the reason reveals nothing about the document.
    Refused(String),
    /// The call may take effect at any time after its start, or never.
    Unknown(String),
    /// A response that no correct server gives.
    Wrong(String),
}

/// One operation of one client, including its retries.
#[derive(Debug, Clone)]
pub struct Call {
    pub client: u32,
    pub key: Key,
    /// The node that responded, or the last one that was tried.
    pub node: Arc<str>,
    pub way: SendMode,
    /// The number of the client's dedicated connection, or 0 if it uses a pool.
    pub connection: u32,
    pub op: Op,
    /// The time just before the first attempt, in microseconds since the history began.
    pub start: u64,
    /// The time at which the client received the outcome or gave up, on the same clock as `start`.
    pub end: u64,
    pub outcome: Outcome,
}

/// A completed request that was sent again, with both responses. They must be equal.
#[derive(Debug, Clone)]
pub struct Repeat {
    pub call: Call,
    pub first: String,
    pub again: String,
}

/// A change that a watcher received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Change {
    pub position: Position,
    pub key: Key,
    /// The index of the document in its group, or 0 for a single document.
    pub member: u8,
    pub what: ChangeKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeKind {
    Saved(Content),
    /// A save whose content the node no longer retains.
    SavedUnseen,
    Deleted,
}

/// An event that a watcher recorded.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// The watcher connected and resumed after position `from`.
    Opened {
        from: Position,
    },
    Change(Change),
    /// The node has sent all changes up to this position.
    Progress(Position),
    /// The changes after the watcher's position were compacted, so the feed has a gap.
    Compacted,
    /// An event that no correct server sends.
    Wrong(String),
}

/// The events of one watcher, in the order of arrival.
#[derive(Debug, Clone)]
pub struct Feed {
    pub node: Arc<str>,
    pub events: Vec<Event>,
    /// Whether the node had left the directory by the end. Its feed then need not be complete.
    pub is_gone: bool,
}

/// The document or group that a [`Key`] identifies.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Name {
    pub collection: String,
    /// The id of the document, or the common prefix of the ids in a group.
    pub id: String,
    /// The number of documents in the group, or 0 for a single document.
    pub members: u8,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.collection, self.id)?;
        if self.members > 0 { write!(f, "-0…{}", self.members - 1) } else { Ok(()) }
    }
}

/// The protocol over which a client talks to nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    #[default]
    Http,
    Mongo,
}

/// The reads, writes and outcome of a transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TransactionRecord {
    /// The unique tag that the transaction stores in its rows.
    pub tag: u64,
    pub start: u64,
    pub end: u64,
    pub protocol: Protocol,
    /// The database of all its reads and writes.
    pub database: &'static str,
    /// The revision of its beginning. MongoDB's protocol does not report it, so there this is a lower bound.
    pub since: u64,
    pub reads: Vec<Read>,
    /// The rows written, by id. `None` is a delete.
    pub writes: Vec<(String, Option<Row>)>,
    pub outcome: End,
    pub receipt: Receipt,
}

/// A document of the transaction workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Row {
    pub group: usize,
    /// The tag of the transaction that wrote the row.
    pub by: u64,
    pub money: i64,
    pub list: Vec<u64>,
}

/// Rows by id.
pub type Rows = BTreeMap<String, Row>;

/// The group of rows between which transactions transfer money. Their sum must always be 0.
pub const ACCOUNTS: usize = 3;

/// One read of a transaction, with its result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Read {
    One(String, Option<Row>),
    /// A query for one group, or for all rows.
    Many(Option<usize>, Rows),
}

/// The outcome of a transaction, as its client saw it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum End {
    Committed(u64),
    /// Committed at a revision that the reply does not report.
    Acknowledged,
    /// The transaction certainly did not commit.
    #[default]
    Not,
    Unknown,
}

/// The final state of the marker document that every writing transaction adds. It shows whether the transaction committed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Receipt {
    /// Written at this revision.
    At(u64),
    Absent,
    #[default]
    Unknown,
}

/// A scenario that a client played to its end and judged.
#[derive(Debug, Clone)]
pub struct Scenario {
    pub kind: ScenarioKind,
    pub violation: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScenarioKind {
    Arrays,
    Restores,
    Backups,
    LateCopies,
    Recreations,
}

impl ScenarioKind {
    pub const ALL: [ScenarioKind; 5] =
        [Self::Arrays, Self::Restores, Self::Backups, Self::LateCopies, Self::Recreations];

    pub fn needs_mongo_port(self) -> bool {
        matches!(self, Self::LateCopies | Self::Recreations)
    }
}

/// Everything that the clients and watchers recorded.
#[derive(Debug, Clone)]
pub struct History {
    pub database: String,
    pub names: Vec<Name>,
    /// Sorted by start.
    pub calls: Vec<Call>,
    pub repeats: Vec<Repeat>,
    pub transactions: Vec<TransactionRecord>,
    pub scenarios: Vec<Scenario>,
    /// `None` if the server is too old for these workloads and for MongoDB clients.
    pub updates: Option<Updates>,
    pub feeds: Vec<Feed>,
    /// The revision of the final write, which every watcher must reach. `None` if that write failed.
    pub last: Option<u64>,
    /// The intervals, in microseconds, in which faults broke the clock assumptions of leases. Lease reads that overlap one
    /// may be stale. Recorded runs leave this empty, so all their lease reads are checked.
    pub dishonest: Vec<(u64, u64)>,
}

impl History {
    pub fn empty() -> Self {
        History {
            database: "faults".to_owned(),
            names: Vec::new(),
            calls: Vec::new(),
            repeats: Vec::new(),
            transactions: Vec::new(),
            scenarios: Vec::new(),
            updates: None,
            feeds: Vec::new(),
            last: None,
            dishonest: Vec::new(),
        }
    }

    /// Whether the call overlaps no interval in which leases were unreliable.
    pub fn is_honest(&self, call: &Call) -> bool {
        self.dishonest.iter().all(|(from, until)| call.end < *from || *until < call.start)
    }

    /// Groups the calls by key. Each list is sorted by start.
    pub fn by_key(&self) -> HashMap<Key, Vec<&Call>> {
        let mut by_key: HashMap<Key, Vec<&Call>> = HashMap::new();
        for call in &self.calls {
            by_key.entry(call.key).or_default().push(call);
        }
        by_key
    }

    /// Formats calls as a table, for a failure report.
    pub fn table<'a>(&self, calls: impl IntoIterator<Item = &'a Call>) -> String {
        let head = format!(
            "{:>10} {:>10}  {:<9} {:<8} {:<24} {:<34} result\n",
            "from s", "to s", "client", "node", "on", "call"
        );
        let lines = calls.into_iter().map(|call| {
            let second = |micros: u64| Duration::from_micros(micros).as_secs_f64();
            let name = self.names.get(call.key as usize).map(Name::to_string).unwrap_or_default();
            let way = match call.way {
                SendMode::Plain => "",
                SendMode::Keyed => "k",
                SendMode::Session => "s",
            };
            let connection = if call.connection > 0 { format!("/{}", call.connection) } else { String::new() };
            let end = if matches!(call.outcome, Outcome::Unknown(_)) {
                "?".to_owned()
            } else {
                format!("{:.6}", second(call.end))
            };
            format!(
                "{:>10.6} {end:>10}  {:<9} {:<8} {name:<24} {:<34} {}\n",
                second(call.start),
                format!("{}{way}", call.client),
                format!("{}{connection}", call.node),
                call.op.to_string(),
                call.outcome
            )
        });
        std::iter::once(head).chain(lines).collect()
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}", self.saved)?;
        if self.patched > 0 { write!(f, "+p{}", self.patched) } else { Ok(()) }
    }
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Op::Save { tag } => write!(f, "save v{tag}"),
            Op::Create { tag } => write!(f, "create v{tag}"),
            Op::Swap { tag, rev } => write!(f, "save v{tag} if rev {rev}"),
            Op::Patch { tag } => write!(f, "patch p{tag}"),
            Op::Delete => f.write_str("delete"),
            Op::Restore { content, rev } => write!(f, "restore {content} of rev {rev}"),
            Op::Version { rev } => write!(f, "read version of rev {rev}"),
            Op::Read { fresh, min_index } => {
                let fresh = match fresh {
                    ReadLevel::Linearizable => "read",
                    ReadLevel::Lease => "read by lease",
                    ReadLevel::Local => "read local",
                };
                f.write_str(fresh)?;
                min_index.map_or(Ok(()), |index| write!(f, " min_index {index}"))
            }
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = |f: &mut fmt::Formatter<'_>, rev: &Option<u64>, index: &Option<u64>| {
            rev.map_or(Ok(()), |rev| write!(f, ", rev {rev}"))?;
            index.map_or(Ok(()), |index| write!(f, ", index {index}"))
        };
        match self {
            Outcome::Written { rev, index } => f.write_str("written").and_then(|()| at(f, rev, index)),
            Outcome::Seen { content: Some(content), rev, index } => {
                write!(f, "{content}").and_then(|()| at(f, rev, index))
            }
            Outcome::Seen { content: None, rev, index } => f.write_str("not there").and_then(|()| at(f, rev, index)),
            Outcome::Conflict { rev: 0 } => f.write_str("conflict: not there"),
            Outcome::Conflict { rev } => write!(f, "conflict: rev {rev}"),
            Outcome::Missing => f.write_str("not there"),
            Outcome::Refused(why) => write!(f, "refused: {why}"),
            Outcome::Unknown(why) => write!(f, "unknown: {}", why.chars().take(80).collect::<String>()),
            Outcome::Wrong(what) => write!(f, "WRONG: {what}"),
        }
    }
}

impl Op {
    /// The tag that a write stores. Deletes and restores have none.
    pub fn tag(&self) -> Option<u64> {
        match self {
            Op::Save { tag } | Op::Create { tag } | Op::Swap { tag, .. } | Op::Patch { tag } => Some(*tag),
            Op::Delete | Op::Restore { .. } | Op::Version { .. } | Op::Read { .. } => None,
        }
    }

    pub fn is_write(&self) -> bool {
        !matches!(self, Op::Version { .. } | Op::Read { .. })
    }
}
