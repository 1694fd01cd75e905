//! The definition of an index.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::vector::Similarity;
use crate::error::{Error, Result};
use crate::options::IndexOptions;
use crate::wire::IndexDetails;

/// The keys and options of an index, for [`Collection::ensure_index`](crate::Collection::ensure_index).
///
/// ```
/// use std::time::Duration;
/// use jettra_client::IndexSpec;
///
/// let email = IndexSpec::ascending("email").unique();
/// let newest_by_city = IndexSpec::ascending("address.city").then_descending("joined");
/// let sessions = IndexSpec::ascending("lastUsed").expire_after(Duration::from_secs(3600));
/// let search = IndexSpec::text("title").then_text("body").weight("title", 5).language("german");
/// let nearby = IndexSpec::ascending("category").then_sphere("location");
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct IndexSpec {
    /// Pairs of a path and its direction or type.
    pub(crate) keys: Vec<Value>,
    pub(crate) options: IndexOptions,
    /// The options that `options` has no field for.
    pub(crate) extended: Map<String, Value>,
}

impl IndexSpec {
    fn empty() -> Self {
        Self { keys: Vec::new(), options: IndexOptions::new(), extended: Map::new() }
    }

    fn then_typed(mut self, path: &str, kind: &str) -> Self {
        self.keys.push(json!([path, kind]));
        self
    }

    /// Starts an index whose first key is `path` in ascending order. `$**` or `a.$**` makes it a wildcard index.
    pub fn ascending(path: &str) -> Self {
        Self::empty().then_ascending(path)
    }

    /// Starts an index whose first key is `path` in descending order.
    pub fn descending(path: &str) -> Self {
        Self::empty().then_descending(path)
    }

    /// Describes an index whose keys are given as text, such as `email`, `city,born:desc` or `title:text`. The other
    /// kinds of key are `2dsphere`, `2d` and `hashed`.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if `paths` is empty, or is written as an object or a list.
    pub fn from_paths(paths: &str, options: &IndexOptions) -> Result<Self> {
        if paths.trim_start().starts_with(['{', '[']) {
            return Err(Error::invalid(format!(
                "write the keys of an index without brackets, such as city,born:desc or title:text, not {paths}"
            )));
        }

        let mut index = Self { options: options.clone(), ..Self::empty() };
        for part in paths.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            index = match part.rsplit_once(':') {
                Some((path, "desc" | "-1")) => index.then_descending(path),
                Some((path, "asc" | "1")) => index.then_ascending(path),
                Some((path, kind @ ("text" | "2dsphere" | "2d" | "hashed"))) => index.then_typed(path, kind),
                // Any other colon is part of the field name, as in `xml:lang`.
                _ => index.then_ascending(part),
            };
        }

        if index.keys.is_empty() {
            return Err(Error::invalid("an index needs at least one path, such as email or city,born:desc"));
        }
        Ok(index)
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

    /// Starts a text index on `path`, or with `$**` on all strings.
    pub fn text(path: &str) -> Self {
        Self::empty().then_typed(path, "text")
    }

    /// Adds a `text` key.
    pub fn then_text(self, path: &str) -> Self {
        self.then_typed(path, "text")
    }

    /// Starts a `2dsphere` index on GeoJSON points and shapes.
    pub fn sphere(path: &str) -> Self {
        Self::empty().then_typed(path, "2dsphere")
    }

    /// Adds a `2dsphere` key.
    pub fn then_sphere(self, path: &str) -> Self {
        self.then_typed(path, "2dsphere")
    }

    /// Starts a `2d` index on points of a plane.
    pub fn plane(path: &str) -> Self {
        Self::empty().then_typed(path, "2d")
    }

    /// Starts a hashed index.
    pub fn hashed(path: &str) -> Self {
        Self::empty().then_typed(path, "hashed")
    }

    /// Adds a `hashed` key.
    pub fn then_hashed(self, path: &str) -> Self {
        self.then_typed(path, "hashed")
    }

    /// Describes a vector index. Its default name is the path followed by `_vector`.
    pub fn vector(path: &str, dimensions: u32, similarity: Similarity) -> Self {
        let index = Self::empty().then_typed(path, "vector");
        index.option("numDimensions", dimensions).option("similarity", similarity.name())
    }

    /// Sets the weight of a text field, from 1 (the default) to 99,999.
    pub fn weight(mut self, path: &str, weight: u32) -> Self {
        let mut weights = self.extended.remove("weights").filter(Value::is_object).unwrap_or_default();
        weights[path] = weight.into();
        self.option("weights", weights)
    }

    /// Sets the default language of a text index. `none` turns off stemming and stop words.
    pub fn language(self, language: &str) -> Self {
        self.option("default_language", language)
    }

    /// Makes queries ignore the index. Writes still maintain and enforce it.
    pub fn hidden(self) -> Self {
        self.option("hidden", true)
    }

    /// Sets an option by its name in the HTTP API, such as `wildcardProjection` or `language_override`.
    pub fn option(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.extended.insert(name.to_owned(), value.into());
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

/// The definition of a listed index, for creating it elsewhere.
impl From<&IndexDetails> for IndexSpec {
    fn from(IndexDetails { index, types, options: extended }: &IndexDetails) -> Self {
        let key = |(path, direction): &(String, i8)| {
            types.get(path).map_or_else(|| json!([path, direction]), |kind| json!([path, kind]))
        };
        let mut keys: Vec<Value> = index.keys.iter().map(key).collect();
        if keys.is_empty() {
            // JettraDBVM lists only the paths.
            keys.extend(index.field.split(',').map(|path| json!([path.trim(), 1])));
        }
        let options = IndexOptions {
            unique: index.unique,
            sparse: index.sparse,
            name: Some(index.name.clone()).filter(|name| !name.is_empty()),
            filter: index.filter.as_ref().map(|filter| filter.get().to_owned()),
            expire_after: index.expire_after_seconds.map(Duration::from_secs),
        };
        Self { keys, options, extended: extended.clone().into_iter().collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_read_with_their_directions() {
        let index = IndexSpec::from_paths("city, address.zip:desc,xml:lang", &IndexOptions::new()).unwrap();
        assert_eq!(json!(index.keys), json!([["city", 1], ["address.zip", -1], ["xml:lang", 1]]));
        assert!(IndexSpec::from_paths(" , ", &IndexOptions::new()).is_err());
    }

    #[test]
    fn a_kind_is_not_part_of_the_path() {
        let index = IndexSpec::from_paths("a:text,b:2dsphere,c:2d,d:hashed,e:text:asc", &IndexOptions::new()).unwrap();
        let expected = json!([["a", "text"], ["b", "2dsphere"], ["c", "2d"], ["d", "hashed"], ["e:text", 1]]);
        assert_eq!(json!(index.keys), expected);
    }

    #[test]
    fn a_key_pattern_is_rejected_with_the_right_form() {
        for paths in ["{q:1,r:-1}", r#" {"q": 1}"#, r#"["q"]"#] {
            let error = IndexSpec::from_paths(paths, &IndexOptions::new()).unwrap_err();
            assert!(error.to_string().contains("such as city,born:desc"), "{error}");
        }
    }
}
