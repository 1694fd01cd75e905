//! Everything that the shell prints: results on standard output; errors, notes and progress on standard error.

mod csv;
mod format;
mod messages;
pub mod progress;
mod report;
mod rows;
mod table;

pub use format::{Format, Header};
pub use messages::{note, note_with_excerpt, print_error, print_progress, print_timing};
pub use report::{Report, print, print_in_place, print_line, render, written_at};
pub use table::table;
