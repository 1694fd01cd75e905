//! The result of a command that changes one database, collection or index.

use jettra_client::wire::Effect;

use crate::error::Result;
use crate::state::{CommandResult, Outcome};

/// The effect of a command. For a retry, it is that of the first attempt.
pub struct Applied {
    /// The log index that the result reflects.
    pub index: u64,
    pub effect: Effect,
}

impl Applied {
    /// The result of a command that alters an existing item.
    pub(in crate::service) fn of(outcome: Outcome, index: u64) -> Result<Applied> {
        let rev = outcome.rev;
        let is_changed = !matches!(outcome.into_result()?, CommandResult::Done { changed: false });
        Ok(Applied { index, effect: Effect::new(1, u64::from(is_changed), Some(rev)) })
    }

    /// For a command that creates an item. `existing` says that it was there already.
    pub(in crate::service) fn creating(self, existing: &str) -> Applied {
        let effect = match self.effect.changed {
            0 => Effect::unchanged(1, format!("{existing}, so nothing was created")),
            changed => Effect::new(0, changed, self.effect.rev),
        };
        Applied { index: self.index, effect }
    }

    /// For a command that deletes an item. `missing` says that it was not there.
    pub(in crate::service) fn deleting(self, missing: &str) -> Applied {
        if self.effect.changed > 0 {
            return self;
        }
        Applied { index: self.index, effect: Effect::unchanged(0, format!("{missing}, so nothing was deleted")) }
    }
}
