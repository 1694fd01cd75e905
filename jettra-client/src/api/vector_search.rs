//! Vector search, and the status of its indexes.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::collection::Collection;
use super::find::json as checked;
use crate::codec::Codec;
use crate::document::Document;
use crate::error::Result;
use crate::spec::VectorSearch;

/// A result of a vector search.
#[derive(Debug, Clone, Deserialize)]
#[non_exhaustive]
pub struct Scored<T> {
    /// The document.
    pub document: T,
    /// Greater is nearer: see [`Similarity`](crate::Similarity).
    pub score: f64,
}

/// The status of a vector index.
#[derive(Debug, Clone, Deserialize)]
#[non_exhaustive]
pub struct VectorIndexStatus {
    /// The name of the index.
    pub name: String,
    /// One element for each vector field.
    pub vectors: Vec<VectorCounts>,
}

/// The documents of a collection by their value at one path of a vector index.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct VectorCounts {
    /// The path of the vectors.
    pub path: String,
    /// Documents that a search can return.
    pub indexed_documents: u64,
    /// Documents whose vector is missing, invalid or of another length.
    pub skipped_documents: u64,
    /// Documents that the node had no time to examine.
    pub uncounted_documents: u64,
}

impl<T: DeserializeOwned> Collection<T> {
    /// Returns the exact nearest documents, nearest first.
    ///
    /// # Errors
    /// Code `bad_request` if there is no such vector index, or if the vector has another length or contains NaN.
    pub async fn vector_search(&self, search: &VectorSearch) -> Result<Vec<Scored<T>>> {
        checked("the filter", &search.filter)?;
        let scored = json!({"$replaceWith": {"document": "$$ROOT", "score": {"$meta": "vectorSearchScore"}}});
        let pipeline = format!(r#"[{{"$vectorSearch":{}}},{scored}]"#, search.operand());

        // Each document is decoded by itself, as in any other read.
        let mut raw = self.clone();
        raw.codec = Codec::Json;
        let decode = |found: Scored<Document>| {
            let document =
                self.codec.decode_result("POST /api/aggregate", false, found.document.as_str().as_bytes())?;
            Ok(Scored { document, score: found.score })
        };
        raw.aggregate(pipeline).await?.into_iter().map(decode).collect()
    }
}

impl<T> Collection<T> {
    /// Lists the vector indexes, with the documents that they skip. It reads committed data, also inside a transaction.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn vector_indexes(&self) -> Result<Vec<VectorIndexStatus>> {
        let statement = format!("db[{}].getSearchIndexes()", json!(self.name()));
        self.client.outside().database(self.database_name()).command(&statement, &[]).await?.parse()
    }
}
