//! Transactions that read some documents and write others, so that the wrong order shows: each write carries its transaction's
//! number, and each transaction remembers what it has read. One that writes also writes a receipt, which nobody changes: that tells
//! in the end whether it has happened, and at which revision, whatever its client was told.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::{Value, json};

use super::wire::{self, Http, LIMIT, Sent};
use super::{Client, Desk};
use crate::history::{ACCOUNTS, End, Read, Receipt, Row, Rows, Transacted};
use crate::workload::Work;

/// They have a database of their own: watchers are told the others' changes.
const DATABASE: &str = "transactions";
/// Documents of a group.
const MEMBERS: usize = 3;
/// The groups below this one are for any use.
const FREE: usize = ACCOUNTS;
/// The group of the lists, and how many of its last items each keeps.
const LISTS: usize = ACCOUNTS + 1;
const ITEMS: usize = 8;
/// How often it is asked what became of one.
const ASKED: usize = 12;
/// How long a slow one may think before a read: its node compacts meanwhile, or installs a snapshot.
const THINKING: Duration = Duration::from_secs(4);
/// How long it may take until a node says whether there is a receipt.
const PATIENCE: Duration = Duration::from_secs(60);

pub struct Transactions {
    has_index: bool,
    is_slow: bool,
}

impl Transactions {
    pub fn quick() -> Self {
        Transactions { has_index: false, is_slow: false }
    }

    pub fn slow() -> Self {
        Transactions { has_index: false, is_slow: true }
    }
}

/// One request; what was answered, or the error: `null` where there was no answer.
async fn ask(desk: &Desk, url: &str, method: Method, path: &str, body: String) -> Result<Value, Value> {
    let request = desk.http.request(&desk.work.directory, method, &format!("{url}{path}&{LIMIT}")).body(body);
    let Sent::Answer(answer) = wire::send(request).await else { return Err(Value::Null) };
    answer.success().map_err(|_| serde_json::from_str::<Value>(&answer.body).unwrap_or_default()["error"].clone())
}

impl Client for Transactions {
    async fn step(&mut self, desk: &mut Desk) {
        let Some(url) = desk.node().map(|target| target.url) else { return };
        if !self.has_index {
            let index = json!({ "database": DATABASE, "collection": "c", "field": "group" }).to_string();
            self.has_index = ask(desk, &url, Method::POST, "/api/index?", index).await.is_ok();
        }
        let start = desk.work.now();
        let Ok(begun) = ask(desk, &url, Method::POST, "/api/tx/begin?", String::new()).await else { return };
        let (tx, since) = (begun["txID"].as_str().unwrap().to_owned(), begun["rev"].as_u64().unwrap());
        let done = Transacted { tag: desk.work.tag(), start, since, ..Transacted::default() };
        let mut open = Open { desk, url, tx, is_slow: self.is_slow, done };
        if open.work().await.is_some() {
            open.done.outcome = open.commit().await;
        }
        let done = Transacted { end: open.desk.work.now(), ..open.done };
        desk.work.operations.fetch_add(1, Ordering::Relaxed);
        desk.book.transactions.push(done);
    }
}

/// A transaction under way. What gives `None` could not be done, and then it is never committed.
struct Open<'a> {
    desk: &'a mut Desk,
    url: String,
    tx: String,
    is_slow: bool,
    done: Transacted,
}

/// A group, and a member of it.
type Place = (usize, usize);

fn id((group, member): Place) -> String {
    format!("{group}-{member}")
}

impl Open<'_> {
    async fn work(&mut self) -> Option<()> {
        match self.desk.seed.below(8) {
            0 => self.transfer().await?,
            1 => self.write_skew().await?,
            2 => self.phantom().await?,
            3 => self.append().await?,
            _ => self.anything().await?,
        }
        if !self.done.writes.is_empty() {
            let path = format!("doc?col=receipts&id={}", self.done.tag);
            self.ask(Method::PUT, &path, "{}".to_owned()).await.ok()?;
        }
        Some(())
    }

    /// Money goes from one account to another. One that is not there has none, and debts are allowed: the sum is always 0.
    async fn transfer(&mut self) -> Option<()> {
        let (from, to) = self.pair(ACCOUNTS);
        let amount = 1 + self.desk.seed.below(100) as i64;
        for (account, more) in [(from, -amount), (to, amount)] {
            let money = self.read(account).await?.unwrap_or_default().money + more;
            self.write(account, Some(Row { money, ..Row::default() })).await?;
        }
        Some(())
    }

    /// One of two may leave where both are there.
    async fn write_skew(&mut self) -> Option<()> {
        let (own, other) = self.pair(0);
        let there = [self.read(own).await?, self.read(other).await?];
        self.write(own, there.contains(&None).then(Row::default)).await
    }

    /// One may enter a group that is empty.
    async fn phantom(&mut self) -> Option<()> {
        let (own, _) = self.pair(1);
        let is_empty = self.query(Some(own.0)).await?.is_empty();
        self.write(own, is_empty.then(Row::default)).await
    }

    async fn append(&mut self) -> Option<()> {
        let (place, _) = self.pair(LISTS);
        let mut list = self.read(place).await?.unwrap_or_default().list;
        list.push(self.done.tag);
        list.drain(..list.len().saturating_sub(ITEMS));
        self.write(place, Some(Row { list, ..Row::default() })).await
    }

    /// Reads, then writes that have nothing to do with them, or none.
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

    /// Two members of a group.
    fn pair(&mut self, group: usize) -> (Place, Place) {
        let one = self.desk.seed.below(MEMBERS);
        ((group, one), (group, (one + 1 + self.desk.seed.below(MEMBERS - 1)) % MEMBERS))
    }

    async fn read(&mut self, place: Place) -> Option<Option<Row>> {
        let row = match self.get(&format!("doc?col=c&id={}", id(place))).await {
            Ok(document) => Some(row(&document)),
            // With `txID` it is the transaction that is not found.
            Err(error) if error["code"] == "not_found" && error["txID"].is_null() => None,
            Err(_) => return None,
        };
        self.done.reads.push(Read::One(id(place), row.clone()));
        Some(row)
    }

    /// A group, by the index; or all documents.
    async fn query(&mut self, group: Option<usize>) -> Option<Rows> {
        let filter = group.map(|group| format!("&filter=%7B%22group%22:{group}%7D")).unwrap_or_default();
        let found = self.get(&format!("query?col=c{filter}")).await.ok()?;
        let with_id = |document: &Value| (document["_id"].as_str().unwrap().to_owned(), row(document));
        let found: Rows = found.as_array()?.iter().map(with_id).collect();
        self.done.reads.push(Read::Many(group, found.clone()));
        Some(found)
    }

    async fn get(&mut self, path: &str) -> Result<Value, Value> {
        if self.is_slow && !self.desk.work.is_over() {
            tokio::time::sleep(self.desk.seed.between(Duration::ZERO, THINKING)).await;
        }
        self.ask(Method::GET, path, String::new()).await
    }

    /// Saves a document, or deletes it.
    async fn write(&mut self, place: Place, row: Option<Row>) -> Option<()> {
        let row = row.map(|row| Row { group: place.0, by: self.done.tag, ..row });
        let (method, body) =
            row.as_ref().map_or((Method::DELETE, String::new()), |row| (Method::PUT, json!(row).to_string()));
        self.ask(method, &format!("doc?col=c&id={}", id(place)), body).await.ok()?;
        self.done.writes.push((id(place), row));
        Some(())
    }

    async fn ask(&self, method: Method, path: &str, body: String) -> Result<Value, Value> {
        ask(self.desk, &self.url, method, &format!("/api/{path}&db={DATABASE}&tx={}", self.tx), body).await
    }

    /// Asked again, a commit says the same, on any node. Some clients never ask again.
    async fn commit(&mut self) -> End {
        let path = format!("/api/tx/commit?txID={}", self.tx);
        let asked = if self.desk.seed.chance(25) { 1 } else { ASKED };
        for _ in 0..asked {
            match ask(self.desk, &self.url, Method::POST, &path, String::new()).await {
                Ok(answer) => return End::Committed(answer["rev"].as_u64().unwrap()),
                // Both say that nothing was done.
                Err(error) if error["code"] == "conflict" || error["code"] == "not_found" => return End::Not,
                Err(_) => tokio::time::sleep(Duration::from_millis(300)).await,
            }
            if let Some(other) = self.desk.node() {
                self.url = other.url;
            }
        }
        End::Unknown
    }
}

fn row(document: &Value) -> Row {
    serde::Deserialize::deserialize(document).unwrap_or_else(|_| panic!("no transaction wrote {document}"))
}

/// Looks for the receipts of those that wrote, once nobody writes any more.
pub async fn find_receipts(work: &Work, transactions: &mut [Transacted]) {
    let http = Http::new();
    let mut writers: Vec<_> = transactions.iter_mut().filter(|done| !done.writes.is_empty()).collect();
    // Several at a time, because each read takes a round trip to a majority.
    for batch in writers.chunks_mut(8) {
        let receipts = futures_util::future::join_all(batch.iter().map(|done| receipt(work, &http, done.tag))).await;
        for (done, receipt) in batch.iter_mut().zip(&receipts) {
            done.receipt = *receipt;
        }
        if receipts.contains(&Receipt::Unknown) {
            return;
        }
    }
}

async fn receipt(work: &Work, http: &Http, tag: u64) -> Receipt {
    let end = Instant::now() + PATIENCE;
    while Instant::now() < end {
        for target in work.directory.targets() {
            let url = format!("{}/api/doc?db={DATABASE}&col=receipts&id={tag}&{LIMIT}", target.url);
            match wire::send(http.request(&work.directory, Method::GET, &url)).await {
                Sent::Answer(answer) if answer.status == 200 => return Receipt::At(wire::etag(&answer).unwrap()),
                Sent::Answer(answer) if answer.status == 404 => return Receipt::Absent,
                _ => {}
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Receipt::Unknown
}
