//! The value of `$currentDate`.

use serde::{Deserialize, Serialize};

use crate::document::extended::Typed;
use crate::replay;

/// Revisions that get different timestamps within one millisecond.
const REVISIONS: u64 = 1_000_000;
/// Increments per millisecond. Those of a second stay below 2^31, because some drivers read them as signed.
const INCREMENTS: u64 = 2 * REVISIONS;

/// The time at which one document is updated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateTime {
    /// Milliseconds since 1970.
    pub ms: u64,
    /// Distinguishes the BSON timestamps of one millisecond; `None` below [`replay::DISTINCT_TIMESTAMPS`].
    tick: Option<u64>,
}

impl UpdateTime {
    /// A time whose timestamp depends only on the millisecond.
    pub fn of_ms(ms: u64) -> Self {
        UpdateTime { ms, tick: None }
    }

    /// The time of an update that is evaluated at revision `rev`.
    pub fn at(ms: u64, rev: u64, feature_level: u64) -> Self {
        UpdateTime { ms, tick: replay::DISTINCT_TIMESTAMPS.is_on(feature_level).then_some(rev % REVISIONS) }
    }

    /// The time for a later document of the same command: the same date, and a greater timestamp.
    #[must_use]
    pub fn after(self, documents: u64) -> Self {
        UpdateTime { tick: self.tick.map(|tick| tick + documents), ..self }
    }

    pub(super) fn timestamp(self) -> Typed<'static> {
        let ms = self.ms % 1_000;
        let increment = self.tick.map_or(ms, |tick| ms * INCREMENTS + tick);
        Typed::Timestamp { seconds: (self.ms / 1_000) as u32, increment: increment as u32 + 1 }
    }
}
