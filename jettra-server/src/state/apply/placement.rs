//! Keeps a member's placement consistent with its role and status.
//!
//! The roles of a swap follow from the membership entries themselves. No further command is needed, so a change of
//! leader cannot leave a swap half recorded.

use jettra_client::wire::{EventKind, Status};
use serde_json::json;

use super::journal;
use crate::replay;
use crate::state::model::{ApplyError, MemberDoc, NewEvent, PlacementUpdate};
use crate::state::stage::Stage;
use crate::state::view::Core;

/// Records that the Raft membership makes the member a voter or a learner.
pub(super) fn with_vote(mut doc: MemberDoc, is_voter: bool, core: &Core) -> MemberDoc {
    match (doc.voter, is_voter) {
        (Some(false), true) if doc.placement.spare => doc.replica = false,
        // An operator's demotion marks the replica first. The policy's value does not matter here, because it may
        // have been turned off since the swap began.
        (Some(true), false) if !doc.replica && core.settings.autopilot_voters.is_some() => {
            doc.replica = true;
            if doc.status != Status::Inactive && core.has(replay::REBALANCING) {
                doc.placement.spare = true;
            } else {
                doc.placement.replaced = true;
            }
        }
        _ => {}
    }
    doc.voter = Some(is_voter);
    doc
}

/// Applies `update`, and records an event if it changes anything.
pub(super) fn update(stage: &mut Stage<'_>, doc: &mut MemberDoc, update: &PlacementUpdate) -> Result<(), ApplyError> {
    let before = doc.placement.clone();
    doc.placement.update(update);
    if doc.placement == before {
        return Ok(());
    }

    let changed = json!(update);
    let message = format!("the placement of {} was changed: {changed}", doc.id);
    journal::write(stage, NewEvent::new(EventKind::Settings, message).node(doc.id.as_str()).with("changed", changed))
}

/// Clears the marks that no longer apply. Returns an event if that cancels the member's removal.
pub(super) fn clear_outdated_marks(doc: &mut MemberDoc) -> Option<NewEvent> {
    let placement = &mut doc.placement;
    if !doc.replica {
        placement.spare = false;
        placement.replaced = false;
    }
    if doc.status == Status::Inactive {
        return None;
    }

    placement.stopped = false;
    if !placement.replaced {
        return None;
    }
    placement.replaced = false;
    placement.spare = true;
    let reason = format!("keep {} as a spare, because it has returned before its removal", doc.id);
    Some(NewEvent::autopilot("keep", &doc.id, &reason))
}
