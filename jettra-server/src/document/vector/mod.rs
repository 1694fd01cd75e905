//! Vectors and their distances. `apply` computes none of this.
//!
//! - `read`: arrays and BSON binary vectors as numbers
//! - `similarity`: distances and scores; `score`: the formulas of MongoDB
//! - `query`: a search for the nearest vectors

mod query;
mod read;
mod score;
mod similarity;
#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use self::query::{Ranking, VectorQuery};
pub use self::read::{Defect, ElementType, read};
pub use self::score::Scoring;
pub use self::similarity::Similarity;
use super::path::Path;
use super::value::Value;

/// The length of the longest vector.
pub const MAX_DIMENSIONS: usize = 8_192;
/// The filter fields of an index whose values are cached.
pub const MAX_FILTERS: usize = 32;

/// A path of a vector index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VectorField {
    pub path: Path,
    pub dimensions: usize,
    pub similarity: Similarity,
    /// The paths of the first [`MAX_FILTERS`] filter fields of the index.
    pub filters: Arc<[Path]>,
}

impl VectorField {
    /// Replaces `out` with the vector of a document.
    ///
    /// # Errors
    /// The reason that searches skip the document.
    pub fn read(&self, document: Value<'_>, out: &mut Vec<f64>) -> Result<(), Defect> {
        read(self.path.value(document).ok_or(Defect::Missing)?, out)?;
        self.check(out)
    }

    /// Checks that a vector has a distance to the others of this field.
    pub fn check(&self, vector: &[f64]) -> Result<(), Defect> {
        if vector.len() != self.dimensions {
            return Err(Defect::Length { found: vector.len(), expected: self.dimensions });
        }
        if self.similarity == Similarity::Cosine && vector.iter().all(|component| *component == 0.0) {
            return Err(Defect::Zero);
        }
        Ok(())
    }
}
