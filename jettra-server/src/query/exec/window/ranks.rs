//! The functions of a row's position.

use super::function::{Function, write_count, write_number};
use super::partition::Inputs;
use crate::document::number::numeric::Numeric;
use crate::error::Result;

#[derive(Clone, Copy)]
pub(super) enum Measure {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile(u64),
}

impl Function for Measure {
    fn update(&mut self, current: usize, inputs: &mut Inputs<'_>, result: &mut Vec<u8>) -> Result<()> {
        let model = inputs.model();
        let partition = &mut *inputs.partition;
        let group = partition.peer_group(current)?;

        let is_shared_by_peers = !matches!(self, Measure::RowNumber | Measure::Ntile(_));
        if is_shared_by_peers && current > 0 && partition.peer_group(current - 1)? == group {
            return Ok(());
        }

        let ratio = |part: usize, whole: usize| Numeric::of_f64(part as f64 / whole.max(1) as f64, model);
        result.clear();
        match *self {
            Measure::RowNumber | Measure::Rank => write_count(current + 1, model, result),
            Measure::DenseRank => write_count(group as usize, model, result),
            Measure::Ntile(buckets) => write_count(bucket(current, partition.size()?, buckets as usize), model, result),
            Measure::PercentRank => write_number(ratio(current, partition.size()? - 1), result),
            Measure::CumeDist => {
                let size = partition.size()?;
                let mut end = current + 1;
                while end < size && partition.peer_group(end)? == group {
                    end += 1;
                }
                write_number(ratio(end, size), result);
            }
        }
        Ok(())
    }
}

/// The bucket of a row, from 1. If the rows do not divide evenly, the first buckets have one more.
fn bucket(row: usize, rows: usize, buckets: usize) -> usize {
    debug_assert!(row < rows && buckets > 0);
    let size = rows / buckets;
    let larger = rows % buckets;

    1 + if row < larger * (size + 1) { row / (size + 1) } else { (row - larger) / size }
}
