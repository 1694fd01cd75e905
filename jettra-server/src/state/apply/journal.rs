//! Writes the cluster event log and the records of drops. Events that follow from an entry are written as it is
//! applied, so a change of leader neither loses nor repeats them. The leader proposes the others as commands.

use jettra_client::wire::{ClusterEvent, EventKind, Status};
use serde_json::{Map, Value};

use super::json;
use crate::error::Error;
use crate::replay;
use crate::state::model::{
    ApplyError, CommandResult, DropDoc, Envelope, Halt, MAX_DROPS, MemberDoc, NEW_TIMELINE, NewEvent, Settings,
    event_id, system,
};
use crate::state::stage::Stage;
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};

/// The limit on the message and details of a proposed event.
const MAX_EVENT_BYTES: usize = 16 << 10;
/// The old records that one new record evicts. After a limit was lowered, later writes continue.
const MAX_TRIMMED: u32 = 256;
/// Names that the details of an event must not use.
const RESERVED_FIELDS: [&str; 6] = ["rev", "time", "kind", "node", "by", "message"];

/// `cluster_event`: records an event that a node has observed.
pub(super) fn command(stage: &mut Stage<'_>, event: &NewEvent) -> Result<CommandResult, ApplyError> {
    if let Some(field) = RESERVED_FIELDS.iter().find(|field| event.details.contains_key(**field)) {
        return Err(
            Error::bad_request(format!("an event has a field {field} of its own; name the detail otherwise")).into()
        );
    }
    let bytes = event.message.len() + serde_json::to_vec(&event.details).map_or(0, |details| details.len());
    if bytes > MAX_EVENT_BYTES {
        let message =
            format!("the event has {bytes} bytes of message and details and may have {MAX_EVENT_BYTES}; shorten it");
        return Err(Error::bad_request(message).into());
    }
    write(stage, event.clone())?;

    if stage.core.has(replay::ARCHIVE_CHAIN)
        && let Some(timeline) = event.details.get(NEW_TIMELINE).and_then(Value::as_u64)
        && let Ok(timeline) = u32::try_from(timeline)
    {
        stage.meta.chain.timeline = timeline;
    }
    Ok(CommandResult::Done { changed: true })
}

/// Writes an event and evicts the oldest ones beyond the limits.
pub(super) fn write(stage: &mut Stage<'_>, event: NewEvent) -> Result<(), ApplyError> {
    let NewEvent { kind, node, by, message, details } = event;
    let id = event_id(stage.rev, stage.next_event());
    let event = ClusterEvent { rev: stage.rev, time: stage.now_ms(), kind, node, by, message, details };
    stage.save(system::EVENTS, &id, json(&event)?)?;
    let settings = &stage.core.settings;
    let bounds = Bounds { count: settings.max_events, bytes: settings.max_event_bytes, ms: settings.event_ms };
    Ok(trim(stage, system::EVENTS, &bounds)?)
}

/// Stores the record of a dropped collection.
pub(super) fn dropped(stage: &mut Stage<'_>, record: &DropDoc) -> Result<(), ApplyError> {
    let id = event_id(stage.rev, stage.next_event());
    stage.save(system::DROPS, &id, json(record)?)?;
    Ok(trim(stage, system::DROPS, &Bounds { count: MAX_DROPS, bytes: u64::MAX, ms: u64::MAX })?)
}

/// The retention limits of a log.
pub(super) struct Bounds {
    pub count: u64,
    pub bytes: u64,
    /// The maximum age.
    pub ms: u64,
}

pub(super) fn trim(stage: &mut Stage<'_>, collection: CollectionId, bounds: &Bounds) -> Result<(), Halt> {
    let now_ms = stage.present_ms();
    for _ in 0..MAX_TRIMMED {
        let stats = stage.stats(collection);
        let too_many = stats.count > bounds.count || stats.bytes > bounds.bytes;
        let Some((id, time_ms)) = oldest(stage, collection)? else { break };
        let is_last = stats.count <= 1;
        if is_last || !(too_many || time_ms.saturating_add(bounds.ms) <= now_ms) {
            break;
        }
        stage.remove(collection, &id)?;
        stage.advance_front(collection, id);
    }
    Ok(())
}

/// The id and time of the oldest event.
fn oldest(stage: &mut Stage<'_>, collection: CollectionId) -> Result<Option<(String, u64)>, Halt> {
    let end = keys::current_end(collection);
    loop {
        let from = stage.before_front(collection);
        let Some((key, value)) = stage.first(&from, &end, Order::Ascending)? else { return Ok(None) };
        let id = keys::current_id(&key).ok_or_else(|| Halt::damage("the key of an event"))?.to_owned();
        let envelope = Envelope::decode(&value)?;
        if envelope.body().is_some() {
            return Ok(Some((id, envelope.time_ms)));
        }
        // Skip a tombstone that is retained for a pinned view.
        stage.advance_front(collection, id);
    }
}

pub(super) fn created(stage: &mut Stage<'_>, cluster_id: &str) -> Result<(), ApplyError> {
    let message = format!("the cluster {cluster_id} began");
    write(stage, NewEvent::new(EventKind::Created, message).with("clusterId", cluster_id))
}

/// Records the settings that have changed.
pub(super) fn settings(stage: &mut Stage<'_>, before: &Settings, after: &Settings) -> Result<(), ApplyError> {
    let fields = |settings: &Settings| match serde_json::to_value(settings) {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    };
    let (before, mut changed) = (fields(before), fields(after));
    for name in before.keys() {
        // Some settings are not serialized when they are 0 or empty.
        changed.entry(name).or_insert_with(|| if before[name].is_string() { "".into() } else { 0.into() });
    }
    changed.retain(|name, value| before.get(name) != Some(value));
    let changed = Settings::for_report(changed);
    let said: Vec<String> = changed.iter().map(|(name, value)| format!("{name} to {value}")).collect();
    let message = format!("settings were changed: {}", said.join(", "));
    write(stage, NewEvent::new(EventKind::Settings, message).with("changed", changed))
}

/// Records the events that a change of a member's document implies.
pub(super) fn member(stage: &mut Stage<'_>, before: Option<&MemberDoc>, after: &MemberDoc) -> Result<(), ApplyError> {
    let (id, url) = (&after.id, &after.url);
    let mut events: Vec<NewEvent> = Vec::new();
    let mut tell = |kind, message: String| events.push(NewEvent::new(kind, message).node(id.as_str()));
    match (before.map(|doc| doc.voter), after.voter) {
        (None, None) => {}
        (None | Some(None), Some(true)) => tell(EventKind::Joined, format!("{id} joined the cluster and votes")),
        (None | Some(None), Some(false)) if after.replica => {
            tell(EventKind::Joined, format!("{id} joined the cluster as a read replica"));
        }
        (None | Some(None), Some(false)) => {
            tell(EventKind::Joined, format!("{id} joined the cluster and is catching up; it does not vote yet"));
        }
        (Some(Some(false)), Some(true)) => {
            tell(EventKind::Promoted, format!("{id} has caught up and votes from now on"))
        }
        (Some(Some(true)), Some(false)) if after.replica => {
            tell(EventKind::Demoted, format!("{id} votes no more: it is a read replica from now on"));
        }
        (Some(Some(true)), Some(false)) => tell(EventKind::Demoted, format!("{id} votes no more")),
        _ => {}
    }
    let status = before.map_or(after.status, |doc| doc.status);
    match (status, after.status) {
        (before, after) if before == after => {}
        (_, Status::Inactive) => tell(EventKind::Silent, format!("{id} at {url} is heard no more")),
        (Status::Inactive, _) => tell(EventKind::Returned, format!("{id} at {url} is heard again")),
        _ => {}
    }
    match (before.is_some_and(|doc| doc.paused), after.paused) {
        (false, true) => tell(EventKind::Paused, format!("{id} is paused: it votes and is not elected")),
        (true, false) => tell(EventKind::Resumed, format!("{id} is paused no more and may be elected")),
        _ => {}
    }
    match before {
        None if after.voter.is_none() => {
            let message = format!("{id} at {url} was registered as a node of the cluster");
            let event = NewEvent::new(EventKind::Registered, message).node(id.as_str());
            events.push(event.with("url", url.as_str()).with("raftId", after.raft_id));
        }
        Some(before) if before.url != *url => {
            let event = NewEvent::new(EventKind::Moved, format!("{id} moved from {} to {url}", before.url));
            events.push(event.node(id.as_str()).with("url", url.as_str()).with("before", before.url.as_str()));
        }
        _ => {}
    }
    // The first membership precedes any command, so there is no cluster time yet. `created` records the bootstrap.
    if stage.now_ms() == 0 {
        return Ok(());
    }
    events.into_iter().try_for_each(|event| write(stage, event))
}

pub(super) fn upgraded(stage: &mut Stage<'_>, level: u64) -> Result<(), ApplyError> {
    let message = format!("the feature level is {level} from now on: versions that do not support it cannot take part");
    write(stage, NewEvent::new(EventKind::Upgraded, message).with("featureLevel", level))
}

pub(super) fn stopped(stage: &mut Stage<'_>, doc: &MemberDoc) -> Result<(), ApplyError> {
    write(stage, NewEvent::new(EventKind::Stopped, format!("{} was asked to stop", doc.id)).node(doc.id.as_str()))
}

pub(super) fn removed(stage: &mut Stage<'_>, id: &str) -> Result<(), ApplyError> {
    write(stage, NewEvent::new(EventKind::Removed, format!("{id} is no member any more")).node(id))
}
