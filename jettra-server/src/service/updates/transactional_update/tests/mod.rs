//! Runs statements in transactions on a state machine without a cluster.

mod allocations;
mod inline;
mod insertion_order;
mod large_documents;
mod precision;
mod serial;

use std::sync::Arc;

use bytes::Bytes;

use super::Statement;
use crate::dialect::{self, CollectionChange, Operation};
use crate::document::update::UpdateTime;
use crate::document::value::size::DocumentLimit;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, MergePatch, ValueModel};
use crate::error::{Error, Result};
use crate::query::{self, Budget};
use crate::service::updates::update_spec::UpdateSpec;
use crate::state::{Action, CollectionAction, Command, Condition, LogEntry, Op, Payload, State, Write};
use crate::storage::Store;
use crate::transaction::{Commit, Session, Transaction, Transactions};

const NOW_MS: u64 = 1_700_000_000_000;
const MAX_BYTES: usize = 1 << 20;
const MODELS: [ValueModel; 2] = [ValueModel::Json, ValueModel::Bson];

fn db() -> DatabaseName {
    DatabaseName::parse("db").unwrap()
}

fn is_conflict(error: &Error) -> bool {
    error.detail("lost_to").is_some()
}

struct Replica {
    state: State,
    index: u64,
    model: ValueModel,
    transactions: Transactions,
    runtime: tokio::runtime::Runtime,
}

impl Replica {
    fn new(model: ValueModel) -> Replica {
        let mut replica = Replica {
            state: State::open(Arc::new(Store::in_memory())).unwrap(),
            index: 0,
            model,
            transactions: Transactions::default(),
            runtime: tokio::runtime::Builder::new_current_thread().build().unwrap(),
        };
        replica.apply(Op::RaiseFeatureLevel { level: crate::feature::LEVEL }, false).unwrap();
        replica.apply(Op::CreateDatabase { name: db(), engine: None, model }, false).unwrap();
        replica
    }

    fn apply(&mut self, op: Op, bypasses_validation: bool) -> Result<()> {
        let unstamped = Command::new(op).encode_with(&crate::state::Head { bypasses_validation, ..Default::default() });
        let bytes = crate::state::stamp(&unstamped, NOW_MS).unwrap();

        self.index += 1;
        let entry = LogEntry { index: self.index, position: b"position", payload: Payload::Command(&bytes) };
        self.state.apply(&[entry]).unwrap().remove(0).result.map(drop)
    }

    fn keep_insertion_order(&mut self) {
        self.apply(Op::AlterDatabase { name: db(), insertion_order: Some(true) }, false).unwrap();
    }

    /// Runs a statement that must succeed, in a transaction of its own unless it changes the schema.
    fn execute(&mut self, text: &str) -> String {
        let op = match dialect::parse(text, &[], NOW_MS, self.model) {
            Ok(Operation::CreateIndex { collection, index }) => {
                let definition = Box::new(index.definition(self.model).unwrap().unwrap());
                Op::CreateIndex { db: db(), col: collection, definition }
            }
            Ok(Operation::ChangeCollection { collection, change: CollectionChange::Create(json) }) => {
                let options = String::from_utf8(json).unwrap();
                let action = CollectionAction::Create { options, validator_level: None };
                Op::Collection { db: db(), name: collection, action }
            }
            Ok(Operation::DropCollection { collection }) => Op::DeleteCollection { db: db(), name: collection },
            _ => {
                let transaction = self.begin();
                let reply = self.run(&transaction, text).unwrap();
                self.commit(&transaction).unwrap();
                return reply;
            }
        };
        self.apply(op, false).unwrap();
        String::new()
    }

    fn begin(&self) -> Arc<Transaction> {
        self.transactions.begin(self.state.clone(), None, 1, 0).unwrap()
    }

    fn commit(&mut self, transaction: &Transaction) -> Result<()> {
        let commit = self.runtime.block_on(transaction.commit()).unwrap();
        self.transactions.end(&transaction.id, "it has ended");
        let Commit::Write(command) = commit else { return Ok(()) };
        self.apply(command.op, transaction.has_bypassed_validation())
    }

    /// Runs SQL, mongosh, or `GET id`, `PUT document` or `PATCH id patch` on the collection `c`, and returns the reply.
    /// The prefix `BYPASS` turns validators off.
    fn run(&self, transaction: &Arc<Transaction>, text: &str) -> Result<String> {
        let mut entered = self.runtime.block_on(transaction.enter());
        entered.bypasses_validation = text.starts_with("BYPASS ");
        let session = entered.session();

        let text = text.trim_start_matches("BYPASS ");
        let col = CollectionName::parse("c").unwrap();
        let id = |id: &str| DocumentId::of_text(id, self.model).unwrap();
        let action = match text.splitn(3, ' ').collect::<Vec<_>>()[..] {
            ["GET", name] => {
                return Ok(format!("{:?}", session.document(&(db(), col), id(name).as_str())?.map(|(_, body)| body)));
            }
            ["PUT", json] => self.save(json.into()),
            ["PATCH", name, json] => {
                let patch = MergePatch::parse(&json.to_owned().into(), &id(name), self.model).unwrap();
                Action::Update { id: id(name), patch }
            }
            _ => return self.run_parsed(&session, dialect::parse(text, &[], NOW_MS, self.model).unwrap()),
        };
        session.write(&[Write { db: db(), col, action, condition: None }]).map(|_| String::new())
    }

    fn save(&self, json: Vec<u8>) -> Action {
        let document = Document::parse(&json.into(), MAX_BYTES, self.model).unwrap();
        Action::Save(
            document
                .with_own_id(|model| DocumentId::generate(model, &crate::sys::environment::Environment::system()))
                .unwrap(),
        )
    }

    fn run_parsed(&self, session: &Session, operation: Operation<'_>) -> Result<String> {
        let (operation, returning) = match operation {
            Operation::Returning(operation, returning) => (*operation, Some(returning)),
            operation => (operation, None),
        };
        match operation {
            Operation::Insert { collection, documents } => {
                let condition = Some(Condition::Absent);
                let write = |json| Write { db: db(), col: collection.clone(), action: self.save(json), condition };
                session.write(&documents.into_iter().map(write).collect::<Vec<_>>()).map(|_| String::new())
            }
            Operation::Replace { collection, documents } => {
                let write =
                    |json| Write { db: db(), col: collection.clone(), action: self.save(json), condition: None };
                session.write(&documents.into_iter().map(write).collect::<Vec<_>>()).map(|_| String::new())
            }
            Operation::InsertSelect(insert) => {
                let executor = Arc::new(session.database(db(), self.model)).executor(Budget::standalone(|| Ok(())));
                let rows = query::exec::run(insert.select.plan(&executor)?, &executor)?.collect::<Result<Vec<_>>>()?;

                let condition = (!insert.is_replacing).then_some(Condition::Absent);
                let actions = rows.into_iter().map(|row| self.save(insert.document(row, self.model).to_vec()));
                let writes =
                    actions.map(|action| Write { db: db(), col: insert.collection.clone(), action, condition });
                session.write(&writes.collect::<Vec<_>>()).map(|written| written.len().to_string())
            }
            Operation::Modify { collection, modification } => self.update(
                session,
                collection,
                &UpdateSpec { returning, ..UpdateSpec::new(self.model, *modification) },
            ),
            Operation::FindAndModify { collection, modification, image, fields } => {
                let spec = UpdateSpec { image: Some(image), fields, ..UpdateSpec::new(self.model, *modification) };
                self.update(session, collection, &spec)
            }
            query => self.query(session, query),
        }
    }

    fn query(&self, session: &Session, operation: Operation<'_>) -> Result<String> {
        let database = Arc::new(session.database(db(), self.model));
        let executor = database.executor(Budget::standalone(|| Ok(())));
        let plan = match operation {
            Operation::Count(scan) => {
                return Ok(query::count(&database.source(&scan.collection), &scan, &executor.budget)?.to_string());
            }
            Operation::Select(select) => select.plan(&executor)?,
            other => other.into_plan().unwrap(),
        };

        let rows = query::exec::run(plan, &executor)?.collect::<Result<Vec<Bytes>>>()?;
        Ok(String::from_utf8(rows.concat()).unwrap())
    }

    fn update(&self, session: &Session, col: CollectionName, spec: &UpdateSpec) -> Result<String> {
        let feature_level = self.state.feature_level();
        let statement = Statement {
            session,
            namespace: &(db(), col),
            time: UpdateTime::of_ms(NOW_MS),
            budget: &Budget::standalone(|| Ok(())),
            limit: DocumentLimit { model: self.model, feature_level, max_bytes: MAX_BYTES, max_bson_bytes: None },
        };

        // An abandoned run must add neither a write nor a dependency, so every test begins its updates with one.
        let inline = Budget::inline(&query::memory::Pool::new(1 << 30, None), tokio::time::Instant::now());
        inline.require_thread().unwrap_err();
        if spec.has_short_steps() {
            assert!(Statement { budget: &inline, ..statement }.run(spec).is_err());
        }

        let applied = statement.run(spec)?;
        let filter = spec.modification.condition.filter();
        let document = applied.document.map(|document| spec.fields.apply(document, filter)).transpose()?;
        Ok(format!("{} {} {:?} {document:?}", applied.matched, applied.written.len(), applied.rows))
    }
}
