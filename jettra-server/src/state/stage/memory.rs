//! Limits the memory that a command stages.
//!
//! The estimate uses only logical sizes, because the staged records depend on a replica's pins and on its stored history.

use std::cell::Cell;

use super::Stage;
use crate::error::{Cause, Error, Result};
use crate::state::command::Allowance;

/// The keys, the envelope, the change record and the result of one write.
pub const WRITE_BYTES: usize = 512;
/// The archiver reads a redo record into one buffer while the write buffer still has it.
const REDO_COPIES: u64 = 2;

/// The estimated memory of an entry.
#[derive(Debug, Default)]
pub struct EntryMemory {
    /// `None` for an entry that limits itself, such as an expiry.
    pub allowance: Option<Allowance>,
    /// The most that this node can stage, if that is limited. Unlike the allowance, it differs between members.
    pub capacity: Option<u64>,
    /// Whether a command has exceeded `capacity`. Its outcome is then not that of the other members, so `apply` must halt.
    pub is_oversized: Cell<bool>,
    /// The bytes of the current command, without its redo effects.
    command: u64,
    /// The bytes of the earlier commands, likewise.
    earlier: u64,
}

impl EntryMemory {
    pub fn add(&mut self, bytes: usize) {
        self.command += bytes as u64;
    }

    pub(super) fn discard(&mut self) {
        self.command = 0;
    }

    pub(super) fn next_command(&mut self) {
        self.earlier += std::mem::take(&mut self.command);
    }

    /// The error only ends the command early.
    fn check_capacity(&self, used: u64) -> Result<()> {
        let Some(capacity) = self.capacity.filter(|capacity| used > *capacity) else { return Ok(()) };
        self.is_oversized.set(true);
        Err(too_large(capacity))
    }
}

impl Stage<'_> {
    /// Replaces an error that asks for a reservation with a final one, if the proposer can take a smaller step.
    pub fn split_instead(&self, error: Error) -> Error {
        let may_split = self.memory.allowance == Some(Allowance::Splittable) && error.has_cause(Cause::NeedsMemory);
        if may_split { too_large(self.tunables().entry_memory) } else { error }
    }

    /// The estimated memory of all commands of this entry.
    pub fn entry_memory(&self) -> u64 {
        self.memory.earlier + self.memory.command + REDO_COPIES * self.redo.len() as u64
    }

    /// Fails if the current command has exceeded its allowance.
    pub fn check_memory(&self) -> Result<()> {
        self.check_memory_for(0)
    }

    /// Fails if the current command would exceed its allowance with `more` bytes.
    pub fn check_memory_for(&self, more: u64) -> Result<()> {
        let Some(allowance) = self.memory.allowance else { return Ok(()) };
        let used = more + self.memory.command + REDO_COPIES * self.redo.len_since_savepoint() as u64;

        match allowance {
            Allowance::Ordinary | Allowance::Splittable if used <= self.tunables().entry_memory => Ok(()),
            Allowance::Reserved { bytes, .. } if used <= bytes => self.memory.check_capacity(used),
            Allowance::Reserved { bytes, is_final: true } => Err(too_large(bytes)),
            _ => Err(Error::too_large("the write needs a reservation of memory").because(Cause::NeedsMemory, true)),
        }
    }
}

fn too_large(limit: u64) -> Error {
    let message = format!(
        "this write needs more than the {} MiB of memory that the smallest member has for it; nothing was written: send \
         fewer documents at once, index fewer elements of arrays, or raise MemoryBytes on every member",
        limit >> 20
    );
    Error::too_large(message).with("limit", limit)
}
