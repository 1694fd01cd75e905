//! Prints the node's warnings about a statement.

use crate::output::note;
use crate::shell::Shell;
use crate::text;

impl Shell {
    /// Prints each warning in the header of a response, and the notices of [`Shell::note_missing`], to standard error.
    pub async fn note_warnings(&mut self, header: Option<&str>, collections: &[String], is_empty: bool) {
        let notices = self.missing_collections(collections, is_empty).await;

        // The shell's notice about a collection replaces the node's, because it can also suggest a database.
        let is_repeated = |warning: &str| {
            let subject = warning.split_once(" does not exist").map(|(subject, _)| subject);
            subject.is_some_and(|subject| notices.iter().any(|notice| notice.starts_with(subject)))
        };
        let warnings = header.into_iter().flat_map(|header| header.split(" | ")).map(text::restore_letters);
        warnings.filter(|warning| !is_repeated(warning)).for_each(|warning| note(&warning));
        notices.iter().for_each(|notice| note(notice));
    }
}
