//! Typed builders that describe users, indexes, imports and exports. They send nothing themselves.

mod file;
mod index;
mod user;

pub use file::{ColumnType, Compression, CsvOptions, ExportOptions, ImportMode, ImportOptions};
pub use index::IndexSpec;
pub use user::{NewUser, UserRole, UserUpdate};
