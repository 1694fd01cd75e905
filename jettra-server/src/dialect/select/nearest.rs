//! Lets a vector index serve `ORDER BY` a distance with a `LIMIT`.

use std::sync::Arc;

use super::conjuncts::has_subquery;
use super::terms::Order;
use super::tree::Block;
use crate::dialect::scalar::Scalar;
use crate::document::filter::{Filter, SearchForm};
use crate::document::path::Path;
use crate::document::vector::{self, ElementType, Ranking, Similarity, VectorQuery};
use crate::error::{Error, Result};
use crate::query::exec::Executor;
use crate::query::logical::Scan;

/// More rows are left to the ordinary sort, which can spill.
const MAX_ROWS: usize = 10_000;

/// A comparison of a field of the first collection with a constant vector.
struct Distance<'a> {
    similarity: Similarity,
    path: &'a Path,
    vector: Vec<f64>,
}

impl Block {
    /// Reduces the scan to the documents that the limit can return, if an index can find them. The later stages stay as
    /// they are. `is_filtered` says whether the filter of the scan equals `WHERE`.
    ///
    /// # Errors
    /// `bad_request` if the field has vector indexes, and the vector has the length of none of them.
    pub(super) fn narrow_to_nearest(&self, scan: &mut Scan, is_filtered: bool, executor: &Executor) -> Result<()> {
        let Some((first, later)) = self.order.split_first() else { return Ok(()) };
        let Some(distance) = self.distance(first) else { return Ok(()) };
        let Some(index) = distance.index(&scan.collection, executor)? else { return Ok(()) };

        let is_nearest_first =
            first.is_descending == (distance.similarity == Similarity::DotProduct) && !first.has_nulls_first;
        let has_stored_tiebreaker = later.first().is_none_or(|term| {
            term.by.field_name() == Some("_id")
                && !term.is_descending
                && executor.default_collation(&scan.collection).is_simple()
        });
        let has_row_per_document =
            self.sources.len() == 1 && self.having.is_none() && self.expansion.is_none() && !self.is_distinct;
        let needs_other_rows =
            !self.windows.is_empty() || self.qualify.is_some() || self.condition.as_ref().is_some_and(has_subquery);
        let rows = self.limit.map(|limit| limit.saturating_add(self.offset)).filter(|rows| *rows <= MAX_ROWS);
        if !is_nearest_first || !has_stored_tiebreaker || !has_row_per_document || needs_other_rows || rows.is_none() {
            return Ok(());
        }

        let query = VectorQuery {
            index,
            path: distance.path.clone(),
            vector: distance.vector,
            element_type: ElementType::Float,
            ranking: Ranking::Distance,
            condition: self.condition.as_ref().filter(|_| !is_filtered).map(|condition| condition.lower(self.model)),
        };
        let search = SearchForm::Vector(Box::new(query)).into_test("$vectorSearch", self.model.value(b"{}"));
        scan.filter = Arc::new(Filter::clone(&scan.filter).and(Filter::new(search, self.model)));
        scan.limit = rows;
        if !later.is_empty() {
            scan.sort = scan.sort.clone().ignoring_insertion();
        }
        Ok(())
    }

    /// For each vector index on the path that the query is ordered by, the reason that applies if it is not used.
    pub fn vector_obstacles(&self, collection: &str, executor: &Executor) -> Vec<(String, &'static str)> {
        let Some(distance) = self.order.first().and_then(|first| self.distance(first)) else { return Vec::new() };

        let mut obstacles = Vec::new();
        for (index, field) in executor.collections.vector_fields(collection) {
            if field.path != *distance.path {
                continue;
            }
            let reason = if field.similarity != distance.similarity {
                "other_similarity"
            } else if field.check(&distance.vector).is_err() {
                "unsuitable_vector"
            } else {
                "not_nearest_rows"
            };
            obstacles.push((index, reason));
        }
        obstacles
    }

    fn distance<'a>(&self, term: &'a Order) -> Option<Distance<'a>> {
        let similarity = term.by.similarity().filter(|_| self.groups.is_none())?;
        let Scalar::Call(_, operands) = &term.by else { return None };
        let ([Scalar::Field { place: 0, path }, other] | [other, Scalar::Field { place: 0, path }]) = &operands[..]
        else {
            return None;
        };

        let mut components = Vec::new();
        vector::read(other.constant(self.model)?, &mut components).ok()?;
        Some(Distance { similarity, path, vector: components })
    }
}

impl Distance<'_> {
    /// The name of an index that ranks by this distance.
    fn index(&self, collection: &str, executor: &Executor) -> Result<Option<String>> {
        let mut fields = executor.collections.vector_fields(collection);
        fields.retain(|(_, field)| field.path == *self.path);
        if fields.iter().all(|(_, field)| field.dimensions != self.vector.len())
            && let Some(Err(defect)) = fields.first().map(|(_, field)| field.check(&self.vector))
        {
            return Err(Error::bad_request(format!("the query vector {defect}")));
        }

        fields.retain(|(_, field)| field.similarity == self.similarity && field.check(&self.vector).is_ok());
        Ok(fields.into_iter().next().map(|(name, _)| name))
    }
}
