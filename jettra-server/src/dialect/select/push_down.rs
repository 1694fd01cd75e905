//! Copies conditions on a derived table into its `WHERE`, where an index can serve them.

use super::conjuncts;
use super::tree::{Block, Column, Output, Query};
use crate::dialect::scalar::{Scalar, Test};
use crate::document::path::Path;

impl Query {
    /// Lets it omit rows for which `condition` does not hold. The condition reads only its result, and cannot fail.
    pub(super) fn restrict(&mut self, condition: &Scalar) {
        match self {
            Query::Block(block) => block.restrict(condition),
            // Rows that are duplicates under a collation may differ for `LIKE`, so only `UNION ALL` qualifies.
            Query::Compound(first, others) if others.iter().all(|other| other.is_concatenation()) => {
                first.restrict(condition);
                others.iter_mut().for_each(|other| other.query.restrict(condition));
            }
            Query::Compound(..) | Query::Recursive(..) => {}
        }
    }
}

impl Block {
    fn restrict(&mut self, condition: &Scalar) {
        let merges_rows = self.is_distinct || self.groups.is_some() || !self.windows.is_empty();
        let has_pattern = condition.has(&|part| matches!(part, Scalar::Test(Test::Like(_), _)));
        if self.limit.is_some() || self.offset > 0 || !condition.reads_row() || (merges_rows && has_pattern) {
            return;
        }

        let mut inner = condition.clone();
        let mut is_translated = true;
        inner.rewrite(&mut |part| {
            if let Scalar::Field { path, .. } = part {
                match self.origin(path) {
                    Some(field) => *part = field,
                    None => is_translated = false,
                }
            }
        });
        if is_translated {
            self.condition = Some(conjuncts::all(self.condition.take().into_iter().chain([inner]).collect()));
        }
    }

    /// The field that a path of the result copies, if a condition on it keeps or drops whole groups and partitions.
    fn origin(&self, path: &Path) -> Option<Scalar> {
        let value = match &self.output {
            Output::Document => Scalar::Field { place: 0, path: path.clone() },
            Output::Columns(columns) => column_value(columns, path)?,
        };
        if !self.windows.iter().all(|window| window.keys.partition.contains(&value)) {
            return None;
        }

        let value = match (&self.groups, value) {
            (None, value) => value,
            (Some(groups), Scalar::Whole(column)) if groups.sets.is_empty() => groups.key_at(column)?.clone(),
            (Some(_), _) => return None,
        };
        matches!(value, Scalar::Field { place, .. } if place < self.sources.len()).then_some(value)
    }
}

fn column_value(columns: &[Column], path: &Path) -> Option<Scalar> {
    let mut documents = Vec::new();
    for column in columns {
        match column {
            Column::Named(name, value) if path.names().next() == Some(name) => {
                return (name == path.text()).then(|| value.clone());
            }
            Column::Named(..) => {}
            Column::Members(document) | Column::Joined(document, _) => documents.push(document),
        }
    }
    if let [Scalar::Whole(place)] = documents[..] {
        Some(Scalar::Field { place: *place, path: path.clone() })
    } else {
        None
    }
}
