//! An update or a delete as the service runs it, and its result.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::dialect::{Change, Modification, Returning};
use crate::document::update::Update;
use crate::document::{Collate, Collation, ValueModel};
use crate::error::Result;
use crate::query::Cursor;
use crate::query::logical::FindProjection;
use crate::service::budgets::parsing::ParseCost;
use crate::service::documents::unexpected_result;
use crate::service::frame::Writing;
use crate::service::job::StepSize;
use crate::state::{self, Image, Write};

/// The result of an update or a delete.
#[derive(Debug, Serialize, Deserialize)]
pub struct UpdateResult {
    /// The number of documents that matched.
    pub matched: u64,
    /// The number of documents that were written, including an upserted one.
    pub written: u64,
    /// The id of the document that an upsert inserted.
    pub upserted: Option<String>,
    /// The revision of the writes, if there were any.
    pub rev: Option<u64>,
    /// The log index that the result reflects.
    pub index: u64,
    /// The rows of `RETURNING`; `None` if the result is that of an earlier attempt.
    #[serde(skip)]
    pub rows: Option<Vec<Bytes>>,
    /// The version of the document that was asked for, or the position at which a split update continues, as a JSON string.
    /// A retry gets it from the stored result.
    #[serde(skip)]
    pub document: Option<Bytes>,
    /// The writes that the caller must still commit; see [`UpdateSpec::may_slice`].
    #[serde(skip)]
    pub(in crate::service) pending: Option<Box<PendingPart>>,
}

impl UpdateResult {
    pub(in crate::service) fn new(matched: u64, written: &[state::WriteResult], index: u64) -> Self {
        let first = written.first();
        let upserted = first.filter(|_| matched == 0).map(|result| result.id.clone());
        UpdateResult {
            matched,
            written: written.len() as u64,
            upserted,
            rev: first.map(|result| result.rev),
            index,
            rows: None,
            document: None,
            pending: None,
        }
    }

    /// The result in the outcome of an `amend` or a `modify`, which reflects the log up to `index`.
    pub(in crate::service) fn of_outcome(outcome: state::Outcome, index: u64) -> Result<Self> {
        let (rev, is_replayed) = (outcome.rev, outcome.replayed);
        let state::CommandResult::Amended { matched, mut written, document } = outcome.into_result()? else {
            return Err(unexpected_result(is_replayed));
        };
        // The result of a check has the document's earlier revision.
        written.retain(|result| result.rev == rev);
        Ok(UpdateResult { document: document.map(Bytes::from), ..UpdateResult::new(matched, &written, index) })
    }
}

/// The position of a written document in its part.
#[derive(Debug)]
pub(in crate::service) struct WritePosition {
    pub cursor: Cursor,
    /// The matches up to and including the document.
    pub matched: u64,
}

/// A part whose writes are computed but not proposed.
#[derive(Debug)]
pub(in crate::service) struct PendingPart {
    pub writing: Writing,
    pub matched: u64,
    pub writes: Vec<Write>,
    /// One for each write.
    pub positions: Vec<WritePosition>,
}

/// An update or a delete, and how it is carried out.
#[derive(Clone)]
pub struct UpdateSpec {
    /// The value model in which it was parsed.
    pub(in crate::service) model: ValueModel,
    pub(in crate::service) modification: Modification,
    /// The parsed change. Its error is reported only after the checks of access and of earlier attempts.
    pub(in crate::service) editor: Option<Result<Arc<Update>>>,
    pub(in crate::service) returning: Option<Returning>,
    /// The version of a single document to return.
    pub(in crate::service) image: Option<Image>,
    /// The fields of that version that the caller receives.
    pub(in crate::service) fields: FindProjection,
    /// The size of the next command, if the update may take several and so need not be atomic.
    pub(in crate::service) part: Option<StepSize>,
    /// Whether the caller commits the writes if the update turns out to need several parts.
    pub(in crate::service) may_slice: bool,
    /// The last document of the previous part.
    pub(in crate::service) after: Option<Cursor>,
    /// Whether `apply` has already declined to evaluate it.
    pub(in crate::service) is_declined: bool,
}

impl UpdateSpec {
    pub fn new(model: ValueModel, modification: Modification) -> Self {
        let parse = |change: &Change| ParseCost::of_change(change).run(|| change.editor(model).map(Arc::new));
        UpdateSpec {
            model,
            editor: modification.change.as_ref().map(parse),
            modification,
            returning: None,
            image: None,
            fields: FindProjection::whole(model),
            part: None,
            may_slice: false,
            after: None,
            is_declined: false,
        }
    }

    /// The update with its collation, or else the collection's, applied to all of its parts.
    pub(in crate::service) fn collated(&self, default: Collation) -> Cow<'_, UpdateSpec> {
        let collation = self.modification.collation(|| default);
        if collation.is_simple() {
            return Cow::Borrowed(self);
        }
        let mut spec = self.clone();
        spec.modification.condition.collate(&collation);
        spec.modification.sort.collate(&collation);
        spec.editor.iter_mut().flatten().for_each(|editor| editor.collate(&collation));
        spec.returning.iter_mut().for_each(|returning| returning.collate(&collation));
        spec.fields.collate(&collation);
        Cow::Owned(spec)
    }

    /// Whether a collation may change which documents it writes, or how.
    pub(in crate::service) fn compares_strings(&self) -> bool {
        self.modification.condition.filter().test.compares_strings()
            || !self.modification.sort.parts.is_empty()
            || self.editor.iter().flatten().any(|editor| editor.compares_values())
    }

    /// Whether a retry will probably write the documents that `matched` before. That is not so for an upsert, or for
    /// the claim of a job, which competitors take out of the filter.
    pub(in crate::service) fn has_stable_targets(&self, matched: u64) -> bool {
        let is_by_id = self.modification.condition.filter().only_id().is_some();
        is_by_id || (matched > 0 && self.modification.is_many)
    }

    /// The parsed change; `None` for a delete.
    pub(in crate::service) fn editor(&self) -> Result<Option<Arc<Update>>> {
        self.editor.clone().transpose()
    }
}

impl AsRef<Modification> for UpdateSpec {
    fn as_ref(&self) -> &Modification {
        &self.modification
    }
}
