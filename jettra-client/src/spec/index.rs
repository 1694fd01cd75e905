//! The definition of an index.

use std::time::Duration;

use serde_json::{Value, json};

use crate::options::IndexOptions;

/// The keys and options of an index, for [`Collection::ensure_index`](crate::Collection::ensure_index).
///
/// ```
/// use std::time::Duration;
/// use jettra_client::IndexSpec;
///
/// let email = IndexSpec::ascending("email").unique();
/// let newest_by_city = IndexSpec::ascending("address.city").then_descending("joined");
/// let sessions = IndexSpec::ascending("lastUsed").expire_after(Duration::from_secs(3600));
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct IndexSpec {
    /// Pairs of a path and 1 or -1.
    pub(crate) keys: Vec<Value>,
    pub(crate) options: IndexOptions,
}

impl IndexSpec {
    /// Starts an index whose first key is `path` in ascending order.
    pub fn ascending(path: &str) -> Self {
        Self { keys: Vec::new(), options: IndexOptions::new() }.then_ascending(path)
    }

    /// Starts an index whose first key is `path` in descending order.
    pub fn descending(path: &str) -> Self {
        Self { keys: Vec::new(), options: IndexOptions::new() }.then_descending(path)
    }

    /// Adds a key in ascending order.
    pub fn then_ascending(mut self, path: &str) -> Self {
        self.keys.push(json!([path, 1]));
        self
    }

    /// Adds a key in descending order.
    pub fn then_descending(mut self, path: &str) -> Self {
        self.keys.push(json!([path, -1]));
        self
    }

    /// Rejects two documents with equal keys.
    pub fn unique(self) -> Self {
        Self { options: self.options.unique(), ..self }
    }

    /// Skips documents that have none of the indexed paths.
    pub fn sparse(self) -> Self {
        Self { options: self.options.sparse(), ..self }
    }

    /// Names the index. The default name is derived from the keys.
    pub fn name(self, name: impl Into<String>) -> Self {
        Self { options: self.options.name(name), ..self }
    }

    /// Indexes only the documents that match `filter`.
    pub fn filter(self, filter: impl ToString) -> Self {
        Self { options: self.options.filter(filter.to_string()), ..self }
    }

    /// Makes a TTL index: a document is deleted this long after the date in the only key. Rounded down to seconds.
    pub fn expire_after(self, lifetime: Duration) -> Self {
        Self { options: self.options.expire_after(lifetime), ..self }
    }
}
