//! Optional parameters of calls.

use std::time::Duration;

use crate::identities::Identities;
use crate::wire::Position;

/// Generates builder methods. In `name = kind;`, the kind is `Some(Type)` for an optional value, `Text` for an optional
/// string, `true` for a flag, or a type for a plain value.
macro_rules! setters {
    ($($(#[$doc:meta])* $name:ident = $kind:tt $(($type:ty))?;)*) => {
        $(setters!(@ $(#[$doc])* $name $kind $(($type))?);)*
    };
    (@ $(#[$doc:meta])* $name:ident Some ($type:ty)) => {
        $(#[$doc])*
        #[must_use]
        pub fn $name(mut self, $name: $type) -> Self {
            self.$name = Some($name);
            self
        }
    };
    (@ $(#[$doc:meta])* $name:ident Text) => {
        $(#[$doc])*
        #[must_use]
        pub fn $name(mut self, $name: impl Into<String>) -> Self {
            self.$name = Some($name.into());
            self
        }
    };
    (@ $(#[$doc:meta])* $name:ident true) => {
        $(#[$doc])*
        #[must_use]
        pub fn $name(mut self) -> Self {
            self.$name = true;
            self
        }
    };
    (@ $(#[$doc:meta])* $name:ident $type:ident) => {
        $(#[$doc])*
        #[must_use]
        pub fn $name(mut self, $name: $type) -> Self {
            self.$name = $name;
            self
        }
    };
}
pub(crate) use setters;

/// The consistency level of a read, which determines how stale its result can be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Consistency {
    /// The read sees every write that was acknowledged before the read started, on any node. This is the default.
    #[default]
    Linearizable,
    /// Like `Linearizable`, but relies on the leader's lease to save a round trip to a majority. The guarantee holds only if
    /// the nodes' clocks run at nearly the same rate.
    Lease,
    /// The read uses the responding node's own state without contacting the leader, so it can be stale.
    Local,
}

impl Consistency {
    /// Returns the level as a value of the HTTP parameter `consistency`.
    pub fn as_str(self) -> &'static str {
        match self {
            Consistency::Linearizable => "linearizable",
            Consistency::Lease => "lease",
            Consistency::Local => "local",
        }
    }
}

/// Options of reads.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use jettra_client::{Consistency, ReadOptions};
///
/// // Read the preceding write from any node, without a round trip to the leader.
/// let users = client.database("shop").collection("users");
/// let saved = users.save(&serde_json::json!({"_id": "ada"})).await?;
/// let read = ReadOptions::new().consistency(Consistency::Local).min_index(saved.rev);
/// assert!(users.reading(read).get("ada").await?.is_some());
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default)]
pub struct ReadOptions {
    pub(crate) consistency: Consistency,
    pub(crate) min_index: Option<u64>,
    pub(crate) max_lag: Option<u64>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) no_strict: bool,
}

impl ReadOptions {
    /// Creates the default options: a linearizable read with the client's deadline.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Sets the consistency level. The default is [`Consistency::Linearizable`].
        consistency = Consistency;
        /// Makes the node wait until it has applied this log index. Pass the `rev` of a write to see it in a local read.
        min_index = Some(u64);
        /// Limits a local read to a node that is at most this many log entries behind. Other nodes reject it with code
        /// `unavailable`, and the client tries the next one. By default there is no limit.
        max_lag = Some(u64);
        /// Sets the time limit of the call, including all retries. The default is the client's deadline.
        timeout = Some(Duration);
        /// Turns off the checks that reject an SQL query or write if the stored data contradicts it. This is for tools
        /// that generate SQL. Other programs correct the statement, or add one of the
        /// [`Error::confirmations`](crate::Error::confirmations).
        no_strict = true;
    }

    /// Turns the checks of SQL on, which is the default. It reverses [`no_strict`](Self::no_strict).
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.no_strict = false;
        self
    }

    /// The same as [`strict`](Self::strict).
    #[must_use]
    pub fn strict_all(self) -> Self {
        self.strict()
    }
}

/// The precondition and the time limit of a write to one document.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use jettra_client::{ErrorCode, WriteOptions};
/// use serde_json::json;
///
/// let stock = client.database("shop").collection("stock");
/// let rev = stock.save(&json!({"_id": "pen", "left": 3})).await?.rev;
/// stock.replace("pen", &json!({"left": 2}), &WriteOptions::new().if_match(rev)).await?;
///
/// let stale = WriteOptions::new().if_match(rev);
/// let lost_race = stock.replace("pen", &json!({"left": 2}), &stale).await;
/// assert_eq!(lost_race.unwrap_err().code(), Some(ErrorCode::Conflict));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default)]
pub struct WriteOptions {
    pub(crate) condition: Option<Condition>,
    pub(crate) timeout: Option<Duration>,
}

/// The precondition of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Condition {
    /// The document must have this revision (`If-Match`).
    Rev(u64),
    /// The document must not exist (`If-None-Match: *`).
    Absent,
}

impl WriteOptions {
    /// An unconditional write.
    pub fn new() -> Self {
        Self::default()
    }

    /// Requires that the document has the revision `rev`; otherwise the write fails with code `conflict`. This replaces any
    /// earlier condition.
    #[must_use]
    pub fn if_match(mut self, rev: u64) -> Self {
        self.condition = Some(Condition::Rev(rev));
        self
    }

    /// Requires that the document does not exist; otherwise the write fails with code `conflict`. This replaces any earlier
    /// condition.
    #[must_use]
    pub fn if_none_match(mut self) -> Self {
        self.condition = Some(Condition::Absent);
        self
    }

    setters! {
        /// Sets the time limit of the call, including all retries. The default is the client's deadline.
        timeout = Some(Duration);
    }
}

/// The filter, order, projection, paging and read options of a query.
///
/// ```
/// use jettra_client::QueryOptions;
///
/// let page = QueryOptions::new().limit(20).offset(40).filter(r#"{"city":"Panamá"}"#);
/// ```
#[derive(Debug, Clone, Default)]
pub struct QueryOptions {
    pub(crate) limit: Option<u64>,
    pub(crate) offset: Option<u64>,
    pub(crate) filter: Option<String>,
    pub(crate) sort: Option<String>,
    pub(crate) fields: Option<String>,
    pub(crate) after: Option<String>,
    pub(crate) hint: Option<String>,
    pub(crate) collation: Option<String>,
    pub(crate) at: Option<u64>,
    pub(crate) read: ReadOptions,
}

impl QueryOptions {
    /// Creates the default options, which select the first 100 documents in `_id` order.
    pub fn new() -> Self {
        Self::default()
    }

    /// Like [`filter`](Self::filter), for anything that prints as JSON, such as `json!({"status": "open"})`.
    #[must_use]
    pub fn matching(self, filter: impl ToString) -> Self {
        self.filter(filter.to_string())
    }

    setters! {
        /// Sets the maximum number of documents; 0 means all. The default is 100.
        limit = Some(u64);
        /// Skips this many documents at the start of the result. The default is 0.
        offset = Some(u64);
        /// Selects the documents that match this filter (JSON), such as `{"born":{"$lt":1900}}`. By default all match.
        filter = Text;
        /// Sets the order: `born:desc,name`, or `{"born":-1,"name":1}`. The default is ascending `_id` order.
        sort = Text;
        /// Selects the fields to return: `name,address.city` includes only those, and `{"notes":0}` excludes one.
        fields = Text;
        /// Starts after the document with this `_id`, if the query is in `_id` order. To page through another order, use
        /// [`Find::stream`](crate::Find::stream), which passes the node's continuation token automatically.
        after = Text;
        /// Forces the query to use the index with this name, instead of the one that the planner would choose.
        hint = Text;
        /// The order and equality of strings (JSON), such as `{"locale":"en","strength":2}`.
        collation = Text;
        /// Reads the collection as of this revision. The query fails with code `compacted` if that is no longer available.
        at = Some(u64);
        /// Sets the consistency and the time limit of the query.
        read = ReadOptions;
    }
}

/// The options of a new index.
///
/// ```
/// use std::time::Duration;
/// use jettra_client::IndexOptions;
///
/// let ends_after_a_day = IndexOptions::new().name("sessions_end").expire_after(Duration::from_secs(86_400));
/// let of_the_living = IndexOptions::new().unique().filter(r#"{"died":{"$exists":false}}"#);
/// ```
#[derive(Debug, Clone, Default)]
pub struct IndexOptions {
    pub(crate) unique: bool,
    pub(crate) sparse: bool,
    pub(crate) name: Option<String>,
    pub(crate) filter: Option<String>,
    pub(crate) expire_after: Option<Duration>,
}

impl IndexOptions {
    /// Creates the default options: a non-unique index of all documents, which is named after its paths.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Makes the index unique: a write that would duplicate a key fails with code `conflict`.
        unique = true;
        /// Makes the index sparse: it skips documents that have none of the indexed fields.
        sparse = true;
        /// Sets the name of the index. The default is its paths, separated by commas.
        name = Text;
        /// Makes the index partial: it contains only the documents that match this filter (JSON). A query can use the index
        /// only if its own filter implies this one.
        filter = Text;
        /// Makes this a TTL index, which deletes a document this long after the date in the index's only field. The duration
        /// is rounded down to whole seconds.
        ///
        /// In a `json` database, a date is an RFC 3339 time with an offset, or milliseconds since 1970 from the year 1980
        /// on. A `bson` database accepts only BSON dates. A document with any other value never expires.
        expire_after = Some(Duration);
    }
}

/// Selects the database or collection to restore from a backup, and its destination.
///
/// ```
/// use jettra_client::Restore;
///
/// let shop_as_it_was = Restore::new("shop_before").from("shop");
/// let its_orders_beside_those_of_now = Restore::new("shop").collection("orders").named("orders_before");
/// let before_the_accident = Restore::new("shop_before").from("shop").at("2026-12-17T21:44:00Z");
/// ```
#[derive(Debug, Clone, Default)]
pub struct Restore {
    pub(crate) database: String,
    pub(crate) from: Option<String>,
    pub(crate) collection: Option<String>,
    pub(crate) named: Option<String>,
    pub(crate) at: Option<String>,
    pub(crate) without_ttl: bool,
    pub(crate) skip: Vec<String>,
    pub(crate) identities: Option<Identities>,
}

impl Restore {
    /// Restores the database with this name, replacing the existing one.
    pub fn new(database: impl Into<String>) -> Self {
        Restore { database: database.into(), ..Self::default() }
    }

    setters! {
        /// Sets the name of the database in the backup. The default is the name of the destination.
        from = Text;
        /// Restores only this collection, and leaves the rest of the database unchanged. Its name must not be in use; see
        /// [`named`](Self::named).
        collection = Text;
        /// Sets a new name for the restored collection.
        named = Text;
        /// Restores the state at a revision or an RFC 3339 time; a time without an offset is UTC. This needs a backup of all
        /// databases or an archive.
        at = Text;
        /// Leaves out TTL indexes, so that documents that have expired since the backup are kept.
        without_ttl = true;
        /// The keys of an encrypted backup or archive.
        identities = Some(Identities);
    }

    /// Restores this collection without its documents. Call it once for each collection.
    #[must_use]
    pub fn skip(mut self, collection: impl Into<String>) -> Self {
        self.skip.push(collection.into());
        self
    }

    /// The string options that are set, under their names in the HTTP API.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let more = [("from", &self.from), ("col", &self.collection), ("as", &self.named), ("at", &self.at)];
        let more = more.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?)));
        std::iter::once(("db", self.database.as_str())).chain(more)
    }
}

/// The archive of a continuous backup, as the source of a [restore](crate::JettraClient::restore_from_archive).
#[derive(Debug, Clone, Default)]
pub struct Archive {
    pub(crate) folder: Option<String>,
    pub(crate) cluster: Option<String>,
    pub(crate) timeline: Option<String>,
}

impl Archive {
    /// The archive that the cluster's own schedule writes.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Reads `s3://bucket/folder`, or the directory with this absolute path on the node, instead.
        folder = Text;
        /// Selects one of several clusters in the folder.
        cluster = Text;
        /// Selects a timeline of a cluster that has forked.
        timeline = Text;
    }
}

/// Options of membership changes.
#[derive(Debug, Clone, Copy, Default)]
pub struct MembershipOptions {
    pub(crate) force: bool,
}

impl MembershipOptions {
    /// Creates the default options, with which the cluster rejects a change that would put its majority at risk.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Overrides the `quorum_at_risk` check where that is possible. A forced stop can leave the cluster without a
        /// majority. A removal that would do so is still rejected, because it could not be committed.
        force = true;
    }
}

/// Selects a page of the cluster event log.
#[derive(Debug, Clone, Copy, Default)]
pub struct EventOptions {
    pub(crate) after: Option<u64>,
    pub(crate) limit: Option<u64>,
    pub(crate) offset: Option<u64>,
    pub(crate) newest_first: bool,
}

impl EventOptions {
    /// Creates the default options, which select the oldest 100 events.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Returns only the events with a higher revision. Pass the `rev` of the last known event to poll for new ones.
        after = Some(u64);
        /// Sets the maximum number of events, up to 10,000, which 0 also selects. The default is 100.
        limit = Some(u64);
        /// Skips this many events.
        offset = Some(u64);
        /// Returns the newest events first.
        newest_first = true;
    }
}

/// The collection, filter and start position of a watch.
///
/// ```
/// use jettra_client::WatchOptions;
///
/// let options = WatchOptions::new().collection("users").after("812.3".parse()?);
/// # Ok::<(), jettra_client::wire::NoPosition>(())
/// ```
#[derive(Debug, Clone, Default)]
pub struct WatchOptions {
    pub(crate) collection: Option<String>,
    pub(crate) after: Option<Position>,
    pub(crate) filter: Option<String>,
    pub(crate) undecided: bool,
}

impl WatchOptions {
    /// Creates the default options, which watch future changes in every collection of the database.
    pub fn new() -> Self {
        Self::default()
    }

    /// Like [`filter`](Self::filter), for anything that prints as JSON, such as `json!({"status": "open"})`.
    #[must_use]
    pub fn matching(self, filter: impl ToString) -> Self {
        self.filter(filter.to_string())
    }

    setters! {
        /// Watches only this collection.
        collection = Text;
        /// Starts with the first change after this position. Pass the position of a [`Change`](crate::Change) to resume a
        /// watch, or [`Position::after`] to start after a revision.
        after = Some(Position);
        /// Omits the saved documents that do not match this filter, which is JSON text; for `json!`, use
        /// [`matching`](Self::matching). Deletions are always reported.
        filter = Text;
        /// Also returns the saves for which the filter exceeded a work limit; see
        /// [`Change::undecided`](crate::Change::undecided). Otherwise they are skipped, with a traced warning.
        undecided = true;
    }
}
