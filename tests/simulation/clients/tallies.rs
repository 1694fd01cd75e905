//! Writes of several documents: bulk writes, updates by filter, and transactions with update operators.
//!
//! Each write leaves its tag in some *slots*: it either inserts a document for each, or appends the tag to a list in
//! each of several *tallies*. The final documents thus show how often each part of each write was applied. A list has a
//! count beside it, which some transactions compute from their reads, so a lost update makes the two differ.

use std::cell::RefCell;
use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::workload::checks::Verdict;
use crate::workload::clients::retry::{self, Commands, DATABASE};
use crate::workload::clients::transactions::Transport as _;
use crate::workload::clients::transactions::http::Transaction;
use crate::workload::clients::{ClientContext, wire};
use crate::workload::directory::Directory;
use crate::workload::history::End;
use crate::workload::updates::Reply;

const TALLIES: usize = 4;
/// The names of a count and of its list. Writes of different pairs need not conflict.
const FIELDS: [(&str, &str); 2] = [("count", "tags"), ("otherCount", "otherTags")];
const MAX_INSERTS: usize = 12;
const COMMIT_ATTEMPTS: usize = 8;
/// A larger result would need a thread.
const PAGE_DOCUMENTS: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    BulkInsert,
    BulkUpdate,
    InsertMany,
    UpdateMany,
    /// An update of one document that `apply` cannot search for, and that therefore runs like a transaction.
    UpdateByPattern,
    Transaction,
}

impl Form {
    const ALL: [Form; 8] = [
        Form::BulkInsert,
        Form::BulkInsert,
        Form::BulkUpdate,
        Form::InsertMany,
        Form::UpdateMany,
        Form::UpdateByPattern,
        Form::Transaction,
        Form::Transaction,
    ];

    fn is_atomic(self) -> bool {
        !matches!(self, Form::BulkInsert | Form::BulkUpdate)
    }
}

#[derive(Debug)]
struct Write {
    tag: u64,
    form: Form,
    slots: Vec<usize>,
    fields: (&'static str, &'static str),
}

/// The writes of all clients, with their outcomes.
#[derive(Default)]
pub struct Tallies(RefCell<Vec<(Write, Reply<()>)>>);

pub(super) async fn create(directory: &Directory) {
    let tally =
        |slot| json!({ "_id": id(slot), "name": id(slot), "count": 0, "tags": [], "otherCount": 0, "otherTags": [] });
    let command = format!("db.tallies.insertMany({})", Value::from_iter((0..TALLIES).map(tally)));
    wire::set_up(directory, &format!("/api/command?db={DATABASE}"), &json!({ "command": command })).await;
}

fn id(slot: usize) -> String {
    format!("tally-{slot}")
}

impl Tallies {
    pub(super) async fn step(&self, desk: &mut ClientContext, commands: &mut Commands) {
        let write = Write::draw(desk);
        let reply = match write.statement(desk) {
            Some(text) => {
                let mut command = commands.command(desk, &text).that_may_conflict();
                retry::apply(desk, write.tag, &mut command, |_| Some(())).await.reply
            }
            None => match write.transact(desk).await.unwrap_or(End::Not) {
                End::Committed(_) | End::Acknowledged => Reply::Done(()),
                End::Not => Reply::Rejected("not committed".to_owned()),
                End::Unknown => Reply::Unknown("no outcome of the commit".to_owned()),
            },
        };
        self.0.borrow_mut().push((write, reply));
    }

    /// Compares the final documents with the outcomes. The clients must have stopped.
    pub async fn check(&self, desk: &ClientContext) -> Verdict {
        let (Some(tallies), Some(inserts)) = tokio::join!(read_all(desk, "tallies"), read_all(desk, "inserts")) else {
            return Verdict::Unknown("no node returned the documents at the end".to_owned());
        };

        let mut applied = BTreeMap::<u64, Vec<usize>>::new();
        for (slot, tally) in tallies.iter().enumerate() {
            for (count, list) in FIELDS {
                let tags = tally[list].as_array().unwrap();
                if number(&tally[count]) != tags.len() as u64 {
                    return Verdict::False(format!("an update of {count} is lost: {tally}"));
                }
                tags.iter().for_each(|tag| applied.entry(number(tag)).or_default().push(slot));
            }
        }
        for insert in &inserts {
            applied.entry(number(&insert["tag"])).or_default().push(number(&insert["slot"]) as usize);
        }

        for (write, reply) in self.0.borrow().iter() {
            let mut slots = applied.remove(&write.tag).unwrap_or_default();
            slots.sort_unstable();
            if !write.allows(reply, &slots) {
                return Verdict::False(format!("{write:?} ended as {reply:?}, and has left its tag in {slots:?}"));
            }
        }
        if applied.is_empty() { Verdict::True } else { Verdict::False(format!("no client wrote {applied:?}")) }
    }
}

impl Write {
    fn draw(desk: &mut ClientContext) -> Write {
        let form = *desk.seed.pick(&Form::ALL);
        let first = desk.seed.below(TALLIES - 1);
        let slots = match form {
            Form::BulkInsert | Form::InsertMany => 0..2 + desk.seed.below(MAX_INSERTS - 1),
            Form::BulkUpdate | Form::UpdateMany => first..TALLIES,
            Form::UpdateByPattern => first..first + 1,
            Form::Transaction => first..first + 2,
        };
        Write { tag: desk.work.tag(), form, slots: slots.collect(), fields: *desk.seed.pick(&FIELDS) }
    }

    /// The write in mongosh syntax, unless it is a transaction.
    fn statement(&self, desk: &mut ClientContext) -> Option<String> {
        let each = |item: &dyn Fn(usize) -> Value| Value::from_iter(self.slots.iter().copied().map(item));
        let options = json!({ "ordered": desk.seed.chance(50) });
        let update = self.increment();
        // Without an id, a repeated insert succeeds.
        let document = |slot| json!({ "tag": self.tag, "slot": slot });

        Some(match self.form {
            Form::BulkInsert => {
                let inserts = each(&|slot| json!({ "insertOne": { "document": document(slot) } }));
                format!("db.inserts.bulkWrite({inserts}, {options})")
            }
            Form::BulkUpdate => {
                let updates = each(&|slot| json!({ "updateOne": { "filter": { "_id": id(slot) }, "update": update } }));
                format!("db.tallies.bulkWrite({updates}, {options})")
            }
            Form::InsertMany => format!("db.inserts.insertMany({})", each(&document)),
            Form::UpdateMany => {
                format!("db.tallies.updateMany({}, {update})", json!({ "name": { "$gte": id(self.slots[0]) } }))
            }
            Form::UpdateByPattern => format!("db.tallies.updateOne({{name: /{}$/}}, {update})", self.slots[0]),
            Form::Transaction => return None,
        })
    }

    fn increment(&self) -> Value {
        let (count, list) = self.fields;
        json!({ "$inc": { count: 1 }, "$push": { list: self.tag } })
    }

    /// Returns `None` if the transaction fails before its commit.
    async fn transact(&self, desk: &mut ClientContext) -> Option<End> {
        let (count, list) = self.fields;
        let url = desk.node()?.url;
        let mut transaction = Transaction::begin(desk, url, DATABASE).await?;

        for slot in &self.slots {
            let filter = json!({ *desk.seed.pick(&["_id", "name"]): id(*slot) });
            let update = if desk.seed.chance(50) {
                self.increment()
            } else {
                let found = transaction.command(desk, &format!("db.tallies.findOne({filter}, {{{count}: 1}})")).await?;
                json!({ "$set": { count: number(&found[count]) + 1 }, "$push": { list: self.tag } })
            };
            transaction.command(desk, &format!("db.tallies.updateOne({filter}, {update})")).await?;
        }

        let attempts = *desk.seed.pick(&[1, COMMIT_ATTEMPTS]);
        Some(transaction.commit(desk, attempts).await)
    }

    /// Whether this write may have left its tag in exactly these sorted `slots`.
    fn allows(&self, reply: &Reply<()>, slots: &[usize]) -> bool {
        match reply {
            Reply::Done(()) => slots == self.slots,
            Reply::Rejected(_) => slots.is_empty(),
            Reply::Unknown(_) if self.form.is_atomic() => slots.is_empty() || slots == self.slots,
            Reply::Unknown(_) => slots.is_sorted_by(|a, b| a < b) && slots.iter().all(|slot| self.slots.contains(slot)),
            Reply::Invalid(_) => false,
        }
    }
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is not a number"))
}

/// The documents of a collection, sorted by id.
async fn read_all(desk: &ClientContext, collection: &str) -> Option<Vec<Value>> {
    let mut documents = Vec::new();
    loop {
        let page = format!("limit={PAGE_DOCUMENTS}&offset={}", documents.len());
        let path = format!("/api/query?db={DATABASE}&col={collection}&sort=_id&{page}");
        let response = wire::final_read(&desk.http, &desk.work.directory, &path).await?;
        let page = response.success().unwrap().as_array().unwrap().clone();

        let is_last = page.len() < PAGE_DOCUMENTS;
        documents.extend(page);
        if is_last {
            return Some(documents);
        }
    }
}
