//! How far back a change stream can start.

use serde::{Deserialize, Serialize};

use super::Position;

/// The oldest point from which a change stream delivers every event with its documents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ResumePoint {
    /// A stream that resumes after this position, or after a later one, is complete.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub position: Position,
    /// The first whole second after that position, in milliseconds since 1970, for a driver's `startAtOperationTime`.
    pub time: u64,
    /// False if the search has reached its limit, so that an older position may be complete too.
    pub exact: bool,
}

impl ResumePoint {
    /// Creates a resume point from its fields.
    pub fn new(position: Position, time: u64, exact: bool) -> Self {
        ResumePoint { position, time, exact }
    }
}
