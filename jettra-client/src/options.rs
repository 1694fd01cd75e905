//! Optional parameters of calls.

use std::time::Duration;

use crate::identities::Identities;
use crate::wire::Position;

/// The methods that set one option each, all alike: an option that may be absent, a text, a switch, or a value.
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

/// How fresh a read must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Consistency {
    /// It sees every write that was acknowledged before it began, on whichever node it is asked.
    #[default]
    Linearizable,
    /// As linearizable, resting on the leader's lease in place of a round to a majority: cheaper,
    /// and as good as the clocks' speed.
    Lease,
    /// The asked node's own state, at once; it may be behind.
    Local,
}

impl Consistency {
    /// The value of the parameter `consistency`.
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
/// // Read what was just written, from any node, without a round to the leader.
/// let saved = client.save_document("shop", "users", r#"{"_id":"ada"}"#).await?;
/// let read = ReadOptions::new().consistency(Consistency::Local).min_index(saved.rev);
/// assert!(client.get_document_with("shop", "users", "ada", &read).await?.is_some());
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default)]
pub struct ReadOptions {
    pub(crate) consistency: Consistency,
    pub(crate) min_index: Option<u64>,
    pub(crate) max_lag: Option<u64>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) strict: bool,
}

impl ReadOptions {
    /// A linearizable read.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// How fresh the read must be.
        consistency = Consistency;
        /// Waits until the node has applied this log index, such as the `rev` of a write.
        min_index = Some(u64);
        /// Refuses a local read on a node that is more than this many log entries behind.
        max_lag = Some(u64);
        /// How long the call may take in all, in place of the client's deadline.
        timeout = Some(Duration);
        /// Makes each warning about an SQL statement an error, before anything is written. It applies to commands,
        /// also to those that write; see [`Error::warnings`](crate::Error::warnings). A server before 0.6.0 rejects it.
        strict = true;
    }
}

/// Options of writes to one document.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use jettra_client::{ErrorCode, WriteOptions};
///
/// let rev = client.update("shop", "stock", "pen", r#"{"left":3}"#).await?;
/// client.update_with("shop", "stock", "pen", r#"{"left":2}"#, &WriteOptions::new().if_match(rev)).await?;
///
/// let stale = WriteOptions::new().if_match(rev);
/// let lost_race = client.update_with("shop", "stock", "pen", r#"{"left":2}"#, &stale).await;
/// assert_eq!(lost_race.unwrap_err().code(), Some(ErrorCode::Conflict));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default)]
pub struct WriteOptions {
    pub(crate) condition: Option<Condition>,
    pub(crate) timeout: Option<Duration>,
}

/// What must hold for a write to happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Condition {
    /// The document's revision is this one.
    Rev(u64),
    /// There is no such document.
    Absent,
}

impl WriteOptions {
    /// An unconditional write.
    pub fn new() -> Self {
        Self::default()
    }

    /// Only if the document's revision is `rev`; else the call fails with `conflict`.
    #[must_use]
    pub fn if_match(mut self, rev: u64) -> Self {
        self.condition = Some(Condition::Rev(rev));
        self
    }

    /// Only if there is no such document (create only); else the call fails with `conflict`.
    #[must_use]
    pub fn if_none_match(mut self) -> Self {
        self.condition = Some(Condition::Absent);
        self
    }

    setters! {
        /// How long the call may take in all, in place of the client's deadline.
        timeout = Some(Duration);
    }
}

/// What a query selects, and how fresh it must be.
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
    /// The first 100 documents of the collection, in `_id` order.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// How many documents at most; 0 means all. The node's default is 100.
        limit = Some(u64);
        /// How many documents to leave out at the beginning, up to 100 000.
        offset = Some(u64);
        /// Only documents that pass this filter (JSON), such as `{"born":{"$lt":1900}}`.
        filter = Text;
        /// The order of the documents: `born:desc,name`, or `{"born":-1,"name":1}`.
        sort = Text;
        /// The fields to return: `name,address.city`, or `{"notes":0}` for all but some.
        fields = Text;
        /// Only documents after the one with this `_id`; in another order than that by `_id`,
        /// [`Find::stream`](crate::Find::stream) goes on from page to page by itself.
        after = Text;
        /// The name of the index to go by, in place of the one that the node would take.
        hint = Text;
        /// The order and equality of strings (JSON), such as `{"locale":"en","strength":2}`.
        collation = Text;
        /// The collection as it was at this revision, if that is still kept.
        at = Some(u64);
        /// How fresh the documents must be.
        read = ReadOptions;
    }
}

/// What an index is like.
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
    /// An index of all documents, named by its paths, in which a key may stand for several.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// No two documents may have an equal key.
        unique = true;
        /// Leaves documents out in which every path is missing.
        sparse = true;
        /// Its name, in place of its paths with commas between them.
        name = Text;
        /// Only documents that pass this filter (JSON) are in it, and only queries that ask for no others use it.
        filter = Text;
        /// Documents are deleted this long after the moment at the index's one path: milliseconds since 1970, or a text
        /// as in RFC 3339. Counted in whole seconds.
        expire_after = Some(Duration);
    }
}

/// What to restore of a backup.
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
    /// The database of this name, which takes the place of the one that is there.
    pub fn new(database: impl Into<String>) -> Self {
        Restore { database: database.into(), ..Self::default() }
    }

    setters! {
        /// The name that it has in the backup, where that is another one.
        from = Text;
        /// Only this collection, which comes beside those that the database has.
        collection = Text;
        /// The collection's new name.
        named = Text;
        /// As it was at an earlier moment: a revision, or a time as in RFC 3339. Only backups of all databases know that.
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

    /// As they go to the server.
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
    /// A change that the cluster refuses when it would cost the majority.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Go on even where the cluster loses its majority by it.
        force = true;
    }
}

/// Which events of the journal to tell.
#[derive(Debug, Clone, Copy, Default)]
pub struct EventOptions {
    pub(crate) after: Option<u64>,
    pub(crate) limit: Option<u64>,
    pub(crate) offset: Option<u64>,
    pub(crate) newest_first: bool,
}

impl EventOptions {
    /// The oldest 100.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// Only events with a higher revision: those that came after one that is known.
        after = Some(u64);
        /// At most this many; 0 means as many as one answer takes, which is 10 000.
        limit = Some(u64);
        /// Passes over this many.
        offset = Some(u64);
        /// Newest first.
        newest_first = true;
    }
}

/// What to watch, and from where on.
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
    /// Every collection of the database, from now on.
    pub fn new() -> Self {
        Self::default()
    }

    setters! {
        /// This collection only.
        collection = Text;
        /// Begins with the first change after this position: that of a [`Change`](crate::Change), or
        /// [`Position::after`] a revision that is known.
        after = Some(Position);
        /// Omits the saved documents that do not match this filter (JSON). Deletions are always reported.
        filter = Text;
        /// Also returns the saves for which the filter exceeded a work limit; see
        /// [`Change::undecided`](crate::Change::undecided). Otherwise they are skipped, with a traced warning.
        undecided = true;
    }
}
