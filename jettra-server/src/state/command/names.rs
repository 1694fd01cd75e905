//! The collection names in an operation, whose validity depends on the value model of their database.

use super::op::Op;
use super::write::Write;
use crate::document::{DatabaseName, ValueModel};
use crate::error::Result;
use crate::state::model::Staging;

impl Op {
    /// Checks each collection name against the model of its database.
    ///
    /// # Errors
    /// `invalid_name`.
    pub fn check_names(&self, model: &dyn Fn(&DatabaseName) -> ValueModel) -> Result<()> {
        let check_write = |write: &Write| write.col.check_creatable_in(model(&write.db));
        match self {
            Op::Write(write) => check_write(write),
            Op::Modify(modify) => modify.col.check_creatable_in(model(&modify.db)),
            Op::Sequence { commands, .. } => commands.iter().try_for_each(|command| command.op.check_names(model)),
            Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::Amend { writes, .. } => {
                writes.iter().try_for_each(check_write)
            }
            Op::Commit { reads, writes, .. } => {
                reads.iter().try_for_each(|read| read.col.check_in(model(&read.db)))?;
                writes.iter().try_for_each(check_write)
            }
            Op::Load { db, col, .. }
            | Op::CreateCollection { db, name: col, .. }
            | Op::Collection { db, name: col, .. }
            | Op::CreateIndex { db, col, .. }
            | Op::DeleteIndex { db, col, .. } => col.check_creatable_in(model(db)),
            Op::DeleteCollection { db, name, .. } => name.check_in(model(db)),
            Op::RenameCollection { db, from, to, .. }
            | Op::FinishRestore { staging: Staging::Collection { db, from, to, .. }, .. } => {
                from.check_in(model(db))?;
                to.check_creatable_in(model(db))
            }
            _ => Ok(()),
        }
    }
}
