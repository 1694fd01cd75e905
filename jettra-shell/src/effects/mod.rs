//! Compares the confirmation of a command with its effect.
//!
//! A node confirms a request that it had no need to apply, such as the deletion of a missing document, and scripts rely on
//! that output. The shell therefore reads the affected item itself, and adds a note if the command changed nothing. The
//! read precedes the command, so it does not see a concurrent write of another client.
//!
//! - `claims`: the effect that each command claims
//! - `items`: the reads that test a claim
//! - `matches`: statements whose result says that they found nothing

mod claims;
mod items;
mod matches;

use std::io::{IsTerminal, stderr};
use std::time::Duration;

use serde_json::Value;

pub use claims::claim_of;
pub use items::Item;
use items::Listing;
pub use matches::NO_MATCH;

use crate::failure::Failure;
use crate::shell::Shell;

/// A note is not worth a longer wait.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The effect that a confirmation claims.
#[derive(Debug)]
pub struct Claim {
    void_if: Condition,
    /// Says what happened instead.
    note: String,
    /// Whether a void claim means that nothing was found, which `--must-find` makes an error.
    is_search: bool,
}

#[derive(Debug)]
enum Condition {
    Absent(Item),
    Present(Item),
    Unchanged(Listing),
}

impl Claim {
    /// The claim to have removed an item.
    pub fn removes(item: Item) -> Claim {
        let note = format!("{item} does not exist, so nothing was deleted");
        Claim { void_if: Condition::Absent(item), note, is_search: true }
    }

    /// The claim to have created an item.
    fn creates(item: Item) -> Claim {
        let note = format!("{item} already exists, so nothing was created");
        Claim { void_if: Condition::Present(item), note, is_search: false }
    }

    /// Replaces the note.
    #[must_use]
    pub fn saying(self, note: String) -> Claim {
        Claim { note, ..self }
    }
}

/// The state of a claim before its command runs.
#[must_use]
pub enum Check {
    /// The claim holds, or cannot be tested.
    Passed,
    /// The command will have no effect.
    Void { note: String },
    /// The command has no effect if the listing stays as it is.
    Pending { listing: Listing, before: Value, note: String, is_required: bool },
}

impl Shell {
    /// Tests a claim before its command runs.
    ///
    /// # Errors
    /// With `--must-find`: if the command would find nothing, or if that cannot be determined.
    pub async fn check(&mut self, claim: Option<Claim>) -> Result<Check, Failure> {
        let Some(Claim { void_if, note, is_search }) = claim else { return Ok(Check::Passed) };
        let is_required = is_search && self.settings.must_find;

        // A script without `--script` may repeat its setup on purpose, and expect an empty standard error.
        if !is_search && !self.settings.is_script && !stderr().is_terminal() {
            return Ok(Check::Passed);
        }

        // A read in a transaction can make its commit fail, so a mere note does not get one.
        let is_document = matches!(void_if, Condition::Absent(Item::Document { .. }));
        let client = if is_required && is_document { self.client.clone() } else { self.outside().clone() };

        match void_if {
            Condition::Present(item) => {
                let exists = read(item.exists(&client), is_required).await?;
                Ok(if exists == Some(true) { Check::Void { note } } else { Check::Passed })
            }
            Condition::Absent(item) => {
                if read(item.exists(&client), is_required).await? != Some(false) {
                    return Ok(Check::Passed);
                }

                let suggestion = tokio::time::timeout(TIMEOUT, item.suggestion(self)).await.ok().flatten();
                let note = suggestion.map_or_else(|| note.clone(), |suggestion| format!("{note}; {suggestion}"));
                if is_required { Err(Failure::NotFound(note)) } else { Ok(Check::Void { note }) }
            }
            Condition::Unchanged(listing) => Ok(match read(listing.read(&client), is_required).await? {
                // A command cannot have added to a list that stays empty, so this list is not the one that it changes.
                Some(Value::Array(entries)) if entries.is_empty() && !is_search => Check::Passed,
                Some(before) => Check::Pending { listing, before, note, is_required },
                None => Check::Passed,
            }),
        }
    }

    /// Adds the note of a void claim, after its command has succeeded.
    ///
    /// # Errors
    /// With `--must-find`, if the command has found nothing.
    pub async fn conclude(&mut self, check: Check) -> Result<(), Failure> {
        match check {
            Check::Passed => {}
            Check::Void { note } => self.notes.push(note),
            Check::Pending { listing, before, note, is_required } => {
                // The command has been applied, so a failure of this read must not fail it.
                let is_unchanged = read(listing.read(self.outside()), false).await? == Some(before);
                if is_unchanged && is_required {
                    return Err(Failure::NotFound(note));
                }
                self.notes.extend(is_unchanged.then_some(note));
            }
        }
        Ok(())
    }

    /// For a command whose own output says that it has found nothing.
    ///
    /// # Errors
    /// With `--must-find`.
    pub fn found_nothing(&self, message: &str) -> Result<(), Failure> {
        if self.settings.must_find { Err(Failure::NotFound(message.to_owned())) } else { Ok(()) }
    }
}

/// The result of a read, or `None` if it fails and is not required.
async fn read<T>(
    request: impl Future<Output = jettra_client::Result<T>>,
    is_required: bool,
) -> Result<Option<T>, Failure> {
    if is_required {
        return Ok(Some(request.await?));
    }
    Ok(tokio::time::timeout(TIMEOUT, request).await.ok().and_then(Result::ok))
}
