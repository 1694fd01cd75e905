//! Transactions whose reads and writes expose serialization anomalies.
//!
//! Each transaction records its reads and stores its tag in the rows that it writes. A writing transaction also creates a
//! receipt, a document that is never changed. At the end, the receipt shows whether the transaction committed and at which
//! revision, even if its client never found out.
//!
//! This file chooses the reads and writes; a [`Transport`] sends them.

pub mod http;

use std::sync::atomic::Ordering;

use serde_json::{Value, json};

pub use self::http::Transactions;
use super::ClientContext;
use super::wire::{self, Http};
use crate::workload::history::{ACCOUNTS, End, Read, Receipt, Row, Rows, TransactionRecord};
use crate::workload::work::Work;

/// Transactions use a separate database, so that their changes stay out of the watchers' feeds.
pub const DATABASE: &str = "transactions";
/// The collection of the rows, which has an index on `group`.
pub const COLLECTION: &str = "c";
const RECEIPTS: &str = "receipts";
/// The number of rows in a group.
const MEMBERS: usize = 3;
/// The groups below this number have no invariant, so random writes may change them.
const FREE: usize = ACCOUNTS;
/// The group of the rows that hold lists.
const LISTS: usize = ACCOUNTS + 1;
/// The maximum length of a list. Older items are dropped.
const ITEMS: usize = 8;
const COMMIT_ATTEMPTS: usize = 12;

/// The index of [`DATABASE`], as the body of `POST /api/index`.
pub fn index() -> Value {
    json!({ "database": DATABASE, "collection": COLLECTION, "field": "group" })
}

/// The reads and writes of a transaction.
#[derive(Clone, Copy)]
pub enum Pattern {
    /// Any of several anomalies' patterns, or random operations.
    Mixed,
    /// Reads one range and inserts into it or deletes from it, so any two concurrent transactions conflict.
    Toggle,
}

/// The operations of one open transaction. Each returns `None` if it failed.
pub trait Transport: Send {
    fn get(&mut self, desk: &mut ClientContext, id: &str) -> impl Future<Output = Option<Option<Row>>> + Send;

    /// Finds the rows of a group by the index, or all rows.
    fn find(&mut self, desk: &mut ClientContext, group: Option<usize>) -> impl Future<Output = Option<Rows>> + Send;

    /// Saves a row, or deletes the document if `row` is `None`.
    fn put(
        &mut self,
        desk: &mut ClientContext,
        col: &str,
        id: &str,
        row: Option<&Row>,
    ) -> impl Future<Output = Option<()>> + Send;

    /// Sends the commit up to `attempts` times: first to the transaction's node, then to any node.
    fn commit(&mut self, desk: &mut ClientContext, attempts: usize) -> impl Future<Output = End> + Send;
}

/// Runs a transaction that has begun, and records it. Returns whether it got as far as its commit.
pub async fn run(
    desk: &mut ClientContext,
    transport: &mut impl Transport,
    pattern: Pattern,
    done: TransactionRecord,
) -> bool {
    let mut open = Open { desk, transport, done };
    let is_complete = open.work(pattern).await.is_some();
    let Open { desk, transport, mut done } = open;
    if is_complete {
        // Some clients never retry.
        let attempts = if desk.seed.chance(25) { 1 } else { COMMIT_ATTEMPTS };
        done.outcome = transport.commit(desk, attempts).await;
    }
    done.end = desk.work.now();
    desk.work.operations.fetch_add(1, Ordering::Relaxed);
    desk.book.transactions.push(done);
    is_complete
}

/// An open transaction. An operation that fails returns `None`, and the transaction is then never committed.
struct Open<'a, T> {
    desk: &'a mut ClientContext,
    transport: &'a mut T,
    done: TransactionRecord,
}

/// The position of a row: its group, and its index in the group.
type RowPosition = (usize, usize);

fn id((group, member): RowPosition) -> String {
    format!("{group}-{member}")
}

fn receipt_id(tag: u64) -> String {
    format!("tx-{tag}")
}

impl<T: Transport> Open<'_, T> {
    async fn work(&mut self, pattern: Pattern) -> Option<()> {
        match (pattern, self.desk.seed.below(8)) {
            (Pattern::Toggle, _) => self.toggle().await?,
            (_, 0) => self.transfer().await?,
            (_, 1) => self.write_skew().await?,
            (_, 2) => self.phantom().await?,
            (_, 3) => self.append().await?,
            _ => self.anything().await?,
        }
        if !self.done.writes.is_empty() {
            self.transport.put(self.desk, RECEIPTS, &receipt_id(self.done.tag), Some(&Row::default())).await?;
        }
        Some(())
    }

    /// Transfers money between two accounts. A missing account holds 0 and balances may be negative, so the sum is always 0.
    async fn transfer(&mut self) -> Option<()> {
        let (from, to) = self.pair(ACCOUNTS);
        let amount = 1 + self.desk.seed.below(100) as i64;
        for (account, more) in [(from, -amount), (to, amount)] {
            let money = self.read(account).await?.unwrap_or_default().money + more;
            self.write(account, Some(Row { money, ..Row::default() })).await?;
        }
        Some(())
    }

    /// Reads two rows, and deletes one if both exist or saves it otherwise. Under write skew, two transactions delete both.
    async fn write_skew(&mut self) -> Option<()> {
        let (own, other) = self.pair(0);
        let there = [self.read(own).await?, self.read(other).await?];
        self.write(own, there.contains(&None).then(Row::default)).await
    }

    /// Inserts a row if its group is empty, and deletes it otherwise. Without phantom protection, two transactions insert.
    async fn phantom(&mut self) -> Option<()> {
        let (own, _) = self.pair(1);
        let is_empty = self.query(Some(own.0)).await?.is_empty();
        self.write(own, is_empty.then(Row::default)).await
    }

    async fn toggle(&mut self) -> Option<()> {
        let (own, _) = self.pair(2);
        let is_absent = !self.query(Some(own.0)).await?.contains_key(&id(own));
        self.write(own, is_absent.then(Row::default)).await
    }

    async fn append(&mut self) -> Option<()> {
        let (place, _) = self.pair(LISTS);
        let mut list = self.read(place).await?.unwrap_or_default().list;
        list.push(self.done.tag);
        list.drain(..list.len().saturating_sub(ITEMS));
        self.write(place, Some(Row { list, ..Row::default() })).await
    }

    /// Makes one to three random reads, then up to two unrelated writes.
    async fn anything(&mut self) -> Option<()> {
        for _ in 0..=self.desk.seed.below(2) {
            let place = (self.desk.seed.below(LISTS + 1), self.desk.seed.below(MEMBERS));
            match self.desk.seed.below(4) {
                0 | 1 => drop(self.read(place).await?),
                2 => drop(self.query(Some(place.0)).await?),
                _ => drop(self.query(None).await?),
            }
        }
        for _ in 0..self.desk.seed.below(3) {
            let place = (self.desk.seed.below(FREE), self.desk.seed.below(MEMBERS));
            let row = self.desk.seed.chance(80).then(Row::default);
            self.write(place, row).await?;
        }
        Some(())
    }

    /// Picks two different rows of a group.
    fn pair(&mut self, group: usize) -> (RowPosition, RowPosition) {
        let one = self.desk.seed.below(MEMBERS);
        ((group, one), (group, (one + 1 + self.desk.seed.below(MEMBERS - 1)) % MEMBERS))
    }

    async fn read(&mut self, place: RowPosition) -> Option<Option<Row>> {
        let row = self.transport.get(self.desk, &id(place)).await?;
        self.done.reads.push(Read::One(id(place), row.clone()));
        Some(row)
    }

    /// Queries one group through the index, or all rows, and records the result.
    async fn query(&mut self, group: Option<usize>) -> Option<Rows> {
        let found = self.transport.find(self.desk, group).await?;
        self.done.reads.push(Read::Many(group, found.clone()));
        Some(found)
    }

    /// Saves a row, or deletes it if `row` is `None`, and records the write.
    async fn write(&mut self, place: RowPosition, row: Option<Row>) -> Option<()> {
        let row = row.map(|row| Row { group: place.0, by: self.done.tag, ..row });
        self.transport.put(self.desk, COLLECTION, &id(place), row.as_ref()).await?;
        self.done.writes.push((id(place), row));
        Some(())
    }
}

fn row(document: &Value) -> Row {
    serde::Deserialize::deserialize(document).unwrap_or_else(|_| panic!("no transaction wrote {document}"))
}

/// The rows in an array of documents.
pub fn rows(documents: &Value) -> Option<Rows> {
    let with_id = |document: &Value| (document["_id"].as_str().unwrap().to_owned(), row(document));
    Some(documents.as_array()?.iter().map(with_id).collect())
}

/// Fetches the receipt of every transaction that wrote. Call this only after all clients have stopped.
pub async fn find_receipts(work: &Work, transactions: &mut [TransactionRecord]) {
    let http = Http::new(&work.directory);
    let mut writers: Vec<_> = transactions.iter_mut().filter(|done| !done.writes.is_empty()).collect();
    // Several at a time, because each read takes a round trip to a majority.
    for batch in writers.chunks_mut(8) {
        let receipts = futures_util::future::join_all(batch.iter().map(|done| receipt(work, &http, done))).await;
        for (done, receipt) in batch.iter_mut().zip(&receipts) {
            done.receipt = *receipt;
        }
        if receipts.contains(&Receipt::Unknown) {
            return;
        }
    }
}

async fn receipt(work: &Work, http: &Http, done: &TransactionRecord) -> Receipt {
    let path = format!("/api/doc?db={}&col={RECEIPTS}&id={}", done.database, receipt_id(done.tag));
    match wire::final_read(http, &work.directory, &path).await {
        Some(answer) if answer.status == 200 => Receipt::At(wire::etag(&answer).unwrap()),
        Some(_) => Receipt::Absent,
        None => Receipt::Unknown,
    }
}
