//! The audited properties of a command's target. They are stored, so a change needs a new feature level.

use std::collections::BTreeMap;

use jettra_client::wire::Retention;

use crate::document::ValueModel;
use crate::state::command::{HistoryOp, Op, Write};
use crate::state::model::{Envelope, Halt, RULES, Staging};
use crate::state::stage::Stage;

/// The only property whose value is secret.
pub(super) const PASSWORD: &str = "password";
/// The writes to rules that are compared for one command.
const MAX_RULES: usize = 20;

/// Values by name; empty if the target does not exist.
pub(super) type Properties = BTreeMap<String, String>;

pub(super) fn of(stage: &Stage<'_>, op: &Op) -> Result<Properties, Halt> {
    Ok(match op {
        Op::SetUser { user, .. } => of_user(stage, &user.name),
        Op::DeleteUser { name } => of_user(stage, name),
        Op::SetSettings(_) => of_settings(stage),
        Op::CreateDatabase { name, .. }
        | Op::AlterDatabase { name, .. }
        | Op::DeleteDatabase { name }
        | Op::FinishRestore { staging: Staging::Database { to: name, .. }, .. } => of_database(stage, name.as_str()),
        Op::CreateCollection { db, name }
        | Op::DeleteCollection { db, name }
        | Op::Collection { db, name, .. }
        | Op::CreateIndex { db, col: name, .. }
        | Op::DeleteIndex { db, col: name, .. }
        | Op::FinishRestore { staging: Staging::Collection { db, to: name, .. }, .. } => {
            of_collection(stage, db.as_str(), name.as_str())
        }
        Op::History(HistoryOp::SetRetention { db, col, .. }) => of_collection(stage, db, col),
        Op::Write(write) => of_rules(stage, std::slice::from_ref(write))?,
        Op::Batch(writes)
        | Op::UnorderedBatch(writes)
        | Op::InsertSlice { writes, .. }
        | Op::Amend { writes, .. }
        | Op::Commit { writes, .. } => of_rules(stage, writes)?,
        _ => Properties::new(),
    })
}

fn of_user(stage: &Stage<'_>, name: &str) -> Properties {
    let Some(user) = stage.core.users.get(name) else { return Properties::new() };
    let roles: Vec<String> = user.roles.list().iter().map(ToString::to_string).collect();

    let mut properties =
        Properties::from([("roles".to_owned(), roles.join(", ")), (PASSWORD.to_owned(), user.password_hash.clone())]);
    if let Some(retained) = &user.retained {
        let term = match retained.expires_ms {
            Some(expires_ms) => format!("for {} ms", expires_ms.saturating_sub(retained.since_ms)),
            None => "until discarded".to_owned(),
        };
        properties.insert("retainedPassword".to_owned(), term);
    }
    properties
}

fn of_settings(stage: &Stage<'_>) -> Properties {
    let settings = stage.core.settings.to_map().into_iter();
    settings.map(|(name, value)| (name, value.as_str().map_or_else(|| value.to_string(), str::to_owned))).collect()
}

fn of_database(stage: &Stage<'_>, name: &str) -> Properties {
    let Some(database) = stage.core.catalog.database(name) else { return Properties::new() };
    let collections = database.collections.iter().filter(|(name, _)| !name.is_reserved());
    let counts: Vec<u64> = collections.map(|(_, id)| stage.stats(*id).count).collect();

    let mut properties = Properties::from([
        ("model".to_owned(), database.model.as_str().to_owned()),
        ("collections".to_owned(), counts.len().to_string()),
        ("documents".to_owned(), counts.iter().sum::<u64>().to_string()),
    ]);
    properties.extend(database.insertion_order.map(|is_on| ("insertionOrder".to_owned(), is_on.to_string())));
    properties
}

fn of_collection(stage: &Stage<'_>, db: &str, name: &str) -> Properties {
    let catalog = &stage.core.catalog;
    let Some(id) = catalog.collection(db, name) else { return Properties::new() };
    let mut properties = Properties::from([("documents".to_owned(), stage.stats(id).count.to_string())]);

    if let Some(stored) = catalog.options(id) {
        let options = ValueModel::Json.value(stored.options.json().as_bytes()).members();
        properties.extend(options.map(|(name, value)| (name.into_owned(), text(value.bytes()))));
    }
    for index in catalog.indexes(id).iter() {
        properties.insert(format!("index {}", index.definition.name), text(&index.definition.to_json()));
    }

    let retention = &stage.core.policies.of(id).own;
    if *retention != Retention::default() {
        properties.insert("retention".to_owned(), serde_json::json!(retention).to_string());
    }
    properties
}

fn of_rules(stage: &Stage<'_>, writes: &[Write]) -> Result<Properties, Halt> {
    let mut properties = Properties::new();
    for write in writes.iter().filter(|write| write.col.as_str() == RULES).take(MAX_RULES) {
        let Some(collection) = stage.core.catalog.collection(write.db.as_str(), RULES) else { continue };
        let id = write.action.id();
        if let Some(body) = stage.live(collection, id.as_str())?.and_then(Envelope::into_body) {
            properties.insert(format!("rules {}/{id}", write.db), text(&body));
        }
    }
    Ok(properties)
}

fn text(json: &[u8]) -> String {
    String::from_utf8_lossy(json).into_owned()
}
