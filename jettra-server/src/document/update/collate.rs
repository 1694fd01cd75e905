//! Updates under a collation, which affects `$min`, `$max`, the array operators and array filters.

use super::{Action, Change, Changes, Form, Update};
use crate::document::{Collate, Collation, ValueModel};

impl Collate for Update {
    fn collate(&mut self, collation: &Collation) {
        self.collation = collation.clone();
        self.array_filters.collate(collation);
        self.assignments.iter_mut().for_each(|(_, value)| value.collate(collation));
        match &mut self.form {
            Form::Changes(changes) => changes.collate(self.model, collation),
            Form::Pipeline(pipeline) => pipeline.collate(collation),
            Form::Replacement(_) => {}
        }
    }
}

impl Update {
    /// Whether a collation may change its result.
    pub fn compares_values(&self) -> bool {
        self.is_pipeline() || matches!(&self.form, Form::Changes(changes) if changes.compare_values())
    }
}

impl Changes {
    fn collate(&mut self, model: ValueModel, collation: &Collation) {
        for (_, change) in &mut self.list {
            match change {
                Change::Inside(changes) => changes.collate(model, collation),
                Change::Here { action: Action::AddToSet(addition), .. } => addition.index(model, collation),
                Change::Here { action: Action::Pull(removal), .. } => removal.collate(model, collation),
                Change::Here { .. } => {}
            }
        }
    }

    fn compare_values(&self) -> bool {
        use Action::{AddToSet, Computed, Greatest, Least, Pull, Push};
        self.array.is_some()
            || self.list.iter().any(|(_, change)| match change {
                Change::Inside(changes) => changes.compare_values(),
                Change::Here { action: Push(push), .. } => push.sorts(),
                Change::Here { action, .. } => {
                    matches!(action, AddToSet(_) | Computed(_) | Greatest(_) | Least(_) | Pull(_))
                }
            })
    }
}
