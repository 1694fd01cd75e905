//! Finds the definitions for which the last release's libraries can have other results than this one's.
//!
//! See [`crate::feature::LIBRARY_UPDATES`]. These searches let a node refuse early. `apply` halts at whatever they miss.

use crate::document::names::quote_truncated;
use crate::document::validation::rule::Rules;
use crate::document::validation::validator::Validator;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::state::command::{Action, CollectionAction, Op, Write};
use crate::state::machine::State;
use crate::state::model::{Halt, RULES};
use crate::sys::blocking::off_runtime;

impl State {
    /// Describes each stored validator and document of `_rules` whose verdicts may have changed. Blocks.
    #[allow(clippy::disallowed_methods, reason = "the node checks its own copy")]
    pub(crate) fn library_dependent_definitions(&self) -> Result<Vec<String>, Halt> {
        let mut found = Vec::new();
        let pin = self.pin();
        let catalog = &pin.view().core.catalog;
        for (db, database) in catalog.databases() {
            for (col, id) in database.collections.iter() {
                let Some(options) = catalog.options(*id).map(|stored| &stored.options) else { continue };
                if let Some(change) = Validator::library_change(options.model.value(options.json().as_bytes())) {
                    found.push(format!("the validator of {db}/{col} has {change}"));
                }
            }
        }

        // The stored text counts, because this release may be unable to compile it.
        let Ok(rules) = CollectionName::parse(RULES) else { return Ok(found) };
        for (db, _) in catalog.databases() {
            for document in self.scan(db, &rules, None, &pin) {
                let document = document?;
                if let Some(change) = Rules::library_change(&document.body) {
                    let id = quote_truncated(document.id.as_str());
                    found.push(format!("the document {id} of {db}/{RULES} has a schema with {change}"));
                }
            }
        }
        Ok(found)
    }

    /// The changed construct in a definition that `op` stores, if there is one.
    pub(crate) fn library_change_in(&self, op: &Op) -> Option<&'static str> {
        match op {
            Op::Collection {
                db,
                action: CollectionAction::Create { options, .. } | CollectionAction::Alter { changes: options, .. },
                ..
            } => off_runtime(|| Validator::library_change(self.assumed_model(db).value(options.as_bytes()))),
            Op::Load { col, documents, .. } if col.as_str() == RULES => {
                off_runtime(|| documents.iter().find_map(|document| Rules::library_change(&document.json)))
            }
            _ => {
                let mut rules = op.writes().iter().filter(|write| write.col.as_str() == RULES);
                rules.find_map(|write| off_runtime(|| self.library_change_in_rules(write)))
            }
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the node checks its own copy")]
    fn library_change_in_rules(&self, write: &Write) -> Option<&'static str> {
        match &write.action {
            // A patch replaces each list of rules as a whole.
            Action::Update { patch, .. } => Rules::library_change(patch.json()),
            Action::RestoreVersion { id, version } => {
                Rules::library_change(&self.version(&write.db, &write.col, id, *version).ok()??.body)
            }
            action => Rules::library_change(action.document()?),
        }
    }

    /// Only the patterns of a `bson` database backtrack, and a command may create its database.
    fn assumed_model(&self, db: &DatabaseName) -> ValueModel {
        self.value_model(db).unwrap_or(ValueModel::Bson)
    }
}
