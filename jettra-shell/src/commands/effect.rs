//! Reports a write that has changed nothing: with a note, or under `--must-find` as a failure.

use jettra_client::Error;
use jettra_client::wire::Effect;
use serde_json::Value;

use crate::failure::Failure;
use crate::language::inspect;
use crate::shell::Shell;

pub const NO_MATCH: &str = "no document matches, so nothing was changed";
const ALREADY_EQUAL: &str = "everything was already as requested, so nothing was changed";

/// Gives the exit code of `not_found` to MongoDB's errors for a missing user or index, which are `bad_request`s.
pub fn with_missing_name(failure: Failure, statement: &str) -> Failure {
    let Failure::Client(Error::Server { message, details, .. }) = failure.cause() else { return failure };
    let is_missing = match details.get("cause").and_then(Value::as_str) {
        Some("user_not_found") => true,
        // A search that lacks its index has the same cause, but that does not mean that nothing matches.
        Some("index_not_found") => inspect::methods(statement).iter().any(|method| method.starts_with("drop")),
        _ => false,
    };
    if is_missing { Failure::NotFound(message.clone()) } else { failure }
}

impl Shell {
    /// Prints the node's note instead of the confirmation, if the write had nothing to do.
    pub fn note_effect(&mut self, effect: Option<Effect>) {
        if let Some(note) = effect.and_then(|effect| effect.note) {
            self.notes.push(note);
            self.had_no_effect = true;
        }
    }

    /// Like [`Shell::note_effect`], for a write that looks for something. `suggest` runs if it has found nothing.
    ///
    /// # Errors
    /// With `--must-find`, unless the write is known to have found something.
    pub async fn require_effect(
        &mut self,
        effect: Option<Effect>,
        suggest: impl AsyncFnOnce(&mut Shell) -> Option<String>,
    ) -> Result<(), Failure> {
        let Some(mut effect) = effect else {
            if !self.settings.must_find {
                return Ok(());
            }
            return Err(Failure::Message(
                "the write was applied, but the node did not report its effect: upgrade the nodes to use --must-find"
                    .into(),
            ));
        };

        if effect.found_nothing() {
            if let Some(note) = &mut effect.note
                && let Ok(Some(suggestion)) =
                    tokio::time::timeout(super::query::missing_collection::TIMEOUT, suggest(self)).await
            {
                *note = format!("{note}; {suggestion}");
            }
            self.found_nothing(effect.note.as_deref().unwrap_or(NO_MATCH))?;
        } else if effect.changed == 0 {
            effect.note.get_or_insert_with(|| ALREADY_EQUAL.to_owned());
        }
        self.note_effect(Some(effect));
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
