//! The `vectorSearchScore` that a search reports. The choice of formulas does not affect the order of the results.

use super::{ElementType, Similarity, VectorQuery};

/// Twice the greatest product of two int8 values.
const INT8_PRODUCT_RANGE: f64 = 32_768.0;

/// A set of formulas that convert a distance to a score.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Scoring {
    /// [`Similarity::score`], for every element type.
    #[default]
    Native,
    /// The formulas of MongoDB's search process, which depend on the element type of the query vector.
    MongoDb,
}

impl Scoring {
    /// The score at a [distance](Similarity::distance) from the query vector. It never increases with the distance.
    pub fn score(self, query: &VectorQuery, similarity: Similarity, distance: f64) -> f64 {
        if self == Scoring::Native {
            return similarity.score(distance);
        }

        let dimensions = query.vector.len() as f64;
        let square = distance * distance;
        let score = match (similarity, query.element_type) {
            // The square is the number of bits that differ.
            (Similarity::Euclidean, ElementType::Bit) => 1.0 - square.round() / dimensions,
            (Similarity::Euclidean, _) => 1.0 / (1.0 + square),
            (Similarity::DotProduct, ElementType::Int8) => 0.5 - distance / (dimensions * INT8_PRODUCT_RANGE),
            (Similarity::DotProduct | Similarity::Cosine, _) => similarity.score(distance),
        };
        score.max(0.0)
    }
}
