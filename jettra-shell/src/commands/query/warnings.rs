//! Prints the node's warnings about the result of a statement, such as the loss of BSON types.

use crate::output::note;
use crate::shell::Shell;
use crate::text;

impl Shell {
    /// Prints each warning in the header of a response, and the notices of [`Shell::note_missing`], to standard error.
    pub async fn note_warnings(&mut self, header: Option<&str>, collections: &[String], is_empty: bool) {
        for warning in header.into_iter().flat_map(|header| header.split(" | ")) {
            note(&text::restore_letters(warning));
        }
        self.note_missing(collections, is_empty).await;
    }
}
