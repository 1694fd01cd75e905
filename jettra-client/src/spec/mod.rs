//! Typed builders that describe users, indexes, searches, imports and exports. They send nothing themselves.

mod file;
mod index;
mod user;
mod vector;

pub use file::{ColumnType, Compression, CsvOptions, ExportOptions, ImportMode, ImportOptions};
pub use index::IndexSpec;
pub use user::{NewUser, PasswordChangeOptions, UserRole, UserUpdate};
pub use vector::{Similarity, VectorSearch};
