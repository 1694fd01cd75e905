//! The properties of a result that all formats share.

/// The origin of a result's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowKind {
    /// Stored documents, or other values that a statement lists.
    Documents,
    /// The output of a pipeline.
    Pipeline,
    /// The columns of a `SELECT`.
    Select,
}

/// The properties of a result that decide how it is shown.
#[derive(Debug, Clone, Copy)]
pub struct RowStyle {
    pub kind: RowKind,
    /// Whether Extended JSON stands for the values of a `bson` database.
    pub is_typed: bool,
}
