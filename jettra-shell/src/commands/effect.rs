//! Reports a write that has changed nothing: with a note, or under `--must-find` as a failure.

use std::io::{IsTerminal, stderr};

use jettra_client::wire::Effect;

use crate::failure::Failure;
use crate::shell::Shell;

pub const NO_MATCH: &str = "no document matches, so nothing was changed";
const ALREADY_EQUAL: &str = "everything was already as requested, so nothing was changed";

impl Shell {
    /// Prints the node's note after the result, if the write had nothing to do.
    pub fn note_effect(&mut self, effect: Option<Effect>) {
        let Some(effect) = effect else { return };

        // A script without `--script` may repeat its setup on purpose, and expect an empty standard error.
        if effect.found_nothing() || self.settings.is_script || stderr().is_terminal() {
            self.notes.extend(effect.note);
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
