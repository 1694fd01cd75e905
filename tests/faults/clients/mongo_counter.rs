//! Increments over MongoDB's wire protocol, as retryable writes and in transactions.

use bson::{bson, doc};

use super::mongo::{self, Session};
use super::mongo_transactions;
use crate::workload::clients::counter::{COLLECTION, Channel, ID};
use crate::workload::clients::{ClientContext, retry};
use crate::workload::history::Protocol;
use crate::workload::updates::{Reply, Request};

impl Channel for Session {
    const PROTOCOL: Protocol = Protocol::Mongo;

    async fn increment(&mut self, desk: &mut ClientContext, tag: u64, field: String) -> Request<Option<u64>> {
        if desk.seed.chance(30) {
            in_transaction(desk, self, tag, field).await
        } else {
            over_mongo(desk, self, tag, field).await
        }
    }
}

async fn over_mongo(desk: &mut ClientContext, session: &mut Session, tag: u64, field: String) -> Request<Option<u64>> {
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
async fn in_transaction(
    desk: &mut ClientContext,
    session: &mut Session,
    tag: u64,
    field: String,
) -> Request<Option<u64>> {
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
    let reply = match mongo_transactions::run_alone(desk, session, command).await {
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
