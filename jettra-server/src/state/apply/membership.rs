//! Maintains `_clusternodes`. The set of members follows the Raft membership; commands set their role, status and
//! description.

use std::collections::BTreeSet;
use std::sync::Arc;

use jettra_client::wire::{Role, Status};

use super::{journal, json, placement};
use crate::document::NodeName;
use crate::error::Error;
use crate::replay;
use crate::state::command::NodeChange;
use crate::state::model::{ApplyError, CommandResult, Halt, MemberDoc, MemberInfo, Placement, system};
use crate::state::stage::Stage;

/// Applies a Raft membership: writes the documents of its members and deletes those of former members.
pub(super) fn follow(stage: &mut Stage<'_>, members: &[MemberInfo]) -> Result<(), Halt> {
    follow_members(stage, members).map_err(halted)
}

/// Turns a rejection into a halt, for changes that cannot be rejected.
pub(super) fn halted(stop: ApplyError) -> Halt {
    match stop {
        ApplyError::Halt(halt) => halt,
        ApplyError::Answer(error) => Halt::damage(error.to_string()),
    }
}

/// Replaces all members, including nodes that are only registered.
pub(in crate::state) fn only_members(stage: &mut Stage<'_>, members: &[MemberInfo]) -> Result<(), Halt> {
    let is_other = |doc: &&MemberDoc| !members.iter().any(|member| member.raft_id == doc.raft_id);
    let others: Vec<String> = stage.core.members.values().filter(is_other).map(|doc| doc.id.clone()).collect();
    for id in others {
        stage.remove(system::CLUSTERNODES, &id)?;
        Arc::make_mut(&mut stage.core.members).remove(&id);
    }
    follow(stage, members)?;

    // A recovery may start from a read replica, or from a member that was paused or quarantined. It is now the only voter.
    let voters: Vec<MemberDoc> = stage.core.members.values().filter(|doc| doc.voter == Some(true)).cloned().collect();
    for doc in voters {
        let status = if doc.status == Status::Paused { Status::Active } else { doc.status };
        let doc =
            MemberDoc { replica: false, paused: false, status, quarantine: BTreeSet::new(), upgrading: false, ..doc };
        put(stage, doc).map_err(halted)?;
    }
    Ok(())
}

fn follow_members(stage: &mut Stage<'_>, members: &[MemberInfo]) -> Result<(), ApplyError> {
    for member in members {
        let doc = match stage.core.members.get(member.name.as_str()) {
            Some(doc) if doc.raft_id == member.raft_id => {
                placement::with_vote(MemberDoc::clone(doc), member.voter, &stage.core)
            }
            // Another node has since registered under this name and takes precedence.
            Some(_) => continue,
            None => MemberDoc {
                id: member.name.to_string(),
                url: member.url.clone(),
                role: if members.len() == 1 { Role::Leader } else { Role::Follower },
                status: Status::Active,
                description: None,
                voter: Some(member.voter),
                paused: false,
                replica: false,
                raft_id: member.raft_id,
                incarnation: member.incarnation.clone(),
                placement: Placement::default(),
                quarantine: BTreeSet::new(),
                entry_capacity: None,
                alias: None,
                upgrading: false,
            },
        };
        put(stage, doc)?;
    }
    let has_left =
        |doc: &&MemberDoc| doc.voter.is_some() && !members.iter().any(|member| member.raft_id == doc.raft_id);
    let left: Vec<String> = stage.core.members.values().filter(has_left).map(|doc| doc.id.clone()).collect();
    for id in left {
        remove(stage, &id)?;
    }
    Ok(())
}

/// Marks the members as upgrading, if there are several: each may have replayed other entries of an older release.
pub(super) fn begin_upgrade(stage: &mut Stage<'_>) -> Result<(), ApplyError> {
    let members: Vec<MemberDoc> = stage.core.members.values().filter(|doc| doc.voter.is_some()).cloned().collect();
    if members.len() < 2 {
        return Ok(());
    }
    members.into_iter().try_for_each(|doc| write(stage, MemberDoc { upgrading: true, ..doc }))
}

pub(super) fn register(
    stage: &mut Stage<'_>,
    id: &NodeName,
    url: &str,
    incarnation: &str,
    description: Option<&str>,
    replica: bool,
) -> Result<CommandResult, ApplyError> {
    if let Some(other) = stage.core.members.values().find(|doc| doc.url == url && doc.id != id.as_str()) {
        let message = format!("the URL {url} belongs to the member {}; give this node another one", other.id);
        return Err(Error::conflict(message).with("node", other.id.as_str()).into());
    }
    let known = stage.core.members.get(id.as_str()).cloned();
    let existed = known.is_some();
    let doc = match known {
        Some(doc) if doc.incarnation == incarnation => MemberDoc {
            url: url.to_owned(),
            alias: doc.alias.clone().filter(|_| doc.url == url),
            description: description.map(str::to_owned).or(doc.description.clone()),
            ..doc
        },
        Some(_) => {
            let message = format!(
                "a member named {id} exists with another data directory; deregister it first \
                 (POST /api/cluster/deregister {{\"node\":\"{id}\"}}) and register again, or give the node its \
                 data directory back"
            );
            return Err(Error::conflict(message).with("node", id.as_str()).into());
        }
        None => MemberDoc {
            id: id.to_string(),
            url: url.to_owned(),
            role: Role::Follower,
            status: Status::Active,
            description: description.map(str::to_owned),
            voter: None,
            paused: false,
            replica,
            raft_id: stage.rev,
            incarnation: incarnation.to_owned(),
            placement: Placement::default(),
            quarantine: BTreeSet::new(),
            entry_capacity: None,
            alias: None,
            upgrading: false,
        },
    };
    let raft_id = doc.raft_id;
    put(stage, doc)?;
    Ok(CommandResult::Member { raft_id, existed })
}

pub(super) fn deregister(stage: &mut Stage<'_>, id: &NodeName) -> Result<CommandResult, ApplyError> {
    let changed = remove(stage, id.as_str())?;
    Ok(CommandResult::Done { changed })
}

pub(super) fn stop(stage: &mut Stage<'_>, id: &NodeName) -> Result<CommandResult, ApplyError> {
    let Some(mut doc) = stage.core.members.get(id.as_str()).cloned() else {
        return Err(Error::not_found(format!("there is no member {id}; GET /api/cluster lists them")).into());
    };
    // A member that is already down is marked too, so that an operator can still exempt it from the autopilot.
    let is_marked = stage.core.has(replay::AUTOPILOT);
    let changed = doc.status != Status::Inactive || doc.placement.stopped != is_marked;
    if changed {
        doc.placement.stopped = is_marked;
        journal::stopped(stage, &doc)?;
        write(stage, MemberDoc { status: Status::Inactive, ..doc })?;
    }
    Ok(CommandResult::Done { changed })
}

pub(super) fn update(stage: &mut Stage<'_>, nodes: &[NodeChange]) -> Result<CommandResult, ApplyError> {
    let mut changed = false;
    for change in nodes {
        let Some(mut doc) = stage.core.members.get(change.id.as_str()).cloned() else { continue };
        doc.role = change.role.unwrap_or(doc.role);
        doc.paused = change.paused.unwrap_or(doc.paused);
        doc.replica = change.replica.unwrap_or(doc.replica);
        doc.status = match (change.status.unwrap_or(doc.status), doc.paused) {
            (Status::Inactive, _) => Status::Inactive,
            (_, true) => Status::Paused,
            (_, false) => Status::Active,
        };
        doc.entry_capacity = change.entry_capacity.or(doc.entry_capacity);
        if let Some(url) = change.url.as_ref().filter(|url| **url != doc.url) {
            let former = std::mem::replace(&mut doc.url, url.clone());
            doc.alias = doc.alias.or(Some(former)).filter(|alias| change.keeps_alias && alias != url);
        }
        if let Some(description) = &change.description {
            doc.description = Some(description.clone()).filter(|text| !text.is_empty());
        }
        if let Some(quarantine) = &change.quarantine {
            doc.quarantine.clone_from(quarantine);
        }
        doc.upgrading &= !change.ends_upgrade;
        if let Some(update) = &change.placement {
            placement::update(stage, &mut doc, update)?;
        }
        changed |= put(stage, doc)?;
    }
    Ok(CommandResult::Done { changed })
}

/// Writes a member's document and its events if it has changed, and returns whether it has.
fn put(stage: &mut Stage<'_>, mut doc: MemberDoc) -> Result<bool, ApplyError> {
    let cancellation = placement::clear_outdated_marks(&mut doc);
    if stage.core.members.get(&doc.id) == Some(&doc) {
        return Ok(false);
    }
    let before = stage.core.members.get(&doc.id).cloned();
    journal::member(stage, before.as_ref(), &doc)?;
    if let Some(event) = cancellation {
        journal::write(stage, event)?;
    }

    // An alias ends when another member takes that URL.
    let is_displaced = |other: &&MemberDoc| other.id != doc.id && other.alias.as_ref() == Some(&doc.url);
    if let Some(other) = stage.core.members.values().find(is_displaced).cloned() {
        write(stage, MemberDoc { alias: None, ..other })?;
    }
    write(stage, doc)?;
    Ok(true)
}

fn write(stage: &mut Stage<'_>, doc: MemberDoc) -> Result<(), ApplyError> {
    stage.save(system::CLUSTERNODES, &doc.id, json(&doc)?)?;
    Arc::make_mut(&mut stage.core.members).insert(doc.id.clone(), doc);
    Ok(())
}

fn remove(stage: &mut Stage<'_>, id: &str) -> Result<bool, ApplyError> {
    if Arc::make_mut(&mut stage.core.members).remove(id).is_none() {
        return Ok(false);
    }
    journal::removed(stage, id)?;
    Ok(stage.remove(system::CLUSTERNODES, id)?)
}
