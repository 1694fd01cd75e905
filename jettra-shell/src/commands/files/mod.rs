//! Local files, as used by the import, export and backup commands.

mod destination;
mod download;
mod parameters;

pub use destination::{copy_access, expand_home, is_standard_input};
pub use download::{file_error, save_bytes, save_download};
pub use parameters::{named, with_endings};
