//! The names in an operation, whose validity depends on the value model of their database.

use std::collections::BTreeSet;

use super::op::Op;
use super::write::Write;
use crate::document::{DatabaseName, ValueModel};
use crate::error::Result;
use crate::state::model::Staging;

impl Op {
    /// The database names that only the `bson` model accepts.
    pub fn bson_database_names(&self) -> BTreeSet<&DatabaseName> {
        let mut names = BTreeSet::new();
        self.for_each_database(&mut |db| {
            if db.needs_bson() {
                names.insert(db);
            }
        });
        names
    }

    fn for_each_database<'a>(&'a self, visit: &mut dyn FnMut(&'a DatabaseName)) {
        match self {
            Op::Write(write) => visit(&write.db),
            Op::Modify(modify) => visit(&modify.db),
            Op::Sequence { commands, .. } => commands.iter().for_each(|command| command.op.for_each_database(visit)),
            Op::Batch(writes)
            | Op::UnorderedBatch(writes)
            | Op::InsertSlice { writes, .. }
            | Op::Amend { writes, .. } => {
                writes.iter().for_each(|write| visit(&write.db));
            }
            Op::Commit { reads, writes, .. } => {
                // Every release lets a transaction read a missing database whose name is merely reserved.
                reads.iter().filter(|read| !read.db.is_plain()).for_each(|read| visit(&read.db));
                writes.iter().for_each(|write| visit(&write.db));
            }
            Op::Load { db, .. }
            | Op::CreateDatabase { name: db, .. }
            | Op::AlterDatabase { name: db, .. }
            | Op::DeleteDatabase { name: db }
            | Op::CreateCollection { db, .. }
            | Op::DeleteCollection { db, .. }
            | Op::RenameCollection { db, .. }
            | Op::Collection { db, .. }
            | Op::CreateIndex { db, .. }
            | Op::DeleteIndex { db, .. }
            | Op::FinishRestore { staging: Staging::Collection { db, .. }, .. } => visit(db),
            Op::RenameDatabase { from, to, .. } | Op::FinishRestore { staging: Staging::Database { from, to }, .. } => {
                visit(from);
                visit(to);
            }
            _ => {}
        }
    }

    /// Checks each database name against the model of the database that has it or gets it.
    ///
    /// # Errors
    /// `invalid_name`.
    pub fn check_database_names(&self, model: &dyn Fn(&DatabaseName) -> ValueModel) -> Result<()> {
        self.bson_database_names().into_iter().try_for_each(|db| {
            db.check_creatable_in(match self {
                Op::CreateDatabase { model, .. } => *model,
                Op::RenameDatabase { from, .. } | Op::FinishRestore { staging: Staging::Database { from, .. }, .. } => {
                    model(from)
                }
                _ => model(db),
            })
        })
    }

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
            Op::Batch(writes)
            | Op::UnorderedBatch(writes)
            | Op::InsertSlice { writes, .. }
            | Op::Amend { writes, .. } => writes.iter().try_for_each(check_write),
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
