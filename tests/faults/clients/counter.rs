//! Clients that all increment one document: one counter over HTTP, and one over MongoDB's wire protocol.
//! They mix operators and pipelines, and on the wire protocol also transactions.

use std::collections::BTreeMap;

use bson::{bson, doc};
use serde_json::{Value, json};

use super::mongo::{self, Session};
use super::retry::{self, Commands};
use super::wire::{self, Http};
use super::{Client, Desk, transactions};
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
        let is_transaction = desk.seed.chance(30);
        let (protocol, request) = match &mut self.channel {
            Channel::Http(commands) => (Protocol::Http, over_http(desk, commands, tag, field).await),
            Channel::Mongo(session) if is_transaction => {
                (Protocol::Mongo, in_transaction(desk, session, tag, field).await)
            }
            Channel::Mongo(session) => (Protocol::Mongo, over_mongo(desk, session, tag, field).await),
        };
        if matches!(request.reply, Reply::Unknown(_)) {
            self.series = None;
        }
        desk.book.increments.push(Increment { protocol, series, request });
    }
}

async fn over_http(desk: &mut Desk, commands: &mut Commands, tag: u64, field: String) -> Request<Option<u64>> {
    let successor = |path: &str| json!({ "$add": [{ "$ifNull": [format!("${path}"), 0] }, 1] });
    let update = if desk.seed.chance(30) {
        json!([{ "$set": { "total": successor("total"), field.as_str(): successor(&field) } }])
    } else {
        json!({ "$inc": { "total": 1, field: 1 } })
    };
    let arguments = format!("{}, {update}", json!({ "_id": ID }));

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
    let filter = doc! { "_id": ID };
    let successor = |path: &str| doc! { "$add": [{ "$ifNull": [format!("${path}"), 0] }, 1] };
    let update = if desk.seed.chance(30) {
        bson!([{ "$set": { "total": successor("total"), field.as_str(): successor(&field) } }])
    } else {
        bson!({ "$inc": { "total": 1, field: 1 } })
    };

    if desk.seed.chance(50) {
        let command = doc! { "update": COLLECTION, "updates": [{ "q": filter, "u": update, "upsert": true }] };
        retry::apply(desk, tag, &mut session.write(command), |reply| (reply["n"] == 1).then_some(None)).await
    } else {
        let command =
            doc! { "findAndModify": COLLECTION, "query": filter, "update": update, "upsert": true, "new": true };
        retry::apply(desk, tag, &mut session.write(command), |reply| reply["value"]["total"].as_u64().map(Some)).await
    }
}

/// Increments without reading, which commutes with the other clients; or returns the total, which conflicts with them.
async fn in_transaction(desk: &mut Desk, session: &mut Session, tag: u64, field: String) -> Request<Option<u64>> {
    let update = doc! { "$inc": { "total": 1, field: 1 } };
    let filter = if desk.seed.chance(50) {
        doc! { "_id": ID }
    } else {
        doc! { "total": { "$gte": 1 } }
    };
    let command = if desk.seed.chance(50) {
        doc! { "update": COLLECTION, "updates": [{ "q": filter, "u": update }] }
    } else {
        doc! { "findAndModify": COLLECTION, "query": filter, "update": update, "new": true, "fields": { "total": 1 } }
    };

    let start = desk.work.now();
    let reply = match transactions::run_alone(desk, session, command).await {
        Reply::Done(reply) => {
            let body = mongo::to_json(&reply.body.into());
            if body["n"] == 1 || body["lastErrorObject"]["n"] == 1 {
                Reply::Done(body["value"]["total"].as_u64())
            } else {
                Reply::Rejected("the counter does not exist yet".to_owned())
            }
        }
        Reply::Rejected(why) => Reply::Rejected(why),
        Reply::Unknown(why) => Reply::Unknown(why),
        Reply::Invalid(why) => Reply::Invalid(why),
    };
    Request { tag, start, end: desk.work.now(), reply }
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
