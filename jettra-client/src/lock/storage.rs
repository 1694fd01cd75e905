//! The database of a lock. The first acquisition may create it, which fixes its value model.

use super::{Lock, is_rejection};
use crate::error::{Error, Result};
use crate::lock_state::COLLECTION;
use crate::wire::{ErrorCode, ValueModel};

/// The part of a lock's storage that its next acquisition creates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Missing {
    Nothing,
    Collection,
    /// The database too, with a value model that the program has not chosen.
    Database,
}

impl Lock {
    /// Applies the option [`model`](Lock::model), and finds out what is still missing.
    pub(super) async fn prepare_storage(&self) -> Result<Missing> {
        if let Some(model) = self.model {
            self.ensure_model(model).await?;
        }

        let database = self.documents.database();
        let waiters = &database.client().inner()?.lock_waiters;
        if waiters.has_locks(database.name()) {
            return Ok(Missing::Nothing);
        }

        let missing = match self.find_missing().await {
            // The lock works without this knowledge.
            Err(error) if is_rejection(&error) => Missing::Nothing,
            missing => missing?,
        };
        if missing == Missing::Nothing {
            waiters.record_locks(database.name());
        }
        Ok(missing)
    }

    async fn find_missing(&self) -> Result<Missing> {
        let database = self.documents.database();
        let collections = database.collection_names().await?;
        if collections.iter().any(|name| name == COLLECTION) {
            return Ok(Missing::Nothing);
        }

        let lacks_model = collections.is_empty() && self.model.is_none() && database.model().await?.is_none();
        Ok(if lacks_model { Missing::Database } else { Missing::Collection })
    }

    /// It reads first, because a user who may take locks may lack the permission to create a database.
    async fn ensure_model(&self, wanted: ValueModel) -> Result<()> {
        let database = self.documents.database();
        match database.model().await? {
            Some(model) if model == wanted => Ok(()),
            // The first write chooses this model.
            None if wanted == ValueModel::Json => Ok(()),
            None => database.create_with_model(wanted).await,
            Some(model) => Err(Error::Server {
                code: ErrorCode::Conflict,
                status: ErrorCode::Conflict.status(),
                message: format!(
                    "database {} has the value model {}, but the lock requires {}; use another database or model",
                    database.name(),
                    model.as_str(),
                    wanted.as_str()
                ),
                details: serde_json::Map::new(),
                outcome_unknown: false,
            }),
        }
    }
}
