//! Chooses the implementation of a window function.

use super::calculus::{Derivative, Integral};
use super::collection::{Collection, Selection};
use super::frame::{Aggregate, Framed};
use super::function::Function;
use super::moments::{Covariance, RunningDeviation, SlidingDeviation};
use super::percentiles::{MovingPercentiles, PartitionPercentiles};
use super::ranks::Measure;
use super::selection::{Extreme, Positions};
use super::series::{LinearFill, Locf, MovingAverage, Shift};
use super::sums::{Count, RemovableSum, RunningSum, SlidingSum, SumResult};
use crate::document::ValueModel;
use crate::document::number::statistics::Sum;
use crate::error::{Error, Result};
use crate::query::logical::accumulator::{Choice, State};
use crate::query::logical::ranking::{Keep, Rank};
use crate::query::logical::{Accumulator, Frame, Window, WindowFunction, WindowOutput};
use crate::query::memory::Reservation;

pub(super) fn start(
    output: &WindowOutput,
    spec: &Window,
    model: ValueModel,
    memory: &Reservation,
) -> Result<Box<dyn Function>> {
    let framed = |aggregate: Box<dyn Aggregate>| Box::new(Framed::new(aggregate, output.frame, spec.is_descending()));

    Ok(match &output.function {
        WindowFunction::RowNumber => Box::new(Measure::RowNumber),
        WindowFunction::Rank => Box::new(Measure::Rank),
        WindowFunction::DenseRank => Box::new(Measure::DenseRank),
        WindowFunction::PercentRank => Box::new(Measure::PercentRank),
        WindowFunction::CumeDist => Box::new(Measure::CumeDist),
        WindowFunction::Ntile(buckets) => Box::new(Measure::Ntile(*buckets)),
        WindowFunction::Shift { by, default, .. } => {
            Box::new(Shift { by: *by as isize, default: default.clone(), is_sql: spec.into.is_none() })
        }
        WindowFunction::Locf(_) => Box::new(Locf),
        WindowFunction::LinearFill(_) => Box::new(LinearFill::default()),
        WindowFunction::ExpMovingAvg(_, weight) => Box::new(MovingAverage::new(*weight, model)?),
        WindowFunction::Nth(_, n) => framed(Box::new(Positions::Nth(*n as usize - 1))),
        WindowFunction::Last(_) => framed(Box::new(Positions::Last)),
        WindowFunction::Covariance { is_sample, .. } => framed(Box::new(Covariance::new(*is_sample))),
        WindowFunction::Derivative(_, unit_ms) => framed(Box::new(Derivative { unit_ms: *unit_ms })),
        WindowFunction::Integral(_, unit_ms) => framed(Box::new(Integral::new(*unit_ms, model))),
        WindowFunction::Aggregate(accumulator) => framed(aggregate(accumulator, output.frame, memory)?),
    })
}

/// The incremental form of an accumulator.
fn aggregate(accumulator: &Accumulator, frame: Frame, memory: &Reservation) -> Result<Box<dyn Aggregate>> {
    let slides = frame.slides();
    let collation = || accumulator.collation().clone();
    let extreme = |collation, is_greatest| Box::new(Extreme::new(collation, is_greatest, slides, memory.sibling()));
    let collection = |selection| Box::new(Collection::new(selection, collation(), slides, memory.sibling()));
    let sum = |empty: Sum, result| -> Box<dyn Aggregate> {
        match slides {
            true => Box::new(SlidingSum(RemovableSum::new(empty.model()), result)),
            false => Box::new(RunningSum(empty, result)),
        }
    };

    Ok(match accumulator.start() {
        State::Count(_) => Box::new(Count::default()),
        State::Sum(empty) if accumulator.is_empty_sum_null => sum(empty, SumResult::TotalOrNull),
        State::Sum(empty) => sum(empty, SumResult::Total),
        State::Average(empty) => sum(empty, SumResult::Average),
        State::Deviation(empty, is_sample) if slides => Box::new(SlidingDeviation::new(is_sample, empty.is_variance)),
        State::Deviation(deviation, is_sample) => Box::new(RunningDeviation { deviation, is_sample }),
        State::One(Choice::First, _) => Box::new(Positions::Nth(0)),
        State::One(Choice::Last, _) => Box::new(Positions::Last),
        State::One(Choice::Least, _) => extreme(Some(collation()), false),
        State::One(Choice::Greatest, _) => extreme(Some(collation()), true),
        State::All(_) => collection(Selection::All),
        State::Set(..) => collection(Selection::Distinct),
        State::Ranked(ranking) => match (ranking.rank, ranking.keep, accumulator.count()) {
            (_, keep, None) => extreme(None, matches!(keep, Keep::Last)),
            (Rank::Arrival, Keep::First, Some(count)) => Box::new(Positions::FirstN(count)),
            (Rank::Arrival, Keep::Last, Some(count)) => Box::new(Positions::LastN(count)),
            (Rank::Ascending, _, Some(count)) => collection(Selection::Least(count)),
            (Rank::Descending, _, Some(count)) => collection(Selection::Greatest(count)),
            (Rank::Document, Keep::First, Some(count)) => collection(Selection::Top(count)),
            (Rank::Document, Keep::Last, Some(count)) => collection(Selection::Bottom(count)),
        },
        State::Percentiles(_) if frame.is_partition() => {
            Box::new(PartitionPercentiles { accumulator: accumulator.clone(), memory: memory.sibling() })
        }
        State::Percentiles(_) => Box::new(MovingPercentiles::new(accumulator.fractions.clone(), memory.sibling())),
        State::Merged(..) | State::Single(_) | State::Distinct(..) => {
            return Err(Error::bad_request("$mergeObjects and DISTINCT aggregates are not window functions"));
        }
    })
}
