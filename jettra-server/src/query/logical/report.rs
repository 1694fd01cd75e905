//! `$collStats` and `$indexStats`. The node computes their rows; a plan only requests them.

#[derive(Debug, Clone, Copy)]
pub enum ReportKind {
    Collection,
    Indexes,
}

/// A request for statistics on one collection.
#[derive(Debug)]
pub struct Report {
    pub kind: ReportKind,
    /// The operand of the stage, a JSON object.
    pub options: Box<[u8]>,
}
