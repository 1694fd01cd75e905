//! The files of a member whose log is corrupt.
//!
//! Such a node may have forgotten votes and acknowledgements, so it must never use its Raft id again. It presents itself as an
//! empty node with a new incarnation, in memory only. Its files stay in place until the leader sends it a new membership, which
//! proves that a majority has removed the old one.
//!
//! The files are then moved to `before-rejoin-<old Raft id>/`, and `node.json` is replaced last. After a crash in between, the log is
//! still corrupt or is missing, so the next start takes the same path.

use std::io;
use std::path::Path;

use super::identity::{Identity, Membership};
use super::incident::Incident;
use crate::sys::environment::{Disk, Environment};

pub(super) const PREFIX: &str = "before-rejoin-";

/// The member that this node was.
#[derive(Clone)]
pub struct RetiredMember {
    pub identity: Identity,
    pub membership: Membership,
    /// The corruption of its log.
    pub cause: String,
}

impl RetiredMember {
    /// Moves the member's state and log out of the way. Blocks.
    pub fn set_aside(&self, data_dir: &Path, environment: &Environment) -> io::Result<()> {
        let disk = &*environment.disk;

        // Without this flag, a missing log would look like a first start.
        Identity { has_promised: true, ..self.identity.clone() }.store(data_dir, disk)?;

        let name = format!("{PREFIX}{}", self.membership.raft_id);
        let aside = data_dir.join(&name);
        disk.create_dir_all(&aside)?;
        disk.sync_parent(&aside)?;
        self.identity.store(&aside, disk)?;

        // The log precedes its watermark, without which a corrupt tail would pass as a torn one.
        for part in ["log", "log.acked", "state"].into_iter().filter(|part| disk.exists(&data_dir.join(part))) {
            disk.rename(&data_dir.join(part), &aside.join(part))?;
            disk.sync_parent(&aside)?;
        }

        let remedy = format!("rejoined as a new member; its old log is in {name}");
        Incident::record_repair(data_dir, &self.cause, &remedy, environment)
    }
}

/// Deletes the states of retired members, once this node has caught up. Their logs stay. Blocks.
pub fn discard_states(data_dir: &Path, disk: &dyn Disk) -> io::Result<()> {
    for name in disk.list(data_dir)? {
        let state = data_dir.join(&name).join("state");
        if name.starts_with(PREFIX) && disk.is_dir(&state) {
            disk.remove_dir_all(&state)?;
        }
    }
    Ok(())
}
