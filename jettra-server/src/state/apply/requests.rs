//! Requests that are carried out once, however often they arrive.
//!
//! The outcome of the first arrival is kept, an error too, and a repeat gets it again. Which outcomes are kept is decided
//! here, by cluster time and in log order, so every replica answers a repeat alike.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::run_for;
use crate::document::names::shown;
use crate::error::Error;
use crate::feature;
use crate::state::command::{By, Op, RequestKey};
use crate::state::model::{Envelope, Halt, Outcome, Settings, User, system};
use crate::state::stage::{Queue, Stage};
use crate::storage::keys::CollectionId;

/// Bytes in the longest principal, key or session id that is taken.
const MAX_PART: usize = 256;
/// Bytes of the answers that a session has not acknowledged, beyond which it gets no other: its record is one piece of a snapshot.
const MAX_OUTCOMES: usize = 16 << 20;

/// A document of `_requests`.
#[derive(Serialize, Deserialize)]
struct RequestDoc {
    #[serde(rename = "_id")]
    id: String,
    hash: String,
    outcome: Box<RawValue>,
}

/// A document of `_sessions`.
#[derive(Serialize, Deserialize)]
struct SessionDoc {
    #[serde(rename = "_id")]
    id: String,
    acked: u64,
    /// By sequence, all above `acked`.
    outcomes: Vec<Numbered>,
}

#[derive(Serialize, Deserialize)]
struct Numbered {
    sequence: u64,
    outcome: Box<RawValue>,
}

/// Carries `op` out unless the request was carried out before, and keeps its outcome.
pub(super) fn once(stage: &mut Stage<'_>, request: &RequestKey, by: Option<&By>, op: &Op) -> Result<Outcome, Halt> {
    let users = &stage.core.users;
    match request {
        RequestKey::Key { principal, key, hash } => match record_id(users, principal, key) {
            Ok(id) => by_key(stage, id, hash, by, op),
            Err(error) => Ok(Outcome::of(stage.rev, Err(error))),
        },
        RequestKey::Session { principal, session, sequence, acked } => match record_id(users, principal, session) {
            Ok(id) => by_session(stage, id, (*sequence, *acked), by, op),
            Err(error) => Ok(Outcome::of(stage.rev, Err(error))),
        },
    }
}

/// What a request came to that was carried out before, where that is still kept. `live` reads a record.
pub(in crate::state) fn outcome_of(
    request: &RequestKey,
    (users, settings): (&Users, &Settings),
    now_ms: u64,
    live: impl Fn(CollectionId, &str) -> Result<Option<Envelope>, Halt>,
) -> Result<Option<Outcome>, Halt> {
    let body_of = |collection, principal, key, ttl_ms| -> Result<Option<Bytes>, Halt> {
        let Ok(id) = record_id(users, principal, key) else { return Ok(None) };
        let record = live(collection, &id)?.filter(|record| !is_over(record, ttl_ms, now_ms));
        Ok(record.and_then(|record| record.body().cloned()))
    };
    match request {
        RequestKey::Key { principal, key, hash } => {
            let body = body_of(system::REQUESTS, principal, key, settings.request_ms)?;
            let doc = body.map(|body| system::parse::<RequestDoc>(&body, "a request's record")).transpose()?;
            doc.filter(|doc| doc.hash == *hash).map(|doc| replay(&doc.outcome)).transpose()
        }
        RequestKey::Session { principal, session, sequence, .. } => {
            let body = body_of(system::SESSIONS, principal, session, settings.session_ms)?;
            let doc = body.map(|body| system::parse::<SessionDoc>(&body, "a session's record")).transpose()?;
            let known = doc.iter().flat_map(|doc| &doc.outcomes).find(|known| known.sequence == *sequence);
            known.map(|known| replay(&known.outcome)).transpose()
        }
    }
}

fn by_key(stage: &mut Stage<'_>, id: String, hash: &str, by: Option<&By>, op: &Op) -> Result<Outcome, Halt> {
    let settings = &stage.core.settings;
    let ttl_ms = settings.request_ms;
    let queue = Queue {
        records: system::REQUESTS,
        order: system::REQUEST_ORDER,
        at_least_ms: ttl_ms,
        max_count: settings.max_requests,
        max_bytes: settings.max_request_bytes,
    };
    let known = stage.live(queue.records, &id)?;
    let is_new = known.is_none();
    #[cfg(feature = "planted-bugs")]
    let known = known.filter(|record| {
        !crate::planted::has(crate::planted::Bug::ForgetARequest)
            || !crate::planted::is_of_an_earlier_leader(record.rev)
    });
    if let Some(record) = known.filter(|record| !is_over(record, ttl_ms, stage.now_ms())) {
        let doc: RequestDoc = system::parse(record.body().map_or(&[], |body| body), "a request's record")?;
        if doc.hash == hash {
            return replay(&doc.outcome);
        }
        let message = "this Idempotency-Key came with another request before; use a fresh key for each request";
        return Ok(Outcome::of(stage.rev, Err(Error::conflict(message))));
    }
    // A repeat of what was done gets its answer, whatever became of the right to ask for it since.
    let (outcome, was_run) = run_for(stage, by, op)?;
    if !was_run {
        return Ok(outcome);
    }
    let doc = RequestDoc { id, hash: hash.to_owned(), outcome: raw(&outcome)? };
    stage.save(queue.records, &doc.id, body(&doc)?)?;
    if is_new {
        stage.enqueue(&queue, &doc.id)?;
    }
    stage.sweep(&queue, |record, now_ms| is_over(record, ttl_ms, now_ms))?;
    Ok(outcome)
}

fn by_session(
    stage: &mut Stage<'_>,
    id: String,
    (sequence, acked): (u64, u64),
    by: Option<&By>,
    op: &Op,
) -> Result<Outcome, Halt> {
    let settings = &stage.core.settings;
    let (ttl_ms, max_outcomes) = (settings.session_ms, settings.max_session_outcomes as usize);
    let queue = Queue {
        records: system::SESSIONS,
        order: system::SESSION_ORDER,
        at_least_ms: ttl_ms,
        max_count: settings.max_sessions,
        max_bytes: u64::MAX,
    };
    let known = stage.live(queue.records, &id)?;
    let is_new = known.is_none();
    // The record is parsed and written anew.
    if let Err(deferred) =
        stage.budget.charge(known.as_ref().and_then(Envelope::body).map_or(0, |body| 4 * body.len() as u64))
    {
        return Ok(Outcome::of(stage.rev, Err(deferred)));
    }
    let mut doc = match known.filter(|record| !is_over(record, ttl_ms, stage.now_ms())) {
        Some(record) => system::parse(record.body().map_or(&[], |body| body), "a session's record")?,
        None => SessionDoc { id, acked: 0, outcomes: Vec::new() },
    };
    let at = match doc.outcomes.binary_search_by_key(&sequence, |known| known.sequence) {
        Ok(at) => return replay(&doc.outcomes[at].outcome),
        Err(at) => at,
    };
    let refuse = |message: String| Ok(Outcome::of(stage.rev, Err(Error::bad_request(message))));
    if sequence <= doc.acked || acked >= sequence {
        return refuse(format!(
            "request {sequence} of the session was acknowledged (up to {}); number requests upwards from there",
            doc.acked.max(acked)
        ));
    }
    doc.acked = doc.acked.max(acked);
    let given_up = doc.outcomes.partition_point(|known| known.sequence <= doc.acked);
    if doc.outcomes.len() - given_up >= max_outcomes {
        return refuse(format!(
            "the session has {max_outcomes} answers that were not acknowledged; raise the acknowledged number"
        ));
    }
    let bytes: usize = doc.outcomes[given_up..].iter().map(|known| known.outcome.get().len()).sum();
    if bytes > MAX_OUTCOMES && stage.core.feature_level >= feature::REQUESTS {
        let message = format!(
            "the session has answers of more than {} MiB that were not acknowledged: try again with a higher acknowledged number",
            MAX_OUTCOMES >> 20
        );
        return Ok(Outcome::of(stage.rev, Err(Error::busy(message))));
    }
    // A repeat of what was done gets its answer, whatever became of the right to ask for it since.
    let (outcome, was_run) = run_for(stage, by, op)?;
    if !was_run {
        return Ok(outcome);
    }
    doc.outcomes.insert(at, Numbered { sequence, outcome: raw(&outcome)? });
    doc.outcomes.drain(..given_up);
    stage.save(queue.records, &doc.id, body(&doc)?)?;
    if is_new {
        stage.enqueue(&queue, &doc.id)?;
    }
    stage.sweep(&queue, |record, now_ms| is_over(record, ttl_ms, now_ms))?;
    Ok(outcome)
}

fn is_over(record: &Envelope, ttl_ms: u64, now_ms: u64) -> bool {
    record.time_ms.saturating_add(ttl_ms) <= now_ms
}

fn replay(outcome: &RawValue) -> Result<Outcome, Halt> {
    let outcome: Outcome = system::parse(outcome.get().as_bytes(), "the outcome of a request")?;
    Ok(Outcome { replayed: true, ..outcome })
}

fn raw(outcome: &Outcome) -> Result<Box<RawValue>, Halt> {
    serde_json::value::to_raw_value(outcome).map_err(|error| Halt::damage(format!("an outcome: {error}")))
}

fn body(doc: &impl Serialize) -> Result<Bytes, Halt> {
    Ok(serde_json::to_vec(doc).map_err(|error| Halt::damage(format!("a request's record: {error}")))?.into())
}

type Users = BTreeMap<String, User>;

/// One id for a principal and its key that no other pair has: nor a user who had the same name before.
fn record_id(users: &Users, principal: &str, key: &str) -> Result<String, Error> {
    for part in [principal, key] {
        if part.len() > MAX_PART {
            return Err(Error::bad_request(format!("{} is longer than {MAX_PART} bytes; shorten it", shown(part))));
        }
    }
    let length = principal.len();
    Ok(match users.get(principal).and_then(|user| user.created) {
        Some(created) => format!("{length}:{principal}:{created}:{key}"),
        None => format!("{length}:{principal}:{key}"),
    })
}
