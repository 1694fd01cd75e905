//! A search for the nearest vectors. The scan that runs it has its filter and its limit.

use super::{ElementType, Similarity};
use crate::document::expression::Expression;
use crate::document::path::Path;

#[derive(Debug)]
pub struct VectorQuery {
    /// The name of a vector index.
    pub index: String,
    pub path: Path,
    pub vector: Vec<f64>,
    /// The type in which the query gave `vector`.
    pub element_type: ElementType,
    pub ranking: Ranking,
    /// SQL's `WHERE`, if the filter of the scan matches more documents than that.
    pub condition: Option<Expression>,
}

/// The order of the results. Different distances can round to one score, and are then ties only by score.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ranking {
    /// For `$vectorSearch`, which omits the documents without a usable vector.
    Score,
    /// For SQL, where those documents come last.
    Distance,
}

impl Ranking {
    /// The value by which results ascend. It never decreases with the distance, and is never a negative zero.
    pub fn rank(self, similarity: Similarity, distance: f64) -> f64 {
        match self {
            Ranking::Score => 0.0 - similarity.score(distance),
            Ranking::Distance => 0.0 + distance,
        }
    }
}
