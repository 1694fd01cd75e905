//! Rules out rows by the cached values of the index's filter fields, with the bounds that a multikey index would use.

use crate::document::Collation;
use crate::document::filter::Test;
use crate::document::path::Path;
use crate::error::Result;
use crate::query::exec::scan::reader::Reader;
use crate::query::optimize::bounds::KeyPath;
use crate::state::{FilterRanges, RowSet, VectorTable};

/// More deeply nested `$or` operators are left to the documents.
const MAX_DEPTH: usize = 4;
/// The sets of rows that exist at one time, in addition to the caller's.
pub const MAX_ROW_SETS: usize = 2 * MAX_DEPTH + 1;
/// A longer list of values gives no bounds.
const MAX_VALUES: usize = 10_000;

pub struct FilterFields<'a> {
    pub reader: &'a Reader,
    pub table: &'a VectorTable,
    pub paths: &'a [Path],
}

impl FilterFields<'_> {
    /// Removes rows whose cached versions cannot match the reader's filter.
    pub fn restrict(&self, rows: &mut RowSet) -> Result<()> {
        if self.paths.is_empty() { Ok(()) } else { self.restrict_by(&self.reader.scan.filter.test, rows, 0) }
    }

    fn restrict_by(&self, test: &Test, rows: &mut RowSet, depth: usize) -> Result<()> {
        for conjunct in test.conjuncts() {
            match conjunct {
                Test::Any(branches) if depth < MAX_DEPTH => {
                    let mut union = rows.cleared();
                    for branch in branches {
                        let mut allowed = self.table.all_rows();
                        self.restrict_by(branch, &mut allowed, depth + 1)?;
                        union.unite(&allowed);
                    }
                    rows.intersect(&union);
                }
                _ => self.restrict_by_bounds(conjunct, rows)?,
            }
        }
        Ok(())
    }

    /// Different elements of an array may satisfy each of the bounds, so their rows are intersected and not their ranges.
    fn restrict_by_bounds(&self, test: &Test, rows: &mut RowSet) -> Result<()> {
        let model = self.reader.source.model();
        let mut result = self.reader.budget.check();

        for (field, path) in self.paths.iter().enumerate() {
            let path = KeyPath {
                path,
                model,
                collation: Collation::SIMPLE,
                is_multikey: true,
                is_scalar: false,
                max_values: MAX_VALUES,
            };
            path.collect(test, &mut |bounds, _| {
                if result.is_ok() {
                    let ranges = bounds.ranges.iter().map(|range| (range.from.as_slice(), range.to.as_deref()));
                    rows.intersect(&self.table.rows_within(&FilterRanges::new(field, ranges, bounds.are_points)));
                    result = self.reader.budget.check();
                }
            });
        }
        result
    }
}
