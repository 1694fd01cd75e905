//! The value model of a database: plain JSON, or BSON types stored as Extended JSON.
//!
//! One filter, planner, update engine and pipeline serve both models. A [`Value`] carries its model. Parsers take the
//! model of the database, and the filters, updates and pipelines that they return keep it.

use serde::{Deserialize, Serialize};

use crate::error::{Cause, Error, Result, ValueFault};

/// The types, order and arithmetic of a database's values. It is fixed when the database is created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ValueModel {
    /// JSON values, string ids and exact decimal arithmetic.
    Json,
    /// MongoDB's types, order, ids and arithmetic.
    Bson,
}

impl ValueModel {
    /// Whether values have BSON's types.
    pub fn is_bson(self) -> bool {
        self == ValueModel::Bson
    }

    /// Whether this is `json`, which stored formats omit.
    pub fn is_json(&self) -> bool {
        *self == ValueModel::Json
    }

    /// The model of a stored record or of a peer's message that names none.
    pub(crate) fn when_omitted() -> ValueModel {
        ValueModel::Json
    }

    /// `json` or `bson`.
    pub fn as_str(self) -> &'static str {
        match self {
            ValueModel::Json => "json",
            ValueModel::Bson => "bson",
        }
    }

    /// Parses the name of a model.
    ///
    /// # Errors
    /// `bad_request` for an unknown name.
    pub fn parse(name: &str) -> Result<ValueModel> {
        let found = [ValueModel::Json, ValueModel::Bson].into_iter().find(|model| model.as_str() == name);
        found.ok_or_else(|| Error::bad_request("the value model must be json or bson"))
    }

    /// The error for a request that was prepared for another model than that of the database `db`, which is this one.
    pub fn mismatch(self, db: &str) -> Error {
        let message =
            format!("database {db} was created as a {} database during this request: repeat it", self.as_str());
        Error::conflict(message).because(Cause::ModelMismatch, self.as_str())
    }

    /// Like [`Self::mismatch`], if `db` no longer exists and the request would create it with this model.
    pub(crate) fn mismatch_after_drop(self, db: &str) -> Error {
        Error::conflict(format!("database {db} was dropped during this request: repeat it"))
            .because(Cause::ModelMismatch, self.as_str())
    }

    /// Whether `error` is a [`Self::mismatch`].
    pub(crate) fn is_mismatch(error: &Error) -> bool {
        error.has_cause(Cause::ModelMismatch)
    }
}

/// Names the cause of an error in a `bson` database.
pub(crate) fn caused_by(error: Error, cause: ValueFault, model: ValueModel) -> Error {
    if model.is_bson() { error.with_fault_id(cause.id()) } else { error }
}
