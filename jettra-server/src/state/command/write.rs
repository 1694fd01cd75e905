//! A write to one document: its action and its precondition.

use super::DeferredUpdate;
use crate::document::index::duplicate_key::duplicate_id;
use crate::document::json::parse_u64;
use crate::document::names::{quote_for_model, quote_truncated};
use crate::document::{CollectionName, DatabaseName, DocumentId, IdentifiedDocument, MergePatch, ValueModel};
use crate::error::{Cause, Error};
use bytes::Bytes;

/// One write to one document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    pub db: DatabaseName,
    pub col: CollectionName,
    pub action: Action,
    pub condition: Option<Condition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Replace or create.
    Save(IdentifiedDocument),
    /// A save whose document is the result of update operators. The change feed of a `bson` database reports it as an update.
    Rewrite(IdentifiedDocument),
    /// Merge a patch into an existing document.
    Update { id: DocumentId, patch: MergePatch },
    /// Apply updates to an existing document, in order and as one write. Only a commit contains it.
    Edit { id: DocumentId, updates: Vec<DeferredUpdate> },
    /// Delete the document if it exists.
    Delete { id: DocumentId },
    /// Check the condition without writing.
    Check { id: DocumentId },
    /// Write a previous version as the newest one.
    RestoreVersion { id: DocumentId, version: Version },
}

impl Write {
    /// Checks the condition against the revision of the stored document, if there is one.
    ///
    /// # Errors
    /// `conflict`.
    pub fn check(&self, rev: Option<u64>, model: ValueModel) -> Result<(), Error> {
        let Some(condition) = self.condition else { return Ok(()) };
        condition.check(rev, self.action.id(), model).map_err(|error| match self.action.document() {
            Some(document) if condition == Condition::Absent => duplicate_id(error, model.value(document)),
            _ => error,
        })
    }
}

impl Action {
    /// The write of a document that an update has changed or replaced.
    pub fn updating(document: IdentifiedDocument, is_replacement: bool, model: ValueModel) -> Action {
        if model.is_json() || is_replacement { Action::Save(document) } else { Action::Rewrite(document) }
    }

    /// The whole document that it writes, if it has one.
    pub fn document(&self) -> Option<&Bytes> {
        if let Action::Save(document) | Action::Rewrite(document) = self { Some(&document.json) } else { None }
    }

    pub fn id(&self) -> &DocumentId {
        match self {
            Action::Save(document) | Action::Rewrite(document) => &document.id,
            Action::Update { id, .. }
            | Action::Edit { id, .. }
            | Action::Delete { id }
            | Action::Check { id }
            | Action::RestoreVersion { id, .. } => id,
        }
    }
}

/// The precondition of a write. A failure is a `conflict` with the actual `rev`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// The document must exist and have this revision (`If-Match`).
    Rev(u64),
    /// The document must not exist (`If-None-Match: *`).
    Absent,
}

impl Condition {
    /// Checks the condition against the document's revision, which is `None` if it is absent.
    ///
    /// # Errors
    /// `conflict` with the actual `rev`; 0 if there is none.
    pub fn check(self, rev: Option<u64>, id: &DocumentId, model: ValueModel) -> Result<(), Error> {
        // Quoting the id costs more than the check, so it is left to a failure.
        let id = std::fmt::from_fn(|f| f.write_str(&quote_for_model(id.as_str(), model)));
        match (self, rev) {
            (Condition::Absent, None) => Ok(()),
            (Condition::Rev(wanted), Some(rev)) if wanted == rev => Ok(()),
            (Condition::Rev(wanted), Some(rev)) => Err(Error::conflict(format!(
                "document {id} has revision {rev}, not {wanted}; read it again and repeat the change"
            ))
            .because(Cause::RevisionMismatch, rev)),
            (Condition::Rev(wanted), None) => Err(Error::conflict(format!(
                "document {id} does not exist and revision {wanted} was expected; read it again"
            ))
            .because(Cause::RevisionMismatch, 0)),
            (Condition::Absent, Some(rev)) => {
                Err(Error::conflict(format!("document {id} exists already, at revision {rev}"))
                    .because(Cause::RevisionMismatch, rev))
            }
        }
    }
}

/// Identifies a previous version. Its text form is `<time>_<rev>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    /// Cluster time of the write, in milliseconds since 1970.
    pub time_ms: u64,
    pub rev: u64,
}

impl std::fmt::Display for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}_{}", self.time_ms, self.rev)
    }
}

impl std::str::FromStr for Version {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = |text: &str| parse_u64(text.as_bytes());
        let parts = text.split_once('_').and_then(|(time, rev)| Some((number(time)?, number(rev)?)));
        let (time_ms, rev) = parts.ok_or_else(|| {
            Error::not_found(format!(
                "{} is not a valid version: use one that GET /api/versions lists",
                quote_truncated(text)
            ))
        })?;
        Ok(Version { time_ms, rev })
    }
}
