//! A search for the nearest vectors.

use serde_json::json;

/// How a vector index compares vectors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Similarity {
    /// By their angle. The score is `(1 + cosine) / 2`.
    Cosine,
    /// The score is `(1 + dot product) / 2`.
    DotProduct,
    /// The score is `1 / (1 + distance)`.
    Euclidean,
}

impl Similarity {
    pub(super) fn name(self) -> &'static str {
        match self {
            Similarity::Cosine => "cosine",
            Similarity::DotProduct => "dotProduct",
            Similarity::Euclidean => "euclidean",
        }
    }
}

/// A query for [`Collection::vector_search`](crate::Collection::vector_search).
///
/// ```
/// use jettra_client::{IndexSpec, Similarity, VectorSearch};
///
/// let index = IndexSpec::vector("embedding", 3, Similarity::Cosine).name("meaning");
/// let search = VectorSearch::new("meaning", "embedding", &[0.1, 0.7, 0.2]).filter(r#"{"year":2024}"#).limit(5);
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct VectorSearch {
    index: String,
    path: String,
    vector: Vec<f64>,
    limit: u64,
    pub(crate) filter: String,
}

impl VectorSearch {
    /// Searches the vector index named `index` for the 10 documents whose value at `path` is nearest to `vector`.
    pub fn new<N: Copy + Into<f64>>(index: impl Into<String>, path: impl Into<String>, vector: &[N]) -> Self {
        let vector = vector.iter().copied().map(Into::into).collect();
        Self { index: index.into(), path: path.into(), vector, limit: 10, filter: "{}".to_owned() }
    }

    /// Sets the number of results.
    pub fn limit(self, limit: u64) -> Self {
        Self { limit, ..self }
    }

    /// Ranks only the documents that match `filter`, which is JSON; in a `bson` database, Extended JSON.
    pub fn filter(self, filter: impl ToString) -> Self {
        Self { filter: filter.to_string(), ..self }
    }

    /// The operand of `$vectorSearch`. The filter stays text, so that its numbers keep their digits.
    pub(crate) fn operand(&self) -> String {
        let options = json!({"index": self.index, "path": self.path, "queryVector": self.vector, "limit": self.limit});
        format!(r#"{{"filter":{},{}"#, self.filter, &options.to_string()[1..])
    }
}
