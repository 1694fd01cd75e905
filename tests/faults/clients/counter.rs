//! Clients that all increment one document: one counter over HTTP, and one over MongoDB's wire protocol.

use std::collections::BTreeMap;

use bson::doc;
use serde_json::{Value, json};

use super::mongo::{self, Session};
use super::retry::{self, Commands};
use super::wire::{self, Http};
use super::{Client, Desk};
use crate::history::{Protocol, Way};
use crate::updates::{self, Increment, Reply, Request};
use crate::workload::Work;

const COLLECTION: &str = "counters";
const ID: &str = "hot";

pub struct Counter {
    channel: Channel,
    series: Option<u64>,
}

enum Channel {
    Http(Commands),
    Mongo(Session),
}

impl Counter {
    pub fn over_http(way: Way) -> Self {
        Counter { channel: Channel::Http(Commands::new(way)), series: None }
    }

    pub fn over_mongo() -> Self {
        Counter { channel: Channel::Mongo(Session::new()), series: None }
    }
}

impl Client for Counter {
    async fn step(&mut self, desk: &mut Desk) {
        let tag = desk.work.tag();
        let series = *self.series.get_or_insert(tag);
        let field = format!("series.{series}");
        let (protocol, request) = match &mut self.channel {
            Channel::Http(commands) => (Protocol::Http, over_http(desk, commands, tag, field).await),
            Channel::Mongo(session) => (Protocol::Mongo, over_mongo(desk, session, tag, field).await),
        };
        if matches!(request.reply, Reply::Unknown(_)) {
            self.series = None;
        }
        desk.book.increments.push(Increment { protocol, series, request });
    }
}

async fn over_http(desk: &mut Desk, commands: &mut Commands, tag: u64, field: String) -> Request<Option<u64>> {
    let arguments = format!("{}, {}", json!({ "_id": ID }), json!({ "$inc": { "total": 1, field: 1 } }));
    if desk.seed.chance(50) {
        let text = format!("db.{COLLECTION}.updateOne({arguments}, {{upsert: true}})");
        let mut command = commands.command(desk, &text);
        let parse = |response: &Value| (response["modified"] == 1 || response["upserted"] == ID).then_some(None);
        retry::apply(desk, tag, &mut command, parse).await
    } else {
        let text = format!("db.{COLLECTION}.findOneAndUpdate({arguments}, {{upsert: true, returnDocument: 'after'}})");
        let mut command = commands.command(desk, &text);
        retry::apply(desk, tag, &mut command, |document| document["total"].as_u64().map(Some)).await
    }
}

async fn over_mongo(desk: &mut Desk, session: &mut Session, tag: u64, field: String) -> Request<Option<u64>> {
    let (filter, update) = (doc! { "_id": ID }, doc! { "$inc": { "total": 1, field: 1 } });
    if desk.seed.chance(50) {
        let command = doc! { "update": COLLECTION, "updates": [{ "q": filter, "u": update, "upsert": true }] };
        retry::apply(desk, tag, &mut session.write(command), |reply| (reply["n"] == 1).then_some(None)).await
    } else {
        let command =
            doc! { "findAndModify": COLLECTION, "query": filter, "update": update, "upsert": true, "new": true };
        retry::apply(desk, tag, &mut session.write(command), |reply| reply["value"]["total"].as_u64().map(Some)).await
    }
}

/// Reads both counters after the clients have stopped.
pub async fn final_counters(work: &Work) -> BTreeMap<Protocol, updates::Counter> {
    let (http, mut counters) = (Http::new(), BTreeMap::new());
    for (protocol, db) in [(Protocol::Http, retry::DATABASE), (Protocol::Mongo, mongo::DATABASE)] {
        let path = format!("/api/doc?db={db}&col={COLLECTION}&id={ID}");
        let Some(answer) = wire::final_read(&http, &work.directory, &path).await else { continue };
        let counter = match answer.status {
            404 => updates::Counter::default(),
            _ => serde_json::from_str(&answer.body).unwrap_or_else(|_| panic!("not a counter: {}", answer.shown())),
        };
        counters.insert(protocol, counter);
    }
    counters
}
