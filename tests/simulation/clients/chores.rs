//! Administrative requests, which leave work for the periodic tasks and change what a node keeps in memory.
//!
//! Any of them may fail, and nothing repeats or completes one. The checks of `upkeep` judge the result.

use reqwest::Method;
use serde_json::{Value, json};

use crate::workload::clients::ClientContext;
use crate::workload::clients::wire::LIMIT;
use crate::world::World;

const DATABASES: [&str; 4] = ["chores", "chores", "chores", "errands"];
const COLLECTIONS: [&str; 2] = ["a", "b"];
const DOCUMENTS: usize = 12;

const INDEXES: [&str; 6] = [
    "{n: 1}",
    "{n: 1, tags: -1}",
    "{tags: 1}, {partialFilterExpression: {n: {$gt: 1}}}",
    "{n: -1}, {unique: true}",
    "{at: 1}, {expireAfterSeconds: 1}",
    "{at: 1}, {expireAfterSeconds: 3600}",
];

struct Chore<'a> {
    world: &'a World,
    desk: &'a mut ClientContext,
    url: String,
    db: &'static str,
    col: &'static str,
}

pub(super) async fn step(world: &World, desk: &mut ClientContext) {
    let Some(url) = desk.node().map(|node| node.url) else { return };
    let db = *desk.seed.pick(&DATABASES);
    let col = *desk.seed.pick(&COLLECTIONS);
    let mut chore = Chore { world, desk, url, db, col };

    // Most chores have no effect on an empty collection.
    chore.write().await;
    match chore.desk.seed.below(100) {
        0..35 => chore.change_indexes().await,
        35..65 => chore.change_catalog().await,
        65..96 => chore.remove_history().await,
        96..99 => chore.change_user().await,
        _ => chore.abandon_restore().await,
    }
    let machine = world.members().into_iter().find(|machine| machine.url() == chore.url);
    world.trace().signal(machine.map(|machine| machine.id()), "chore");
}

impl Chore<'_> {
    async fn send(&self, method: Method, path: &str, body: Value) {
        let separator = if path.contains('?') { '&' } else { '?' };
        let response = self.desk.request(method, &self.url, &format!("{path}{separator}{LIMIT}"), body).await;
        self.world.trace().count(if response.is_some_and(|r| r.status < 300) { "chore-done" } else { "chore-failed" });
    }

    async fn command(&self, text: &str) {
        self.send(Method::POST, &format!("/api/command?db={}", self.db), json!({ "command": text })).await;
    }

    fn namespace(&self) -> String {
        format!("db={}&col={}", self.db, self.col)
    }

    fn draw_id(&mut self) -> String {
        format!("d{}", self.desk.seed.below(DOCUMENTS))
    }

    async fn write(&mut self) {
        let col = self.col;
        let n = self.desk.seed.below(4);
        match self.desk.seed.below(6) {
            0 => self.command(&format!("db.{col}.deleteOne({{n: {n}}})")).await,
            1 => self.command(&format!("db.{col}.updateOne({{n: {n}}}, {{$inc: {{n: 1}}}})")).await,
            _ => {
                let now_ms = self.world.time().unix_ms();
                let mut document = |n: usize| json!({ "_id": self.draw_id(), "n": n, "tags": [n, 9], "at": now_ms });
                let documents = Value::from_iter((n..n + 5).map(&mut document));
                self.send(Method::POST, &format!("/api/docs?{}", self.namespace()), documents).await;
            }
        }
    }

    async fn change_indexes(&mut self) {
        let col = self.col;
        let seed = &mut self.desk.seed;
        let text = match seed.below(8) {
            0 => format!("db.{col}.dropIndexes()"),
            1 => format!("db.{col}.dropIndex({{n: 1}})"),
            2 | 3 => {
                let change = *seed.pick(&["expireAfterSeconds: 0", "expireAfterSeconds: 600", "hidden: true"]);
                format!("db.runCommand({{collMod: '{col}', index: {{keyPattern: {{at: 1}}, {change}}}}})")
            }
            _ => format!("db.{col}.createIndex({})", seed.pick(&INDEXES)),
        };
        self.command(&text).await;
    }

    async fn change_catalog(&mut self) {
        let Chore { db, col, .. } = *self;
        match self.desk.seed.below(8) {
            0 | 1 => self.command(&format!("db.{col}.drop()")).await,
            2 => self.command("db.a.renameCollection('b', true)").await,
            3 => {
                let options = *self.desk.seed.pick(&["capped: true, size: 4096, max: 4", "insertionOrder: true"]);
                self.command(&format!("db.{col}.drop()")).await;
                self.command(&format!("db.createCollection('{col}', {{{options}}})")).await;
            }
            4 => {
                let limit = self.desk.seed.pick(&[5, 100]);
                let text = format!("db.runCommand({{collMod: '{col}', validator: {{n: {{$lt: {limit}}}}}}})");
                self.command(&text).await;
            }
            5 => {
                let rules = json!({ "_id": "rules", col: [{ "n": { "type": "non_negative" } }] });
                self.send(Method::POST, &format!("/api/doc?db={db}&col=_rules"), rules).await;
            }
            6 => self.send(Method::DELETE, &format!("/api/dbs?name={db}"), Value::Null).await,
            _ => self.send(Method::POST, "/api/dbs/rename", json!({ "oldName": db, "newName": "errands" })).await,
        }
    }

    async fn remove_history(&mut self) {
        let namespace = self.namespace();
        match self.desk.seed.below(4) {
            0 => {
                let retention = json!({ "maxVersions": self.desk.seed.below(3), "maxAgeMs": 1_000 });
                self.send(Method::PUT, &format!("/api/history/retention?{namespace}"), retention).await;
            }
            1 => self.send(Method::POST, &format!("/api/history/purge?{namespace}"), Value::Null).await,
            _ => {
                let ids = json!({ "ids": [self.draw_id()] });
                self.send(Method::POST, &format!("/api/history/erase?{namespace}"), ids).await;
            }
        }
    }

    /// It is rare, because hashing a password takes real time.
    async fn change_user(&mut self) {
        let user = json!({ "username": "clerk", "password": "the first password", "allowed_dbs": [self.db] });
        self.send(Method::POST, "/api/users", user).await;
        let change = json!({ "password": "the second password", "retain_for_ms": 1_000 });
        self.send(Method::PUT, "/api/users?id=clerk", change).await;
    }

    /// Restores need threads, so this creates what an interrupted one leaves: a staging area of a process that has ended.
    async fn abandon_restore(&mut self) {
        let name = format!("restoring.{}.0000000000000000", self.desk.seed.pick(&[1, 1 << 20]));
        self.send(Method::POST, "/api/dbs", json!({ "name": name })).await;
    }
}
