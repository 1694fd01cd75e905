//! Writes of several documents: bulk writes, updates by filter, and transactions with update operators.
//!
//! Each write leaves its tag in some *slots*: it either inserts a document for each, or appends the tag to a list in
//! each of several *tallies*. The final documents thus show how often each part of each write was applied. A list has a
//! count beside it, which some transactions compute from their reads, so a lost update makes the two differ.
//!
//! - `write`: the forms of a write, and the effects that each outcome allows
//! - `client`: sends writes, reads them back, and later repeats some
//! - `sessions`: the requests of a session, out of order and late
//! - `statements`: statements of a transaction that are retried or fail
//! - `transactions`: the statements of a transaction, and the ways to end it

mod client;
mod sessions;
mod statements;
mod transactions;
mod write;

use std::cell::RefCell;
use std::collections::BTreeMap;

use futures_util::future::join_all;
use serde_json::{Value, json};

pub(super) use self::client::Client;
pub(super) use self::sessions::Session;
use self::write::{FIELDS, TAKEN_ID, TALLIES, Write, id};
use crate::workload::checks::Verdict;
use crate::workload::clients::retry::DATABASE;
use crate::workload::clients::transactions::http::Transaction;
use crate::workload::clients::{ClientContext, wire};
use crate::workload::directory::Directory;
use crate::workload::history::End;
use crate::workload::updates::Reply;

/// A larger result would need a thread.
const PAGE_DOCUMENTS: usize = 200;

/// The transactions that are rolled back at the end of a run.
const MAX_OLDEST_COMMITS: usize = 12;

/// The writes of all clients.
#[derive(Default)]
pub struct Tallies {
    /// A write appears once for each outcome that a node has reported.
    outcomes: RefCell<Vec<(Write, Reply<()>)>>,
    oldest_commits: RefCell<Vec<(Write, Transaction)>>,
}

pub(super) async fn create(directory: &Directory) {
    let run = async |command: String| {
        wire::set_up(directory, &format!("/api/command?db={DATABASE}"), &json!({ "command": command })).await;
    };
    let tally =
        |slot| json!({ "_id": id(slot), "name": id(slot), "count": 0, "tags": [], "otherCount": 0, "otherTags": [] });

    tokio::join!(
        run(format!("db.tallies.insertMany({})", Value::from_iter((0..TALLIES).map(tally)))),
        run(format!("db.inserts.insertOne({})", json!({ "_id": TAKEN_ID })))
    );
}

impl Tallies {
    fn record(&self, write: &Write, reply: Reply<()>) {
        self.outcomes.borrow_mut().push((write.clone(), reply));
    }

    fn record_commit(&self, write: &Write, transaction: Transaction) {
        let mut oldest = self.oldest_commits.borrow_mut();
        if oldest.len() < MAX_OLDEST_COMMITS {
            oldest.push((write.clone(), transaction));
        }
    }

    /// No rollback of a commit may succeed, even if its node has restarted and its result was evicted.
    async fn roll_back_oldest_commits(&self, desk: &ClientContext) {
        let commits = self.oldest_commits.take();
        let targets = desk.work.directory.targets();
        let rollbacks = commits.iter().zip(targets.iter().cycle()).map(async |((write, transaction), target)| {
            if transaction.roll_back(desk, &target.url).await == End::Not {
                self.record(write, Reply::Rejected("rolled back at the end".to_owned()));
            }
        });
        join_all(rollbacks).await;
    }

    /// Compares the final documents with the outcomes. The clients must have stopped.
    pub async fn check(&self, desk: &ClientContext) -> Verdict {
        self.roll_back_oldest_commits(desk).await;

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
        for insert in inserts.iter().filter(|insert| **insert != json!({ "_id": TAKEN_ID })) {
            applied.entry(number(&insert["tag"])).or_default().push(number(&insert["slot"]) as usize);
        }
        applied.values_mut().for_each(|slots| slots.sort_unstable());

        let outcomes = self.outcomes.borrow();
        for (write, reply) in outcomes.iter() {
            let slots = applied.get(&write.tag).map_or(&[][..], Vec::as_slice);
            if !write.allows(reply, slots) {
                return Verdict::False(format!("{write:?} ended as {reply:?}, and has left its tag in {slots:?}"));
            }
        }

        for (write, _) in outcomes.iter() {
            applied.remove(&write.tag);
        }
        if applied.is_empty() { Verdict::True } else { Verdict::False(format!("no client wrote {applied:?}")) }
    }
}

pub(super) fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is not a number"))
}

/// The documents of a collection, sorted by id.
pub(super) async fn read_all(desk: &ClientContext, collection: &str) -> Option<Vec<Value>> {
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
