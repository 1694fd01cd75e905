//! A committed change, and its forms in the event stream.

use serde::Deserialize;

use crate::document::Document;
use crate::json::JsonText;
use crate::wire::{ChangeOp, CollectionPath, Position};

/// A committed change. The database and the collection have the names that they had at its revision.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Change {
    /// Its place in the order of all changes. Pass it to [`WatchOptions::after`](crate::WatchOptions::after) to resume.
    pub position: Position,
    /// The kind of change.
    pub op: ChangeOp,
    /// The database.
    pub database: String,
    /// The collection.
    pub collection: String,
    /// The document's id; absent if the collection was dropped or renamed.
    pub id: Option<String>,
    /// The saved document, if that version is still retained.
    pub document: Option<Document>,
    before: Option<Box<Document>>,
    /// The new name of a renamed collection.
    pub renamed_to: Option<CollectionPath>,
    pub(super) undecided: Option<String>,
}

impl Change {
    /// The previous version of the document, if its collection records pre-images and the version is still retained.
    pub fn before(&self) -> Option<&Document> {
        self.before.as_deref()
    }

    /// The revision (log index) at which the change was committed.
    pub fn rev(&self) -> u64 {
        self.position.rev
    }

    /// Why the node could not decide whether this save matches the watch's filter. Such a change has no document, and
    /// is returned only with [`WatchOptions::undecided`](crate::WatchOptions::undecided).
    pub fn undecided(&self) -> Option<&str> {
        self.undecided.as_deref()
    }

    /// Parses an ordinary event. Returns `None` for a kind of change that only a later version knows.
    pub(super) fn parse(position: Position, event: &str) -> serde_json::Result<Option<Change>> {
        /// Unlike [`ChangeData`](crate::wire::ChangeData), this holds any stored document.
        #[derive(Deserialize)]
        struct Event {
            op: ChangeOp,
            db: String,
            col: String,
            id: Option<String>,
            rev: u64,
            to: Option<CollectionPath>,
            doc: Option<JsonText>,
            before: Option<Box<Document>>,
        }

        let data = match serde_json::from_str::<Event>(event) {
            Err(_) if has_unknown_op(event) => return Ok(None),
            data => data?,
        };

        Ok(Some(Change {
            position,
            op: data.op,
            database: data.db,
            collection: data.col,
            id: data.id,
            document: data.doc.map(|doc| Document::from_raw(doc, Some(data.rev))),
            before: data.before,
            renamed_to: data.to,
            undecided: None,
        }))
    }

    pub(super) fn parse_undecided(position: Position, event: &str) -> serde_json::Result<Change> {
        #[derive(Deserialize)]
        struct Undecided {
            db: String,
            col: String,
            id: Option<String>,
            message: String,
        }

        let data: Undecided = serde_json::from_str(event)?;
        Ok(Change {
            position,
            op: ChangeOp::Save,
            database: data.db,
            collection: data.col,
            id: data.id,
            document: None,
            before: None,
            renamed_to: None,
            undecided: Some(data.message),
        })
    }
}

/// Whether an event is well-formed JSON with an `op` that only a later version knows.
fn has_unknown_op(event: &str) -> bool {
    #[derive(Deserialize)]
    struct Head {
        op: String,
    }
    serde_json::from_str::<Head>(event).is_ok_and(|head| serde_json::from_value::<ChangeOp>(head.op.into()).is_err())
}
