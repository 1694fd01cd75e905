//! The times of log entries as BSON timestamps: the second of cluster time, and the low 32 bits of the log index.
//!
//! If that second is unknown, and in times that release 0.2 issued, the seconds are the high bits of the index plus 1. Such
//! times stay valid, and sort first.

use bson::RawBsonRef;
use jettra_client::wire::Position;

use super::failure::{Cause, fail};
use crate::document::extended::Typed;
use crate::error::Result;
use crate::service::Service;
use crate::service::watch::changes;
use crate::state::State;

/// Smaller seconds are the high bits of an index.
const MIN_WALL_SECONDS: u32 = 1 << 20;

/// An `operationTime` or a `clusterTime`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterTime {
    pub seconds: u32,
    pub increment: u32,
}

impl ClusterTime {
    pub fn parse(value: RawBsonRef<'_>) -> Result<Self> {
        let time =
            value.as_timestamp().ok_or_else(|| fail(Cause::TYPE_MISMATCH, "a cluster time must be a timestamp"))?;
        Ok(ClusterTime { seconds: time.time, increment: time.increment })
    }

    /// The time of the entry `index`, which was applied in `second`.
    pub fn new(index: u64, second: u64) -> Self {
        let is_wall = second >= MIN_WALL_SECONDS.into();
        ClusterTime { seconds: if is_wall { second } else { (index >> 32) + 1 } as u32, increment: index as u32 }
    }

    /// The time of an entry that has just been applied.
    pub fn recent(state: &State, index: u64) -> Self {
        Self::new(index, state.recent_second(state.rev_of(index)).unwrap_or(0))
    }

    /// The time of any entry.
    pub async fn of_entry(service: &Service, index: u64) -> Result<Self> {
        let state = service.cluster.state()?;
        Ok(Self::new(index, changes::second_of(service, state.rev_of(index)).await?))
    }

    pub fn is_wall_clock(self) -> bool {
        self.seconds >= MIN_WALL_SECONDS
    }

    /// The log index, taking its high bits from the index `near`. It is 0 for a time that a client made from its clock.
    pub fn index(self, near: u64) -> u64 {
        match self.increment {
            low if !self.is_wall_clock() => u64::from(self.seconds.saturating_sub(1)) << 32 | u64::from(low),
            0 | 1 => 0,
            low => near.checked_add_signed((low.wrapping_sub(near as u32) as i32).into()).unwrap_or(low.into()),
        }
    }

    /// The position after which a stream has the changes from this time on.
    pub async fn position(self, service: &Service) -> Result<Position> {
        let consensus = service.cluster.consensus()?;
        let rev = consensus.state().rev_of(self.index(consensus.applied_index()));
        match self.is_wall_clock() {
            true => changes::position_at(service, self.seconds.into(), rev).await,
            false => Ok(Position::after(rev.saturating_sub(1))),
        }
    }

    pub fn typed(self) -> Typed<'static> {
        Typed::Timestamp { seconds: self.seconds, increment: self.increment }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_names_its_index_in_both_forms_and_beyond_32_bits() {
        const NOW: u32 = 1_800_000_000;
        const WRAP: u64 = 1 << 32;
        for (seconds, increment, near, index) in [
            (1, 7, 900, 7),
            (2, 7, 900, WRAP + 7),
            (NOW, 7, 900, 7),
            (NOW, 7, WRAP - 5, WRAP + 7),
            (NOW, u32::MAX, WRAP + 5, WRAP - 1),
            (NOW, u32::MAX, 0, WRAP - 1),
            (NOW, 1, WRAP - 5, 0),
        ] {
            assert_eq!(ClusterTime { seconds, increment }.index(near), index);
        }
    }
}
