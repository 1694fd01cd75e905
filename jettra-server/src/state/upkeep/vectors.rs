//! Keeps the vector cache ready between queries: loads new indexes, follows writes and frees dropped indexes.

use std::collections::HashSet;

use crate::state::machine::State;
use crate::state::model::{CatalogVersion, Halt};
use crate::state::read::{IndexedField, VectorReader};

/// Visits the fields of all vector indexes in rounds.
#[derive(Default)]
pub struct VectorWarmer {
    catalog: CatalogVersion,
    fields: Vec<IndexedField>,
    /// The rest of the current round.
    pending: Vec<IndexedField>,
    needs_another_round: bool,
}

impl VectorWarmer {
    /// Does one bounded step, and returns whether there is more work. Blocks.
    pub fn step(&mut self, state: &State) -> Result<bool, Halt> {
        if self.pending.is_empty() {
            self.begin_round(state);
        }

        if let Some(field) = self.pending.pop()
            && let Some(reader) = VectorReader::new(state, &state.pin(), field)
        {
            self.needs_another_round |= reader.warm_step()?;
        }
        Ok(self.needs_another_round || !self.pending.is_empty())
    }

    fn begin_round(&mut self, state: &State) {
        let view = state.view();
        if self.catalog.update(&view.core.catalog) {
            self.fields.clear();
            for index in view.core.catalog.all_indexes() {
                for field in index.definition.vector().iter().flat_map(|vector| vector.fields.iter()) {
                    self.fields.push(IndexedField::new(index.collection, field, index.definition.model));
                }
            }
        }

        self.pending = self.fields.iter().filter(|field| field.is_cacheable(&view)).cloned().collect();
        self.needs_another_round = false;

        let wanted: HashSet<_> = self.pending.iter().map(|field| &field.key).collect();
        state.vector_cache().retain(view.rev(), |key| wanted.contains(key));
    }
}
