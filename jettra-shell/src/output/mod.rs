//! Everything that the shell prints: results on standard output; errors, notes and progress on standard error.
//!
//! Query results have two presentations. Scripts depend on every byte that [`RowWriter`] writes. [`pretty`] is for
//! people, and may change in any release.

mod bare;
mod csv;
mod destination;
mod fields;
mod format;
mod frame;
mod messages;
pub mod pager;
pub mod pretty;
pub mod progress;
mod report;
mod row_style;
mod row_writer;
mod rows;
mod spool;
mod table;

pub use csv::header as csv_header;
pub use destination::Output;
pub use format::{Format, FormatName, Header, Layout};
pub use messages::{note, note_with_excerpt, print_error, print_failure, print_progress, print_timing};
pub use report::{Report, print, print_in_place, print_line, print_to, render, written_at};
pub use row_style::{RowKind, RowStyle};
pub use row_writer::RowWriter;
pub use spool::Spool;
pub use table::table;
