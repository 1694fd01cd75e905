//! The numbers that `$median` and `$percentile` have collected for a group.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::document::number::percentile::{self, Fractions, Sample};
use crate::document::{Collation, Value, ValueModel};
use crate::error::Result;
use crate::query::memory::{Reservation, Sorter};

pub enum Distribution {
    /// The operator reserves its memory.
    Resident(Sample),
    /// Reserves its own memory, and uses the disk if that is short.
    External { sorter: Box<Sorter>, count: usize },
}

impl Distribution {
    pub(super) fn external(memory: Reservation) -> Distribution {
        Distribution::External { sorter: Box::new(Sorter::new(memory, None)), count: 0 }
    }

    /// Adds a value if it is a number, and returns the bytes of memory that the operator must reserve.
    pub(super) fn add(&mut self, value: Value<'_>) -> Result<usize> {
        match self {
            Distribution::Resident(sample) => Ok(sample.add(value)),
            Distribution::External { sorter, count } => {
                if percentile::to_float(value).is_some() {
                    sorter.push(&Collation::SIMPLE.key(value), &value)?;
                    *count += 1;
                }
                Ok(0)
            }
        }
    }

    pub(super) fn write(self, fractions: &Fractions, model: ValueModel, out: &mut Vec<u8>) -> Result<()> {
        let (sorter, count) = match self {
            Distribution::Resident(sample) => return sample.write(fractions, model, out),
            Distribution::External { count: 0, .. } => return fractions.write(0, [], out),
            Distribution::External { sorter, count } => (sorter, count),
        };

        let mut by_rank: BTreeMap<usize, Bytes> = fractions.ranks(count).map(|rank| (rank, Bytes::new())).collect();
        let needed = by_rank.last_key_value().map_or(0, |(rank, _)| rank + 1);
        for (rank, record) in sorter.finish()?.take(needed).enumerate() {
            let record = record?;
            if let Some(value) = by_rank.get_mut(&rank) {
                *value = record.into_payload();
            }
        }

        fractions.write(count, fractions.ranks(count).map(|rank| model.value(&by_rank[&rank])), out)
    }
}
