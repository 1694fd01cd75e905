//! The database of a lock. A write creates a missing database as `json`, for good, so a lock checks before it writes.

use serde_json::Map;

use super::{Lock, is_rejection};
use crate::error::{Error, Result};
use crate::wire::{ErrorCode, ValueModel};

impl Lock {
    /// Succeeds if a write of this lock cannot decide the value model of an application's database. The result is not
    /// cached, because the database may be dropped while a client waits or between two acquisitions.
    pub(super) async fn prepare_database(&self) -> Result<()> {
        let database = self.documents.database();

        // It reads first, because a user who may take locks may lack the permission to create a database.
        match (database.model().await?, self.model) {
            (Some(model), Some(wanted)) if model != wanted => Err(wrong_model(database.name(), model, wanted)),
            // In the second case, the first write creates the database with the wanted model.
            (Some(_), _) | (None, Some(ValueModel::Json)) => Ok(()),
            (None, Some(wanted)) => database.create_with_model(wanted).await,
            (None, None) if database.name() == Lock::DEFAULT_DATABASE => Ok(()),

            // A database without access looks like a missing one. The next request then reports the real cause.
            (None, None) => match database.collection_names().await {
                Ok(names) if names.is_empty() => Err(missing_database(database.name())),
                Err(error) if !is_rejection(&error) => Err(error),
                Ok(_) | Err(_) => Ok(()),
            },
        }
    }
}

fn wrong_model(database: &str, model: ValueModel, wanted: ValueModel) -> Error {
    let message = format!(
        "database {database} has the value model {}, but the lock requires {}; use another database or model",
        model.as_str(),
        wanted.as_str()
    );
    rejection(ErrorCode::Conflict, message, Map::new())
}

fn missing_database(database: &str) -> Error {
    let message = format!(
        "database {database} does not exist, and a lock does not choose a value model; create the database first, or \
         choose its model with Lock::model"
    );
    rejection(ErrorCode::NotFound, message, Map::from_iter([("missingDatabase".to_owned(), database.into())]))
}

fn rejection(code: ErrorCode, message: String, details: Map<String, serde_json::Value>) -> Error {
    Error::Server { code, status: code.status(), message, details, outcome_unknown: false }
}
