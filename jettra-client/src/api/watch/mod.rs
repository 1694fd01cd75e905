//! Watching changes.

#[cfg(feature = "bson")]
mod bson;
mod change;
mod typed;

use std::sync::Arc;
use std::time::{Duration, Instant};

#[cfg(feature = "bson")]
pub use self::bson::{BsonChange, BsonWatch};
pub use self::change::Change;
pub use self::typed::{Changes, TypedChange};
use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::events::{Event, Events};
use crate::inner::Inner;
use crate::options::WatchOptions;
use crate::pool::Lane;
use crate::request::Request;
use crate::retry;
use crate::task::InFlight;
use crate::transport::{Answer, Opened};
use crate::wire::{CompactedData, ErrorCode, Position};

/// A node sends an event every 5 s. After this long without one, the watch moves to another node.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

const WATCH: &str = "/api/watch";

/// A feed of committed changes, with unparsed documents, from [`Database::watch`](crate::Database::watch) or
/// [`JettraClient::watch_with`]. For one collection, use [`Collection::changes`](crate::Collection::changes).
///
/// If the connection breaks, the watch resumes at its position, on another node if necessary, so no change is missed or
/// repeated. Kinds of change that this version of the client does not know are skipped. Dropping the watch closes it.
#[derive(Debug)]
pub struct Watch {
    client: JettraClient,
    database: String,
    options: WatchOptions,
    /// The position up to which all changes were returned. Without a start position, it is `None` until the first event.
    position: Option<Position>,
    /// The cluster whose history the position refers to.
    cluster: Option<Arc<str>>,
    connection: Option<Connection>,
    connecting: InFlight<Answer>,
    /// The number of consecutive connections that delivered no usable event. It determines the backoff.
    fruitless: u32,
    /// The time of the last change or partition check, whichever is later.
    looked: Instant,
}

#[derive(Debug)]
struct Connection {
    opened: Opened,
    events: Events,
    has_told: bool,
    /// The start of the wait for data. It outlasts a canceled call.
    silent_since: Option<Instant>,
    /// Checks whether the node is partitioned from a working cluster.
    partition_check: InFlight<bool>,
    is_check_due: bool,
}

/// # Change streams
impl JettraClient {
    /// Watches all databases that the user may read, including later ones, in commit order. `_system` is omitted.
    ///
    /// # Errors
    /// As [`watch_with`](JettraClient::watch_with).
    pub async fn watch_all(&self, options: &WatchOptions) -> Result<Watch> {
        self.watch_with("*", options).await
    }

    /// Watches a database or one of its collections, from the present or from [an earlier
    /// position](WatchOptions::after).
    ///
    /// # Errors
    /// Code `busy` if the node has too many watchers; `compacted` if the changes after the position are no longer
    /// retained. The detail `oldest` is then the oldest revision after which a watch can start.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use jettra_client::WatchOptions;
    /// use jettra_client::wire::Position;
    ///
    /// let first = client.save_document("shop", "users", r#"{"_id":"ada"}"#).await?;
    /// client.save_document("shop", "users", r#"{"_id":"grace"}"#).await?;
    ///
    /// let behind_ada = WatchOptions::new().after(Position::after(first.rev));
    /// let mut watch = client.watch_with("shop", &behind_ada).await?;
    /// assert_eq!(watch.next().await?.id.as_deref(), Some("grace"));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn watch_with(&self, database: &str, options: &WatchOptions) -> Result<Watch> {
        let mut watch = Watch {
            client: self.clone(),
            database: database.to_owned(),
            options: options.clone(),
            position: options.after,
            cluster: None,
            connection: None,
            connecting: InFlight::new(),
            fruitless: 0,
            looked: Instant::now(),
        };
        watch.connect().await?;
        // Wait for the first position. Without one, a reconnect would start at a later revision and miss changes.
        while watch.position.is_none() {
            watch.step().await?;
        }
        Ok(watch)
    }
}

impl Watch {
    /// Waits for the next change.
    ///
    /// This method is cancel safe. After an error, calling it again continues after the last change.
    ///
    /// # Errors
    /// Code `compacted` if the changes after the position are no longer retained; the detail `oldest` is the oldest
    /// usable revision. Code `forbidden` if the user has lost access. [`Error::Decode`] for a malformed event, and a
    /// connection error if no node responds before the deadline.
    pub async fn next(&mut self) -> Result<Change> {
        loop {
            if let Some(change) = self.step().await? {
                return Ok(change);
            }
        }
    }

    /// Like [`next`](Watch::next), but also returns `None` when the node reports progress without a change. It does so right
    /// after connecting, and then about every 5 s. Use this to save the [`position`](Watch::position) of an idle watch.
    ///
    /// # Errors
    /// As [`next`](Watch::next).
    pub async fn next_or_progress(&mut self) -> Result<Option<Change>> {
        self.step().await
    }

    /// The position up to which all changes have been returned. Pass it to [`WatchOptions::after`] to resume later.
    pub fn position(&self) -> Position {
        self.position.unwrap_or(Position::after(0))
    }

    /// Returns the next change, or `None` for a progress event. All state is in `self`, so any await may be canceled.
    async fn step(&mut self) -> Result<Option<Change>> {
        let inner = self.client.inner()?.clone();
        loop {
            let Some(connection) = &mut self.connection else {
                self.connect().await?;
                continue;
            };

            // A partitioned node still sends progress events, but no changes.
            if connection.is_check_due {
                let check = || is_left_behind(inner.clone(), connection.opened.url.clone());
                let is_left_behind = connection.partition_check.resume_or(check).await?;
                connection.is_check_due = false;
                if is_left_behind {
                    self.lost()?;
                }
                continue;
            }

            if let Some(event) = connection.events.next() {
                connection.has_told = true;
                self.fruitless = 0;
                match self.take(event) {
                    Ok(EventOutcome::Change(change)) => {
                        self.looked = Instant::now();
                        return Ok(Some(change));
                    }
                    Ok(EventOutcome::Progress) => {
                        if let Some(connection) =
                            self.connection.as_mut().filter(|_| self.looked.elapsed() >= IDLE_TIMEOUT)
                        {
                            self.looked = Instant::now();
                            connection.is_check_due = true;
                        }
                        return Ok(None);
                    }
                    Ok(EventOutcome::Nothing) => continue,
                    Err(error) => {
                        // Continuing on this connection would skip the event, so it is requested again.
                        self.connection = None;
                        self.fruitless = 1;
                        return Err(error);
                    }
                }
            }

            let limit = inner.settings.max_response_bytes;
            if connection.events.waiting() > limit {
                self.connection = None;
                return Err(Error::AnswerTooLarge { limit, written: false });
            }

            let deadline = *connection.silent_since.get_or_insert_with(Instant::now) + IDLE_TIMEOUT;
            match tokio::time::timeout_at(deadline.into(), connection.opened.response.chunk()).await {
                Ok(Ok(Some(bytes))) => {
                    connection.silent_since = None;
                    connection.events.push(&bytes);
                }
                // The node has ended the stream, the connection has broken, or the node is frozen.
                Ok(Ok(None) | Err(_)) | Err(_) => self.lost()?,
            }
        }
    }

    fn take(&mut self, event: Event) -> Result<EventOutcome> {
        let position = event.id.as_deref().and_then(|id| id.parse::<Position>().ok());
        match event.kind.as_str() {
            "progress" => {
                let at = position.ok_or_else(|| unreadable("a progress event without a position"))?;
                self.position = Some(self.position.map_or(at, |before| before.max(at)));
                Ok(EventOutcome::Progress)
            }
            "erased" => {
                let at = position.ok_or_else(|| unreadable("an erased change without a position"))?;
                tracing::warn!(position = %at, "a watch skipped a change of a document that was erased");
                self.position = Some(self.position.map_or(at, |before| before.max(at)));
                Ok(EventOutcome::Nothing)
            }
            // The node ends the stream of a slow reader. The position is still valid, so reconnect from it.
            "lagging" => {
                self.connection = None;
                Ok(EventOutcome::Nothing)
            }
            "compacted" => {
                let data: CompactedData = serde_json::from_str(&event.data).map_err(unreadable)?;
                Err(self.compacted(data.oldest))
            }
            kind @ ("" | "message" | "undecided") => {
                let at = position.ok_or_else(|| unreadable("a change without a position"))?;
                let change = match kind {
                    "undecided" => Change::parse_undecided(at, &event.data).map(Some),
                    _ => Change::parse(at, &event.data),
                };
                let change = change.map_err(unreadable)?;
                if self.position.is_some_and(|before| at <= before) {
                    return Ok(EventOutcome::Nothing);
                }
                self.position = Some(at);

                match change {
                    Some(change) if change.undecided.is_some() && !self.options.undecided => {
                        tracing::warn!(
                            db.namespace = change.database,
                            db.collection.name = change.collection,
                            position = %at,
                            "a watch skipped a change for which its filter exceeded a work limit"
                        );
                        Ok(EventOutcome::Nothing)
                    }
                    Some(change) => Ok(EventOutcome::Change(change)),
                    None => Ok(EventOutcome::Nothing),
                }
            }
            // Skip event types that only a later server version knows.
            _ => Ok(EventOutcome::Nothing),
        }
    }

    async fn connect(&mut self) -> Result<()> {
        let connect = || {
            let client = self.client.clone();
            let random = uuid::Uuid::new_v4().as_u64_pair().1;
            let pause = self.fruitless.checked_sub(1).map(|round| retry::pause(round, random));
            let request = Request::read(WATCH)
                .param("db", &self.database)
                .maybe("col", self.options.collection.as_ref())
                .maybe("filter", self.options.filter.as_ref())
                .maybe("from", self.position)
                .lane(Lane::Dedicated)
                .streaming();

            async move {
                if let Some(pause) = pause {
                    tokio::time::sleep(pause).await;
                }
                client.call(request).await
            }
        };
        let response = self.connecting.resume_or(connect).await?;

        // In a recreated cluster, the same position would silently skip unrelated changes.
        if let Some(cluster) = response.signs.cluster
            && *self.cluster.get_or_insert_with(|| cluster.clone()) != cluster
        {
            return Err(self.compacted(response.signs.index.unwrap_or_default()));
        }

        let opened = response.opened.ok_or_else(|| unreadable("the response is not an event stream"))?;
        self.connection = Some(Connection {
            opened,
            events: Events::default(),
            has_told: false,
            silent_since: None,
            partition_check: InFlight::new(),
            is_check_due: false,
        });
        Ok(())
    }

    /// Drops a broken connection, and marks its node as failed so that the next connection prefers another node.
    fn lost(&mut self) -> Result<()> {
        if let Some(Connection { opened, has_told, .. }) = self.connection.take() {
            self.client.inner()?.targets().failed(&opened.url, Instant::now());
            self.fruitless = if has_told { self.fruitless } else { self.fruitless.saturating_add(1) };
        }
        Ok(())
    }

    fn compacted(&self, oldest: u64) -> Error {
        let mut details = serde_json::Map::new();
        details.insert("oldest".to_owned(), oldest.into());
        let at = self.position();
        Error::Server {
            code: ErrorCode::Compacted,
            status: ErrorCode::Compacted.status(),
            message: format!(
                "the changes after {at} are no longer retained; read the data again and watch from that revision"
            ),
            details,
            outcome_unknown: false,
        }
    }
}

/// The result of handling one event of the stream.
#[allow(clippy::large_enum_variant, reason = "returned and matched at once, never stored")]
enum EventOutcome {
    Change(Change),
    Progress,
    Nothing,
}

/// Whether the node at `url` has no leader while another node has one.
async fn is_left_behind(inner: Arc<Inner>, url: String) -> Result<bool> {
    if inner.is_ready(&url).await {
        return Ok(false);
    }

    let others = inner.targets().urls();
    for other in others {
        if other != url && inner.is_ready(&other).await {
            return Ok(true);
        }
    }
    Ok(false)
}

fn unreadable(what: impl ToString) -> Error {
    Error::Decode { call: format!("GET {WATCH}"), message: what.to_string(), written: false }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    #[tokio::test]
    async fn a_change_that_cannot_be_read_is_told_anew() {
        let node = FakeNode::start().unwrap();
        let client = node.client();
        let mut watch = client.database("shop").watch().await.unwrap();
        let first = client.save_document("shop", "users", r#"{"_id":"ada"}"#).await.unwrap().rev;
        let second = client.save_document("shop", "users", r#"{"_id":"grace"}"#).await.unwrap().rev;

        // Inject a truncated event for the first change, immediately followed by a valid event for the second.
        let damaged = format!("id: {first}\ndata: {{\"op\":\"save\n\n");
        let sound = r#"{"op":"save","db":"shop","col":"users","id":"grace","rev":"#;
        let sound = format!("id: {second}\ndata: {sound}{second}}}\n\n");
        watch.connection.as_mut().unwrap().events.push((damaged + &sound).as_bytes());

        let refused = watch.next().await.unwrap_err();
        assert!(matches!(refused, Error::Decode { .. }), "{refused}");
        assert_eq!(watch.next().await.unwrap().id.as_deref(), Some("ada"));
        assert_eq!(watch.next().await.unwrap().id.as_deref(), Some("grace"));
    }
}
