//! Removes erased documents, or its large content, from a stored outcome. The outcome remains, so a retry of its request is
//! not applied again.

use jettra_client::wire::ErrorCode;
use serde_json::Value;

use super::history::erasure::{ERASED_ID, ErasedIds};
use super::outcome::{CommandResult, Outcome, WriteResult};
use crate::document::ValueModel;
use crate::error::{Cause, Error};

/// The details of an error whose texts are not taken from documents.
const NAMES: [&str; 3] = ["cause", "index", "model"];

impl Outcome {
    /// Removes the documents with these `ids`, or all if there are none. Returns whether anything was removed.
    pub(in crate::state) fn redact(&mut self, ids: Option<&ErasedIds>) -> bool {
        match &mut self.result {
            Ok(CommandResult::Amended { written, document: Some(document), .. })
                if ids.is_none_or(|ids| may_be_erased(document, written, ids)) =>
            {
                // Without its document, the result would claim that nothing has matched.
                self.result = Err(result_erased(self.rev));
                true
            }
            Ok(CommandResult::Written(written) | CommandResult::Amended { written, .. }) => {
                redact_ids(written.iter_mut().map(|result| &mut result.id), ids)
            }
            Ok(CommandResult::Inserted { ids: inserted, .. }) => redact_ids(inserted.iter_mut(), ids),
            Ok(CommandResult::Sequence(outcomes)) => {
                outcomes.iter_mut().fold(false, |is_changed, outcome| outcome.redact(ids) | is_changed)
            }
            Ok(
                CommandResult::None
                | CommandResult::Done { .. }
                | CommandResult::Loaded { .. }
                | CommandResult::Member { .. }
                | CommandResult::Erased(_),
            ) => false,
            Err(error) if error.has_cause(Cause::Erased) => false,
            Err(error) if quotes_no_value(error) && ids.is_some_and(|ids| !ids.is_quoted_in(error.message())) => false,
            // Any other error may quote a value without naming its document.
            Err(error) => {
                *error = without_texts(error.clone(), "an erasure has removed the reason");
                true
            }
        }
    }

    /// Keeps only whether the request was applied. Returns whether that has changed the outcome.
    pub(in crate::state) fn drop_content(&mut self) -> bool {
        let short = match &self.result {
            Ok(_) => result_dropped(self.rev),
            Err(error) if error.has_cause(Cause::Erased) => return false,
            Err(error) => without_texts(error.clone(), "the reason is no longer stored"),
        };
        self.result = Err(short);
        true
    }
}

fn redact_ids<'a>(texts: impl Iterator<Item = &'a mut String>, ids: Option<&ErasedIds>) -> bool {
    let mut is_changed = false;
    for text in texts.filter(|text| text.as_str() != ERASED_ID && ids.is_none_or(|ids| ids.has_text(text))) {
        ERASED_ID.clone_into(text);
        is_changed = true;
    }
    is_changed
}

/// Whether the returned `document` of an update may come from an erased one.
fn may_be_erased(document: &str, written: &[WriteResult], ids: &ErasedIds) -> bool {
    let document = ValueModel::Json.value(document.as_bytes());
    if !document.is_object() {
        // A part of a large update returns its position instead.
        return ids.has_cursor(&document.text());
    }

    // A projection may have removed or replaced the `_id`.
    let is_own = document.member("_id").map_or(written.is_empty(), |id| ids.has_value(id.bytes()));
    is_own || written.iter().any(|result| ids.has_text(&result.id))
}

/// Whether the error is about the existence or the revision of its subject. Its message then quotes any id that it has.
fn quotes_no_value(error: &Error) -> bool {
    error.code() == ErrorCode::NotFound || error.has_cause(Cause::RevisionMismatch) || error.detail("lost_to").is_some()
}

/// The error of a retry whose result is gone. No caller takes its code for a rejected write, which it might propose again
/// under another key.
pub fn result_erased(rev: u64) -> Error {
    let message = format!("this request was applied at revision {rev}, but its result was erased: do not repeat it");
    Error::new(ErrorCode::Compacted, message).because(Cause::Erased, true)
}

/// Like [`result_erased`], for a result that has exceeded `maxRequestBytes`.
fn result_dropped(rev: u64) -> Error {
    let message = format!(
        "this request was applied at revision {rev}, but its result is no longer stored: do not repeat it; if it writes in \
         several steps, check whether the later ones have run"
    );
    Error::new(ErrorCode::Compacted, message).because(Cause::Erased, true).with("applied", true)
}

/// The error with only its code and the details that callers act on. `why` explains the missing reason.
fn without_texts(error: Error, why: &str) -> Error {
    let mut body = error.into_body();
    body.error.message = format!("this request has failed before, and {why}: send it as a new request");

    for (name, value) in std::mem::take(&mut body.error.details) {
        let kept = match (name.as_str(), value) {
            // These mark a duplicate key.
            ("id", _) => ERASED_ID.into(),
            ("ids", _) => Value::Array(Vec::new()),
            (_, value @ (Value::Bool(_) | Value::Number(_))) => value,
            (name, value @ Value::String(_)) if NAMES.contains(&name) => value,
            _ => continue,
        };
        body.error.details.insert(name, kept);
    }
    Error::from(body).because(Cause::Erased, true)
}
