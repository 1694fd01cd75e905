//! An explicit session whose multi-step writes arrive again after it has moved on, as they do when a frozen node wakes up.

use std::time::Duration;

use bson::{Document, doc};

use super::mongo::{DATABASE, Session};
use crate::mongo::{code, retryable};
use crate::workload::clients::{Client, ClientContext, retry};
use crate::workload::history::ScenarioKind;
use crate::workload::updates::Reply;

const COLLECTION: &str = "late";

pub struct LateCopies(pub Session);

impl Client for LateCopies {
    async fn step(&mut self, desk: &mut ClientContext) {
        if let Some(outcome) = play(desk, &mut self.0).await {
            desk.judge(ScenarioKind::LateCopies, outcome);
        }
        desk.idle(Duration::from_millis(200) + desk.work.options.pace).await;
    }
}

/// Writes two documents, deletes them, and sends the first write again. Returns `None` if a fault got in the way.
async fn play(desk: &mut ClientContext, session: &mut Session) -> Option<Result<(), String>> {
    let tag = desk.work.tag();
    let ids = [format!("{tag}a"), format!("{tag}b")];
    let each = |statement: fn(&str) -> Document| ids.iter().map(|id| statement(id)).collect::<Vec<_>>();
    let mut write = if desk.seed.chance(50) {
        doc! { "insert": COLLECTION, "documents": each(|id| doc! { "_id": id }) }
    } else {
        doc! { "update": COLLECTION, "updates": each(|id| doc! { "q": { "_id": id }, "u": {}, "upsert": true }) }
    };
    write.insert("ordered", desk.seed.chance(50));
    let late = retryable(write.clone(), &session.id, session.number + 1);
    if desk.seed.chance(30) {
        // The client gave up before any copy arrived.
        session.number += 1;
    } else if let Reply::Invalid(why) =
        retry::apply(desk, tag, &mut session.write(write), |reply| (reply["n"] == 2).then_some(())).await.reply
    {
        return Some(Err(why));
    }
    let delete = doc! { "delete": COLLECTION, "deletes": each(|id| doc! { "q": { "_id": id }, "limit": 1 }) };
    match retry::apply(desk, tag, &mut session.write(delete), |_| Some(())).await.reply {
        Reply::Done(()) => {}
        Reply::Invalid(why) => return Some(Err(why)),
        Reply::Rejected(_) | Reply::Unknown(_) => return None,
    }
    let reply = session.run_anywhere(desk, DATABASE, late).await?;
    let found = session.find(desk, DATABASE, COLLECTION, doc! { "_id": { "$in": ids.to_vec() } }).await?;
    if reply.is_ok() || reply.body.contains_key("writeErrors") || !found.is_empty() {
        return Some(Err(format!("a late copy got {reply}, and the deleted documents are now {found:?}")));
    }
    (reply.code() == Some(code::TRANSACTION_TOO_OLD)).then_some(Ok(()))
}
