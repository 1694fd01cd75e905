//! Idempotent requests: applied once, however often they are retried.
//!
//! The first outcome is stored, even an error, and a retry receives it again. Outcomes are evicted by the times in the log and
//! in log order, so every replica treats a retry alike.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::session_record::{SessionRecord, StoredRequest};
use super::{eviction, run_for};
use crate::document::json;
use crate::document::names::quote_truncated;
use crate::error::{Error, KeyRejection};
use crate::probes::probe;
use crate::replay;
use crate::state::command::{Head, Op, RequestKey};
use crate::state::model::{Envelope, Halt, Outcome, Settings, Stats, User, system};
use crate::state::stage::{Queue, Stage};
use crate::storage::keys::CollectionId;

/// The maximum length of a principal, key or session id.
const MAX_PART_BYTES: usize = 256;
/// A session with more unacknowledged outcomes is rejected, because its record must fit into one chunk of a snapshot.
const MAX_OUTCOME_BYTES: usize = 16 << 20;

/// A document of `_requests`.
#[derive(Serialize, Deserialize)]
struct RequestDoc<O = Outcome> {
    #[serde(rename = "_id")]
    id: String,
    hash: String,
    outcome: O,
}

/// A record as it was before the command of its request ran.
struct Loaded {
    collection: CollectionId,
    id: String,
    /// The newest version, which may be a tombstone or have expired.
    newest: Option<Envelope>,
    /// The statistics of the collection, which any write to it changes.
    stats: Stats,
}

impl Loaded {
    fn read(stage: &Stage<'_>, collection: CollectionId, id: String) -> Result<Loaded, Halt> {
        Ok(Loaded { collection, newest: stage.envelope(collection, &id)?, stats: stage.stats(collection), id })
    }

    fn live(&self) -> Option<&Envelope> {
        self.newest.as_ref().filter(|record| record.body().is_some())
    }

    /// Saves its next version, and evicts other records that are due.
    fn save(&self, stage: &mut Stage<'_>, queue: &Queue, body: Bytes) -> Result<(), Halt> {
        debug_assert_eq!(queue.records, self.collection);

        let bytes = body.len() as u64;
        // Of all commands, only an erasure writes such records.
        if stage.stats(self.collection) == self.stats {
            stage.replace(self.collection, &self.id, self.newest.as_ref(), body)?;
        } else {
            stage.save(self.collection, &self.id, body)?;
        }
        eviction::after_save(stage, queue, &self.id, bytes, self.live().is_none())
    }
}

/// The hash of a request whose outcome has its own record.
#[derive(Clone, Copy)]
enum RequestHash<'a> {
    OfKey(&'a str),
    OfStep(&'a str),
}

impl RequestHash<'_> {
    /// Rejects a request other than the one that has stored `first`.
    fn check(self, first: &str) -> Result<(), Error> {
        match self {
            Self::OfKey(hash) if !RequestKey::is_same_request(first, hash) => Err(KeyRejection::reused()),
            Self::OfStep(hash) if RequestKey::is_other_request(first, hash) => Err(KeyRejection::reused_number()),
            Self::OfKey(_) | Self::OfStep(_) => Ok(()),
        }
    }
}

/// Runs `op` and stores its outcome, or returns the stored outcome of an earlier attempt.
pub(super) fn once(stage: &mut Stage<'_>, request: &RequestKey, head: &Head, op: &Op) -> Result<Outcome, Halt> {
    let users = &stage.core.users;
    let has_hashes = stage.core.has(replay::SESSION_HASHES);
    match request {
        RequestKey::Key { principal, key, hash } => match record_id(users, principal, key) {
            Ok(id) => by_key(stage, id, RequestHash::OfKey(hash), head, op),
            Err(error) => Ok(Outcome::of(stage.rev, Err(error))),
        },
        RequestKey::Session { principal, session, sequence, acked, hash } => match record_id(users, principal, session)
        {
            Ok(id) => by_session(stage, id, (*sequence, *acked), if has_hashes { hash } else { "" }, head, op),
            Err(error) => Ok(Outcome::of(stage.rev, Err(error))),
        },
        RequestKey::Step { principal, session, sequence, acked, hash, key } => {
            match (record_id(users, principal, session), record_id(users, principal, key)) {
                (Ok(session), Ok(id)) => {
                    by_step(stage, (session, id), (*sequence, *acked), if has_hashes { hash } else { "" }, head, op)
                }
                (Err(error), _) | (_, Err(error)) => Ok(Outcome::of(stage.rev, Err(error))),
            }
        }
    }
}

/// The stored outcome of a request, or its rejection if its session has acknowledged its number, or if another request
/// has used its key or number. `live` reads a record.
pub(in crate::state) fn outcome_of(
    request: &RequestKey,
    (users, settings): (&Users, &Settings),
    now_ms: u64,
    live: impl Fn(CollectionId, &str) -> Result<Option<Envelope>, Halt>,
) -> Result<Option<Outcome>, Halt> {
    let read = |collection, principal: &str, key: &str, ttl_ms| -> Result<Option<(u64, Bytes)>, Halt> {
        let Ok(id) = record_id(users, principal, key) else { return Ok(None) };
        let record = live(collection, &id)?.filter(|record| !has_expired(record, ttl_ms, now_ms));
        Ok(record.and_then(|record| Some((record.rev, record.body()?.clone()))))
    };
    let of_key = |principal: &str, key: &str, hash: RequestHash<'_>| -> Result<Option<Outcome>, Halt> {
        let Some((rev, body)) = read(system::REQUESTS, principal, key, settings.request_ms)? else { return Ok(None) };
        let doc: RequestDoc = system::parse(&body, "a request's record")?;
        match hash.check(&doc.hash) {
            Ok(()) => Ok(Some(replay(doc.outcome))),
            Err(reused) => Ok(Some(Outcome::of(rev, Err(reused)))),
        }
    };
    let (principal, session, sequence, hash, step) = match request {
        RequestKey::Key { principal, key, hash } => return of_key(principal, key, RequestHash::OfKey(hash)),
        RequestKey::Session { principal, session, sequence, hash, .. } => (principal, session, *sequence, hash, None),
        RequestKey::Step { principal, session, sequence, hash, key, .. } => {
            (principal, session, *sequence, hash, Some(key))
        }
    };
    if let Some((rev, body)) = read(system::SESSIONS, principal, session, settings.session_ms)? {
        let record = SessionRecord::parse(&body)?;
        let known = record.get(sequence)?;
        if let Err(rejection) = check_number(&record, sequence, 0).and_then(|()| check_reuse(known.as_ref(), hash)) {
            return Ok(Some(Outcome::of(rev, Err(rejection))));
        }
        if let Some(known) = known.filter(|_| step.is_none()) {
            return Ok(Some(replay(known.outcome)));
        }
    }
    step.map_or(Ok(None), |key| of_key(principal, key, RequestHash::OfStep(hash)))
}

fn by_key(stage: &mut Stage<'_>, id: String, hash: RequestHash<'_>, head: &Head, op: &Op) -> Result<Outcome, Halt> {
    let settings = &stage.core.settings;
    let ttl_ms = settings.request_ms;
    let queue = Queue {
        records: system::REQUESTS,
        order: system::REQUEST_ORDER,
        at_least_ms: ttl_ms,
        max_count: settings.max_requests.min(stage.tunables().max_requests),
        max_bytes: settings.max_request_bytes,
    };
    let loaded = Loaded::read(stage, queue.records, id)?;
    let known = loaded.live();
    #[cfg(feature = "planted-bugs")]
    let known = known.filter(|record| record.rev >= stage.meta.forgotten_before);
    if let Some(record) = known.filter(|record| !has_expired(record, ttl_ms, stage.present_ms())) {
        let doc: RequestDoc = system::parse(record.body().map_or(&[], |body| body), "a request's record")?;
        probe!(KeyReplayed);
        return match hash.check(&doc.hash) {
            Ok(()) => Ok(replay(doc.outcome)),
            Err(reused) => Ok(Outcome::of(stage.rev, Err(reused))),
        };
    }
    // Credentials are checked only here, so a retry receives its stored outcome even after a revocation.
    let (outcome, is_decided) = run_for(stage, head, op)?;
    if !is_decided {
        return Ok(outcome);
    }
    let (RequestHash::OfKey(hash) | RequestHash::OfStep(hash)) = hash;
    let doc = RequestDoc { id: loaded.id.clone(), hash: hash.to_owned(), outcome: storable(stage, op, &outcome) };
    loaded.save(stage, &queue, body(&doc)?)?;
    Ok(outcome)
}

fn by_session(
    stage: &mut Stage<'_>,
    id: String,
    (sequence, acked): (u64, u64),
    hash: &str,
    head: &Head,
    op: &Op,
) -> Result<Outcome, Halt> {
    let loaded = Loaded::read(stage, system::SESSIONS, id)?;
    let mut record = match session_of(stage, &loaded)? {
        Ok(record) => record,
        Err(deferred) => return Ok(Outcome::of(stage.rev, Err(deferred))),
    };
    let known = record.get(sequence)?;
    if let Err(reused) = check_reuse(known.as_ref(), hash) {
        return Ok(Outcome::of(stage.rev, Err(reused)));
    }
    if let Some(known) = known {
        probe!(SessionReplayed);
        return Ok(replay(known.outcome));
    }
    if let Err(superseded) = check_number(&record, sequence, acked) {
        return Ok(Outcome::of(stage.rev, Err(superseded)));
    }
    record.acknowledge(acked);
    let max_outcomes = stage.core.settings.max_session_outcomes as usize;
    if record.count() >= max_outcomes {
        return Ok(Outcome::of(stage.rev, Err(KeyRejection::session_full(max_outcomes))));
    }
    if stage.core.has(replay::REQUESTS) && record.exceeds(MAX_OUTCOME_BYTES)? {
        let message = format!(
            "the session has answers of more than {} MiB that were not acknowledged: try again with a higher acknowledged number",
            MAX_OUTCOME_BYTES >> 20
        );
        return Ok(Outcome::of(stage.rev, Err(Error::busy(message))));
    }
    // Credentials are checked only here, so a retry receives its stored outcome even after a revocation.
    let (outcome, is_decided) = run_for(stage, head, op)?;
    if !is_decided {
        return Ok(outcome);
    }
    record.insert(sequence, hash, &storable(stage, op, &outcome))?;
    save_session(stage, &loaded, &record)?;
    Ok(outcome)
}

fn by_step(
    stage: &mut Stage<'_>,
    (session, id): (String, String),
    (sequence, acked): (u64, u64),
    hash: &str,
    head: &Head,
    op: &Op,
) -> Result<Outcome, Halt> {
    let loaded = Loaded::read(stage, system::SESSIONS, session)?;
    let checked =
        session_of(stage, &loaded)?.and_then(|record| check_number(&record, sequence, acked).map(|()| record));
    let mut record = match checked {
        Ok(record) => record,
        Err(error) => return Ok(Outcome::of(stage.rev, Err(error))),
    };
    if let Err(reused) = check_reuse(record.get(sequence)?.as_ref(), hash) {
        return Ok(Outcome::of(stage.rev, Err(reused)));
    }

    let outcome = by_key(stage, id, RequestHash::OfStep(hash), head, op)?;
    probe!(StepReplayed if outcome.replayed);
    // The first operation of the request may have failed before it reached the log.
    if acked > record.acked() {
        record.acknowledge(acked);
        save_session(stage, &loaded, &record)?;
    }
    Ok(outcome)
}

/// The outcome as it is stored. The error of a commit may name any document of its snapshot, also one that has been erased since.
fn storable<'a>(stage: &Stage<'_>, op: &Op, outcome: &'a Outcome) -> Cow<'a, Outcome> {
    let mut stored = Cow::Borrowed(outcome);
    if outcome.result.is_err() && matches!(op, Op::Commit { since, .. } if *since < stage.core.cleanups.due_rev()) {
        stored.to_mut().redact(None);
    }
    stored
}

/// Parses the record of a session, or starts an empty one. The inner error is that of the step budget.
fn session_of<'a>(stage: &Stage<'_>, loaded: &'a Loaded) -> Result<Result<SessionRecord<'a>, Error>, Halt> {
    // The record is parsed and written again.
    let steps = loaded.live().and_then(Envelope::body).map_or(0, |body| 4 * body.len() as u64);
    if let Err(deferred) = stage.budget.charge(steps) {
        return Ok(Err(deferred));
    }

    let known = loaded.live().filter(|record| !has_expired(record, stage.core.settings.session_ms, stage.present_ms()));
    match known.and_then(Envelope::body) {
        Some(body) => SessionRecord::parse(body).map(Ok),
        None => Ok(Ok(SessionRecord::default())),
    }
}

/// Rejects a number that the session, or the request itself, has acknowledged.
fn check_number(record: &SessionRecord<'_>, sequence: u64, acked: u64) -> Result<(), Error> {
    let acked = record.acked().max(acked);
    if sequence <= acked { Err(KeyRejection::superseded(sequence, acked)) } else { Ok(()) }
}

/// Rejects a request whose number has the outcome of another request.
fn check_reuse(known: Option<&StoredRequest>, hash: &str) -> Result<(), Error> {
    match known.and_then(|first| first.hash.as_deref()) {
        Some(first) if RequestKey::is_other_request(first, hash) => Err(KeyRejection::reused_number()),
        _ => Ok(()),
    }
}

fn save_session(stage: &mut Stage<'_>, loaded: &Loaded, record: &SessionRecord<'_>) -> Result<(), Halt> {
    let queue = Queue {
        records: system::SESSIONS,
        order: system::SESSION_ORDER,
        at_least_ms: stage.core.settings.session_ms,
        max_count: stage.core.settings.max_sessions,
        max_bytes: u64::MAX,
    };
    loaded.save(stage, &queue, record.encode(&loaded.id)?)
}

/// Edits the outcomes in a record of `_requests` or `_sessions`. `edit` returns whether it has changed one.
pub(super) fn redact(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    id: &str,
    edit: impl Fn(&mut Outcome) -> bool,
) -> Result<(), Halt> {
    let Some(record) = stage.live(collection, id)? else { return Ok(()) };
    let stored = record.body().map_or(&[][..], |body| body);
    let Some(body) = redacted(collection, stored, |outcome| Ok(edit(outcome)))? else { return Ok(()) };

    // Saving a record renews it, which must not bring back one that has expired.
    let settings = &stage.core.settings;
    let ttl_ms = if collection == system::SESSIONS { settings.session_ms } else { settings.request_ms };
    if has_expired(&record, ttl_ms, stage.present_ms()) {
        return stage.remove(collection, id).map(drop);
    }
    stage.save(collection, id, body)
}

/// The record as [`redact`] would store it; `None` if it would not change.
pub(in crate::state) fn redacted(
    collection: CollectionId,
    record: &[u8],
    mut edit: impl FnMut(&mut Outcome) -> Result<bool, Halt>,
) -> Result<Option<Bytes>, Halt> {
    if collection != system::SESSIONS {
        let mut doc: RequestDoc = system::parse(record, "a request's record")?;
        return edit(&mut doc.outcome)?.then(|| body(&doc)).transpose();
    }
    let mut session = SessionRecord::parse(record)?;
    if !session.change_outcomes(edit)? {
        return Ok(None);
    }
    let id = json::member(record, "_id").and_then(json::unquote);
    session.encode(&id.ok_or_else(|| Halt::damage("a session's record has no id"))?).map(Some)
}

pub(super) fn has_expired(record: &Envelope, ttl_ms: u64, now_ms: u64) -> bool {
    record.time_ms.saturating_add(ttl_ms) <= now_ms
}

fn replay(outcome: Outcome) -> Outcome {
    Outcome { replayed: true, ..outcome }
}

fn body(doc: &impl Serialize) -> Result<Bytes, Halt> {
    Ok(serde_json::to_vec(doc).map_err(|error| Halt::damage(format!("a request's record: {error}")))?.into())
}

type Users = BTreeMap<String, User>;

/// A unique record id for a principal and a key. It differs from that of an earlier user with the same name.
fn record_id(users: &Users, principal: &str, key: &str) -> Result<String, Error> {
    for part in [principal, key] {
        if part.len() > MAX_PART_BYTES {
            return Err(Error::bad_request(format!(
                "{} is longer than {MAX_PART_BYTES} bytes; shorten it",
                quote_truncated(part)
            )));
        }
    }
    let length = principal.len();
    Ok(match users.get(principal).and_then(|user| user.created) {
        Some(created) => format!("{length}:{principal}:{created}:{key}"),
        None => format!("{length}:{principal}:{key}"),
    })
}

/// The principal in the result of [`record_id`].
pub(super) fn principal_of(record_id: &str) -> &str {
    let principal = record_id.split_once(':').and_then(|(length, rest)| rest.get(..length.parse().ok()?));
    principal.unwrap_or_default()
}
