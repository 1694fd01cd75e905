//! Clients that all increment one document: there is one counter for each protocol. They mix operators and pipelines.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::retry::{self, Commands};
use super::wire::{self, Http};
use super::{Client, ClientContext};
use crate::workload::history::Protocol;
use crate::workload::updates::{self, Increment, Reply, Request};
use crate::workload::work::Work;

pub const COLLECTION: &str = "counters";
pub const ID: &str = "hot";
/// The database of the MongoDB clients.
pub const MONGO_DATABASE: &str = "mongo";

/// The protocol of a counter's client.
pub trait Channel: Send + 'static {
    const PROTOCOL: Protocol;

    /// Adds 1 to the total and to `field`.
    fn increment(
        &mut self,
        desk: &mut ClientContext,
        tag: u64,
        field: String,
    ) -> impl Future<Output = Request<Option<u64>>> + Send;
}

pub struct Counter<C> {
    channel: C,
    series: Option<u64>,
}

impl<C> Counter<C> {
    pub fn over(channel: C) -> Self {
        Counter { channel, series: None }
    }
}

impl<C: Channel> Client for Counter<C> {
    async fn step(&mut self, desk: &mut ClientContext) {
        let tag = desk.work.tag();
        let series = *self.series.get_or_insert(tag);
        let request = self.channel.increment(desk, tag, format!("series.{series}")).await;
        if matches!(request.reply, Reply::Unknown(_)) {
            self.series = None;
        }
        desk.book.increments.push(Increment { protocol: C::PROTOCOL, series, request });
    }
}

impl Channel for Commands {
    const PROTOCOL: Protocol = Protocol::Http;

    async fn increment(&mut self, desk: &mut ClientContext, tag: u64, field: String) -> Request<Option<u64>> {
        over_http(desk, self, tag, field).await
    }
}

async fn over_http(desk: &mut ClientContext, commands: &mut Commands, tag: u64, field: String) -> Request<Option<u64>> {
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

/// Reads both counters after the clients have stopped.
pub async fn final_counters(work: &Work) -> BTreeMap<Protocol, updates::Counter> {
    let (http, mut counters) = (Http::new(&work.directory), BTreeMap::new());
    for (protocol, db) in [(Protocol::Http, retry::DATABASE), (Protocol::Mongo, MONGO_DATABASE)] {
        let path = format!("/api/doc?db={db}&col={COLLECTION}&id={ID}");
        let Some(answer) = wire::final_read(&http, &work.directory, &path).await else { continue };
        let counter = match answer.status {
            404 => updates::Counter::default(),
            _ => serde_json::from_str(&answer.body).unwrap_or_else(|_| panic!("not a counter: {}", answer.summary())),
        };
        counters.insert(protocol, counter);
    }
    counters
}
