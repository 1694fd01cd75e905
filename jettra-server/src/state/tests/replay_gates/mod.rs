//! Entries of old levels keep their old effect. Each test runs once below its gate and once at it.
//!
//! `replay/tests.rs` names the test of every gate. Some of those are in the files of their subjects.

mod decisions;
mod errors;
mod limits;
mod operators;
mod records;

use serde_json::{Value, json};

use super::history::settings;
use super::indexes::{create as create_index, index};
use super::*;
use crate::document::IdentifiedDocument;
use crate::document::budget::steps::StepBudget;
use crate::replay::Gate;
use crate::state::stage::Stage;

const STAGING: &str = "restoring.1.0123456789abcdef";

/// The results of `observe` on a new replica at the last level without the gate, and at the first level with it.
fn around<T>(gate: Gate, observe: impl Fn(&mut Replica) -> T) -> [T; 2] {
    [gate.before(), gate.level].map(|level| observe(&mut Replica::at_level(level)))
}

impl Replica {
    fn create_bson_database(&mut self) {
        self.run(Op::CreateDatabase { name: database("db"), engine: None, model: ValueModel::Bson }).unwrap();
    }

    /// Saves a document in `db/c`.
    fn try_save(&mut self, id: &str, body: &Value) -> Result<CommandResult, Error> {
        self.run(Op::Write(write("db", "c", save(id, &body.to_string()))))
    }

    /// Saves a document in `db/c` of a `bson` database.
    fn try_save_bson(&mut self, id: &str, body: &Value) -> Result<CommandResult, Error> {
        self.run(Op::Write(write("db", "c", Action::Save(bson_document(id, body)))))
    }

    fn run_with_head(&mut self, op: Op, head: Head) -> Result<CommandResult, Error> {
        let entry = Command::new(op).encode_with(&Head { time_ms: Some(self.now_ms), ..head });
        self.apply_encoded(&[entry]).remove(0).result
    }

    /// Applies a command that starts with `used` steps, and discards it. Returns the total of its steps.
    fn steps(&self, used: u64, op: Op) -> Result<u64, Error> {
        let entry = Command::new(op).encode(self.now_ms);
        let mut stage = Stage::new(self.state.store(), &self.state.view(), Vec::new());
        stage.begin(self.index + 1, b"").unwrap();
        stage.budget = StepBudget::at_level(self.state.feature_level());
        stage.budget.charge(used).unwrap();

        let outcome = crate::state::apply::entry(&mut stage, self.index + 1, &Payload::Command(&entry)).unwrap();
        outcome.result.map(|_| stage.budget.used())
    }

    /// Runs one step of the first index build.
    fn build_step(&mut self) {
        let (collection, index) = self.state.builds()[0];
        self.run(Op::BuildIndex { collection, index }).unwrap();
    }
}

fn bson_document(id: &str, body: &Value) -> IdentifiedDocument {
    Document::parse(&body.to_string().into(), 1 << 20, ValueModel::Bson).unwrap().with_client_id(id).unwrap()
}

/// Updates or inserts the document `a` in `db/c` of a `bson` database.
fn bson_upsert(filter: &Value, update: &'static str) -> Op {
    let id = bson_document("a", &json!({})).id;
    let plain = super::modify::modify("{}", Access::Id(id.to_string()), update);
    let filter = filter.to_string().into();
    Op::Modify(Box::new(Modify { model: ValueModel::Bson, filter, upsert_id: Some(id), ..plain }))
}

fn set_user(name: &str, roles: Roles, password_hash: &str) -> Op {
    let user = NewUser::new(name.to_owned(), roles, password_hash.to_owned());
    Op::SetUser { user, only_if_no_admin: false, expected: None }
}

fn on_all_databases(role: UserRole) -> Roles {
    Roles::uniform(role, vec![ALL_DATABASES.to_owned()])
}

fn create_with_options(options: &Value, validator_level: Option<u64>) -> Op {
    let action = CollectionAction::Create { options: options.to_string(), validator_level };
    Op::Collection { db: database("db"), name: collection("c"), action }
}

/// A commit that has read `db/c` at the revision `since`.
fn commit(since: u64, seen: ReadSet) -> Op {
    let reads = vec![Reads { db: database("db"), col: collection("c"), seen }];
    Op::Commit { since, reads, writes: vec![write("db", "results", save("r", "{}"))] }
}

/// A save under an idempotency key.
fn keyed_save(request: RequestKey) -> Command {
    Command { request: Some(request), op: Op::Write(write("db", "c", save("a", "{}"))) }
}

fn key(key: &str) -> RequestKey {
    RequestKey::Key { principal: "ann".into(), key: key.into(), hash: String::new() }
}

fn in_session(session: &str, sequence: u64, hash: &str) -> RequestKey {
    RequestKey::Session { principal: "ann".into(), session: session.into(), sequence, acked: 0, hash: hash.into() }
}
