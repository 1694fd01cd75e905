//! Lowers the keys and the searches of a join, whose two sides read different rows.

use super::conjuncts::{Equality, Places};
use super::layout::Layout;
use super::planner::Planner;
use super::searches::{self, Range, Search};
use crate::dialect::scalar::{Conversion, Function, Scalar};
use crate::document::path::Path;
use crate::error::Result;
use crate::query::logical::{JoinKey, JoinRange, JoinSearch};

pub(super) struct Sides<'l, 's> {
    pub local: &'l mut Layout<'s>,
    pub foreign: Layout<'s>,
}

impl Sides<'_, '_> {
    pub fn key(&mut self, equality: Equality<'_>, planner: &mut Planner<'_>) -> Result<JoinKey> {
        let time = equality.foreign.time_field();
        let key = JoinKey {
            local: self.local.lower(equality.local.clone(), planner)?,
            foreign: self.foreign.lower(equality.foreign.clone(), planner)?,
            field: time.map_or_else(|| equality.field(), path_of).cloned(),
            is_chronological: time.is_some(),
            is_local_id: matches!(equality.foreign, Scalar::Call(Function::Convert(Conversion::Id), _)),
            converts_text: planner.model.is_bson() && !equality.is_plain(),
        };
        debug_assert!(self.foreign.pending.is_empty());
        Ok(key)
    }

    pub fn searches(
        &mut self,
        conditions: &[Scalar],
        foreign: Places,
        planner: &mut Planner<'_>,
    ) -> Result<Vec<JoinSearch>> {
        let mut lowered = Vec::new();
        for search in searches::of(&Vec::from_iter(conditions), foreign).unwrap_or_default() {
            lowered.push(match search {
                Search::Equal(equality, array) => JoinSearch::Equal(self.key(equality, planner)?, array),
                Search::Ranges(ranges) => {
                    JoinSearch::Ranges(ranges.iter().map(|range| self.range(range, planner)).collect::<Result<_>>()?)
                }
            });
        }
        Ok(lowered)
    }

    fn range(&mut self, range: &Range<'_>, planner: &mut Planner<'_>) -> Result<JoinRange> {
        let mut limit =
            |limit: Option<&Scalar>| limit.map(|limit| self.local.lower(limit.clone(), planner)).transpose();
        let time = range.foreign.time_field();
        Ok(JoinRange {
            lower: limit(range.lower)?,
            upper: limit(range.upper)?,
            foreign: self.foreign.lower(range.foreign.clone(), planner)?,
            field: path_of(time.unwrap_or(range.foreign)).cloned(),
            is_chronological: time.is_some(),
        })
    }
}

fn path_of(scalar: &Scalar) -> Option<&Path> {
    if let Scalar::Field { path, .. } = scalar { Some(path) } else { None }
}
