//! Watching changes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::client::JettraClient;
use crate::document::Document;
use crate::error::{Error, Result};
use crate::events::{Event, Events};
use crate::options::WatchOptions;
use crate::request::Request;
use crate::retry;
use crate::transport::Opened;
use crate::wire::{ChangeData, ChangeOp, CollectionPath, CompactedData, ErrorCode, Position};

/// A node says something every 5 s; one that is silent for so long is left.
const SILENCE: Duration = Duration::from_secs(15);

const WATCH: &str = "/api/watch";

/// A committed change.
///
/// Database and collection have the names that they had at its revision.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Change {
    /// Where it stands in the order of all changes: what to give to [`WatchOptions::after`] to go on behind it.
    pub position: Position,
    /// What it did.
    pub op: ChangeOp,
    /// The database.
    pub database: String,
    /// The collection.
    pub collection: String,
    /// The document; absent where the collection itself was dropped or renamed.
    pub id: Option<String>,
    /// Of a saved document, what that revision wrote, unless it is no longer kept.
    pub document: Option<Document>,
    before: Option<Box<Document>>,
    /// Of a renamed collection, where it is from then on.
    pub renamed_to: Option<CollectionPath>,
}

impl Change {
    /// The previous version of the document, if its collection records pre-images and the version is still retained.
    pub fn before(&self) -> Option<&Document> {
        self.before.as_deref()
    }

    /// The revision that made the change.
    pub fn rev(&self) -> u64 {
        self.position.rev
    }
}

/// A feed of committed changes, from [`JettraClient::watch`].
///
/// If the connection breaks, the watch resumes at its position, on another node if necessary, so no change is missed or
/// repeated. Kinds of change that this version of the client does not know are skipped. Dropping the watch closes it.
#[derive(Debug)]
pub struct Watch {
    client: JettraClient,
    database: String,
    collection: Option<String>,
    filter: Option<String>,
    /// Everything up to here was told; none before the first connection says where "now" is.
    position: Option<Position>,
    /// The cluster whose history the position refers to.
    cluster: Option<Arc<str>>,
    connection: Option<Connection>,
    /// Connections in a row that told nothing.
    fruitless: u32,
    /// When a change was told last, or it was looked whether the node still hears of them.
    looked: Instant,
}

#[derive(Debug)]
struct Connection {
    opened: Opened,
    events: Events,
    has_told: bool,
}

impl JettraClient {
    /// Watches a collection from now on: every change that is committed after this returns is told, in order.
    ///
    /// Prefer [`Collection::watch`](crate::Collection::watch).
    ///
    /// # Errors
    /// See [`Error`]; code `busy` if too many watch.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use jettra_client::wire::ChangeOp;
    ///
    /// let mut watch = client.watch("shop", "users").await?;
    /// client.save_document("shop", "users", r#"{"_id":"ada","born":1815}"#).await?;
    /// client.delete_document("shop", "users", "ada").await?;
    ///
    /// let saved = watch.next().await?;
    /// assert_eq!((saved.op, saved.id.as_deref()), (ChangeOp::Save, Some("ada")));
    /// let deleted = watch.next().await?;
    /// assert_eq!((deleted.op, deleted.id.as_deref()), (ChangeOp::Delete, Some("ada")));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn watch(&self, database: &str, collection: &str) -> Result<Watch> {
        self.watch_with(database, &WatchOptions::new().collection(collection)).await
    }

    /// Watches all databases that the user may read, including later ones, in commit order. `_system` is omitted.
    ///
    /// # Errors
    /// As [`watch_with`](JettraClient::watch_with).
    pub async fn watch_all(&self, options: &WatchOptions) -> Result<Watch> {
        self.watch_with("*", options).await
    }

    /// Watches a database, or one of its collections, from now on or from an earlier position.
    ///
    /// # Errors
    /// As [`watch`](JettraClient::watch), and code `compacted` if what follows the position is no longer kept: the
    /// details have `oldest`, the oldest revision after which a watch can begin.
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
            collection: options.collection.clone(),
            filter: options.filter.clone(),
            position: options.after,
            cluster: None,
            connection: None,
            fruitless: 0,
            looked: Instant::now(),
        };
        watch.connect().await?;
        // "Now" is what the node said first; before that, a broken connection would move it.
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

    /// As [`next`](Watch::next), but also returns, with nothing, when the node said how far it has come without a
    /// change: at once after a connection, then every 5 s or so. See [`position`](Watch::position).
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

    async fn step(&mut self) -> Result<Option<Change>> {
        loop {
            let limit = self.client.inner()?.settings.max_response_bytes;
            let Some(connection) = &mut self.connection else {
                self.connect().await?;
                continue;
            };
            if let Some(event) = connection.events.next() {
                connection.has_told = true;
                self.fruitless = 0;
                match self.take(event) {
                    Ok(Told::Change(change)) => {
                        self.looked = Instant::now();
                        return Ok(Some(change));
                    }
                    Ok(Told::Progress) => {
                        if self.looked.elapsed() >= SILENCE {
                            self.looked = Instant::now();
                            if self.is_left_behind().await? {
                                self.lost()?;
                            }
                        }
                        return Ok(None);
                    }
                    Ok(Told::Nothing) => continue,
                    Err(e) => {
                        // What could not be taken has to be told anew: going on here would leave it out.
                        self.connection = None;
                        self.fruitless = 1;
                        return Err(e);
                    }
                }
            }
            if connection.events.waiting() > limit {
                self.connection = None;
                return Err(Error::AnswerTooLarge { limit, written: false });
            }
            match tokio::time::timeout(SILENCE, connection.opened.response.chunk()).await {
                Ok(Ok(Some(bytes))) => connection.events.push(&bytes),
                // The node ended it, or the connection broke, or hangs.
                Ok(Ok(None) | Err(_)) | Err(_) => self.lost()?,
            }
        }
    }

    fn take(&mut self, event: Event) -> Result<Told> {
        let position = event.id.as_deref().and_then(|id| id.parse::<Position>().ok());
        match event.kind.as_str() {
            "progress" => {
                let at = position.ok_or_else(|| unreadable("a progress event without a position"))?;
                self.position = Some(self.position.map_or(at, |before| before.max(at)));
                Ok(Told::Progress)
            }
            // This end was too slow; the position is good.
            "lagging" => {
                self.connection = None;
                Ok(Told::Nothing)
            }
            "compacted" => {
                let data: CompactedData = serde_json::from_str(&event.data).map_err(unreadable)?;
                Err(self.compacted(data.oldest))
            }
            "" | "message" => {
                let at = position.ok_or_else(|| unreadable("a change without a position"))?;
                let data = match serde_json::from_str::<ChangeData>(&event.data) {
                    Err(_) if has_unknown_op(&event.data) => None,
                    data => Some(data.map_err(unreadable)?),
                };
                if self.position.is_some_and(|before| at <= before) {
                    return Ok(Told::Nothing);
                }
                self.position = Some(at);
                let Some(data) = data else { return Ok(Told::Nothing) };
                Ok(Told::Change(Change {
                    position: at,
                    op: data.op,
                    database: data.db,
                    collection: data.col,
                    id: data.id,
                    document: data.doc.map(|doc| Document::from_raw(doc, Some(data.rev))),
                    before: pre_image(&event.data).map(Box::new),
                    renamed_to: data.to,
                }))
            }
            // Of a later version.
            _ => Ok(Told::Nothing),
        }
    }

    async fn connect(&mut self) -> Result<()> {
        if self.fruitless > 0 {
            let random = uuid::Uuid::new_v4().as_u64_pair().1;
            tokio::time::sleep(retry::pause(self.fruitless - 1, random)).await;
        }
        let request = Request::read(WATCH)
            .param("db", &self.database)
            .maybe("col", self.collection.as_ref())
            .maybe("filter", self.filter.as_ref())
            .maybe("from", self.position)
            .streaming();
        let response = self.client.call(request).await?;

        // In a recreated cluster, the same position would silently skip unrelated changes.
        if let Some(cluster) = response.signs.cluster
            && *self.cluster.get_or_insert_with(|| cluster.clone()) != cluster
        {
            return Err(self.compacted(response.signs.index.unwrap_or_default()));
        }

        let opened = response.opened.ok_or_else(|| unreadable("the response is not an event stream"))?;
        self.connection = Some(Connection { opened, events: Events::default(), has_told: false });
        Ok(())
    }

    /// Whether the node is cut off from the others, of which one goes on.
    async fn is_left_behind(&self) -> Result<bool> {
        let inner = self.client.inner()?;
        let Some(url) = self.connection.as_ref().map(|connection| &connection.opened.url) else { return Ok(false) };
        if inner.is_ready(url).await {
            return Ok(false);
        }
        let others = inner.targets().urls();
        for other in others.iter().filter(|other| *other != url) {
            if inner.is_ready(other).await {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Leaves a node whose stream has ended.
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

/// What an event came to.
#[allow(clippy::large_enum_variant, reason = "returned and matched at once, never stored")]
enum Told {
    Change(Change),
    Progress,
    Nothing,
}

fn pre_image(data: &str) -> Option<Document> {
    #[derive(serde::Deserialize)]
    struct Fields {
        before: Option<Box<serde_json::value::RawValue>>,
    }
    Some(Document::from_raw(serde_json::from_str::<Fields>(data).ok()?.before?, None))
}

/// Whether a change is well-formed JSON with an `op` that only a later version knows.
fn has_unknown_op(data: &str) -> bool {
    #[derive(serde::Deserialize)]
    struct Head {
        op: String,
    }
    serde_json::from_str::<Head>(data).is_ok_and(|head| serde_json::from_value::<ChangeOp>(head.op.into()).is_err())
}

fn unreadable(what: impl ToString) -> Error {
    Error::Decode { call: format!("GET {WATCH}"), message: what.to_string(), written: false }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    #[tokio::test]
    async fn a_change_that_cannot_be_read_is_told_anew() {
        let node = FakeNode::start().unwrap();
        let client = node.client();
        let mut watch = client.watch("shop", "users").await.unwrap();
        let first = client.save_document("shop", "users", r#"{"_id":"ada"}"#).await.unwrap().rev;
        let second = client.save_document("shop", "users", r#"{"_id":"grace"}"#).await.unwrap().rev;

        // The first of them arrives damaged, with the second right behind it.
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
