//! What the given directories know about an entry that kills `apply`.
//!
//! A write is acknowledged only by a node that has applied it. If none has, the entry can be skipped without breaking a
//! promise, and so can any later one: entries are applied in order.

use super::plan::Candidate;
use crate::raft::Suspect;
use crate::sys::stdio::say;

/// The progress of one member.
pub(super) struct Witness {
    name: String,
    /// The last entry in its checkpoint.
    applied: Option<u64>,
    /// The last entry that it knew to be committed, and so may have applied after that checkpoint.
    committed: Option<u64>,
    suspect: Option<Suspect>,
    can_start: bool,
}

impl Witness {
    pub fn of(candidate: &Candidate) -> Witness {
        Witness {
            name: candidate.identity.name.clone(),
            applied: candidate.applied(),
            committed: candidate.committed.map(|at| at.index),
            suspect: candidate.suspect(),
            can_start: candidate.damage().is_none(),
        }
    }
}

/// Fails if a member's state includes the entry at `index`.
pub(super) fn check_unapplied(witnesses: &[Witness], index: u64) -> Result<(), String> {
    let Some(Witness { name, .. }) = witnesses.iter().find(|witness| witness.applied >= Some(index)) else {
        return Ok(());
    };
    Err(format!(
        "{name} has applied log entry {index}, so its write may have been acknowledged and must not be skipped: start \
         {name}; a member that dies on the entry then fetches the state from it"
    ))
}

/// Fails if a member may have applied the entry at `index`, even without a checkpoint.
pub(super) fn check_unacknowledged(witnesses: &[Witness], index: u64) -> Result<(), String> {
    check_unapplied(witnesses, index)?;

    let may_have_applied = |witness: &&Witness| {
        let is_stuck = witness.suspect.is_some_and(|suspect| suspect.index <= index);
        witness.can_start && witness.committed >= Some(index) && !is_stuck
    };
    let names: Vec<&str> = witnesses.iter().filter(may_have_applied).map(|witness| witness.name.as_str()).collect();
    if names.is_empty() {
        return Ok(());
    }
    Err(format!(
        "log entry {index} kills the process that applies it, but these members may have applied and acknowledged it: \
         {}. Nothing was changed. Start each of them once. If one keeps running, the others fetch its state; if all \
         die, run this command again",
        names.join(", ")
    ))
}

/// Prints the entry at which each member has died, and its remedy.
pub(super) fn report(witnesses: &[Witness]) {
    for witness in witnesses {
        let Some(Suspect { index, .. }) = witness.suspect else { continue };
        let remedy = check_unapplied(witnesses, index).err().unwrap_or_else(|| {
            "none of these directories has applied it; --apply tries to, and names the way to skip it if that fails"
                .to_owned()
        });
        say!("{} ended while it applied log entry {index}: {remedy}", witness.name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_unacknowledged_only_if_no_member_can_have_applied_it() {
        for (applied, committed, died_at, can_start, refusal) in [
            (5, 6, None, true, None),
            (5, 9, Some(7), true, None),
            (5, 9, Some(6), true, None),
            (5, 9, None, false, None),
            (5, 7, None, true, Some("may have applied")),
            (5, 9, Some(8), true, Some("may have applied")),
            (7, 7, None, true, Some("node2 has applied")),
            (8, 9, None, false, Some("node2 has applied")),
        ] {
            let suspect = died_at.map(|index| Suspect { index, deaths: 1 });
            let name = "node2".to_owned();
            let witness = Witness { name, applied: Some(applied), committed: Some(committed), suspect, can_start };
            match (check_unacknowledged(&[witness], 7), refusal) {
                (Ok(()), None) => {}
                (Err(why), Some(part)) if why.contains(part) => {}
                (other, _) => panic!("{applied} {committed} {died_at:?} {can_start}: {other:?}"),
            }
        }
    }
}
