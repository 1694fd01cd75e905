//! The value models that one request has assumed so far.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::document::{DatabaseName, ValueModel};
use crate::error::Result;
use crate::state::{Models, State};

/// The [`Models`] of a request, shared by the calls of all its steps. Its commands carry them to `apply`.
#[derive(Debug, Clone)]
pub struct AssumedModels(Arc<Mutex<Assumptions>>);

#[derive(Debug)]
struct Assumptions {
    models: Models,
    is_final: bool,
}

impl From<Models> for AssumedModels {
    fn from(models: Models) -> Self {
        AssumedModels(Arc::new(Mutex::new(Assumptions { models, is_final: false })))
    }
}

impl AssumedModels {
    /// No assumptions yet, for a request that creates missing databases with the model `default`.
    pub fn with_default(default: ValueModel) -> Self {
        Models { default, ..Models::default() }.into()
    }

    /// The model in which the request reads and creates a missing database.
    pub fn default_model(&self) -> ValueModel {
        self.0.lock().models.default
    }

    /// A copy of the assumptions.
    pub fn get(&self) -> Models {
        self.0.lock().models.clone()
    }

    /// Records the result of a catalog lookup. The first one counts, because values may already be encoded for it.
    pub fn assume(&self, db: &DatabaseName, found: Option<ValueModel>) {
        let models = &mut self.0.lock().models;
        models.of.add(db.as_str(), found.unwrap_or(models.default));
    }

    /// Compares the assumptions with the newest catalog of `state`.
    pub fn check(&self, state: &State) -> Result<()> {
        state.check_models(&self.0.lock().models, None)
    }

    /// Records that the request cannot start again, because it has written something or consumes an upload.
    pub fn make_final(&self) {
        self.0.lock().is_final = true;
    }

    /// Whether the request has assumed a model and can still start again with another one.
    pub fn is_revisable(&self) -> bool {
        let assumptions = self.0.lock();
        !assumptions.is_final && !assumptions.models.of.is_empty()
    }

    /// Discards the assumptions before the request starts again.
    pub fn clear(&self) {
        self.0.lock().models.of.clear();
    }
}
