//! Writes that find one document, change it and return it in one atomic step.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::collection::Collection;
use super::find::json;
use crate::error::Result;
use crate::json::JsonText;

/// The options of [`Collection::find_one_and_update`], [`Collection::find_one_and_replace`] and
/// [`Collection::find_one_and_delete`]. An option that does not apply to the method is rejected.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct FindAndModifyOptions {
    sort: Option<String>,
    projection: Option<String>,
    array_filters: Option<String>,
    is_upsert: bool,
    returns_new: bool,
}

impl FindAndModifyOptions {
    /// Selects the first matching document in `_id` order, and returns it as it was before the write.
    pub fn new() -> Self {
        Self::default()
    }

    /// Selects the first matching document in this order, such as `json!({"priority": -1})`.
    pub fn sort(self, order: impl ToString) -> Self {
        Self { sort: Some(order.to_string()), ..self }
    }

    /// Returns only some fields, such as `json!({"notes": 0})`.
    pub fn projection(self, fields: impl ToString) -> Self {
        Self { projection: Some(fields.to_string()), ..self }
    }

    /// Sets the JSON array of filters for the `$[name]` paths of an update.
    pub fn array_filters(self, filters: impl ToString) -> Self {
        Self { array_filters: Some(filters.to_string()), ..self }
    }

    /// Inserts a document if none matches.
    pub fn upsert(self) -> Self {
        Self { is_upsert: true, ..self }
    }

    /// Returns the document as it is after the update or replacement.
    pub fn return_new(self) -> Self {
        Self { returns_new: true, ..self }
    }

    fn to_json(&self, collation: Option<&str>) -> Result<String> {
        let options = [
            ("sort", self.sort.as_deref()),
            ("projection", self.projection.as_deref()),
            ("arrayFilters", self.array_filters.as_deref()),
            ("collation", collation),
            ("upsert", self.is_upsert.then_some("true")),
            ("returnDocument", self.returns_new.then_some(r#""after""#)),
        ];
        let given = options.into_iter().filter_map(|(name, value)| Some(member(name, value?)));
        Ok(format!("{{{}}}", given.collect::<Result<Vec<_>>>()?.join(",")))
    }
}

/// A member of an object in mongosh text. The value must be one JSON value, so that it cannot extend the statement.
pub(super) fn member(name: &str, value: &str) -> Result<String> {
    Ok(format!("{name}:{}", json(name, value)?))
}

impl<T: DeserializeOwned> Collection<T> {
    /// Atomically applies `update` to the first document that matches `filter`, and returns that document. Returns
    /// `None` if none matches, also after an upsert unless [`return_new`](FindAndModifyOptions::return_new) is set.
    ///
    /// ```no_run
    /// # async fn claim(jobs: jettra_client::Collection<serde_json::Value>) -> jettra_client::Result<()> {
    /// use jettra_client::FindAndModifyOptions;
    /// use serde_json::json;
    ///
    /// let oldest = FindAndModifyOptions::new().sort(json!({"created": 1})).return_new();
    /// let claim = json!({"$set": {"state": "running"}});
    /// if let Some(job) = jobs.find_one_and_update(json!({"state": "ready"}), claim, &oldest).await? {
    ///     println!("claimed {}", job["_id"]);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Code `bad_request` for an invalid filter, update or option; `conflict` or `validation_failed` if the result
    /// violates a unique index or a rule. [`Error::Decode`](crate::Error::Decode) if the write was applied but the
    /// document does not match `T`.
    pub async fn find_one_and_update(
        &self,
        filter: impl ToString,
        update: impl ToString,
        options: &FindAndModifyOptions,
    ) -> Result<Option<T>> {
        let change = format!("{},", json("the update", &update.to_string())?);
        self.find_and_modify("findOneAndUpdate", &filter.to_string(), (&change, &[]), options).await
    }

    /// Atomically replaces the first document that matches `filter`, and returns that document.
    ///
    /// # Errors
    /// See [`find_one_and_update`](Collection::find_one_and_update). The replacement must not have another `_id`.
    pub async fn find_one_and_replace(
        &self,
        filter: impl ToString,
        replacement: &T,
        options: &FindAndModifyOptions,
    ) -> Result<Option<T>>
    where
        T: Serialize,
    {
        let replacement = self.encode(replacement)?;
        self.find_and_modify("findOneAndReplace", &filter.to_string(), ("?,", &[&replacement]), options).await
    }

    /// Atomically deletes the first document that matches `filter`, and returns it.
    ///
    /// # Errors
    /// See [`find_one_and_update`](Collection::find_one_and_update).
    pub async fn find_one_and_delete(
        &self,
        filter: impl ToString,
        options: &FindAndModifyOptions,
    ) -> Result<Option<T>> {
        self.find_and_modify("findOneAndDelete", &filter.to_string(), ("", &[]), options).await
    }

    /// `change` is the argument between the filter and the options, with its comma.
    async fn find_and_modify(
        &self,
        method: &'static str,
        filter: &str,
        (change, params): (&str, &[&JsonText]),
        options: &FindAndModifyOptions,
    ) -> Result<Option<T>> {
        let arguments =
            format!("{},{change}{}", json("the filter", filter)?, options.to_json(self.collation.as_deref())?);
        self.write_with(method, &arguments, params).await?.decode(self.codec)
    }
}
