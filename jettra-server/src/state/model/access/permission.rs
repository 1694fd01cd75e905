//! The permissions that roles consist of.

use serde::Serialize;

/// A kind of action. Those up to `ManageUsers` apply to a database, and the others to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Permission {
    /// Listing collections, indexes, sizes and activity.
    Inspect,
    /// Reading documents.
    Read,
    /// Adding documents.
    Insert,
    /// Changing and deleting documents, which can also reveal them.
    Write,
    /// Creating, changing and dropping collections and indexes.
    ChangeSchema,
    CreateDatabase,
    DropDatabase,
    /// Managing the users whose permissions the caller has too.
    ManageUsers,
    /// Reading metrics, settings, jobs and the operations of all users.
    Monitor,
    /// Killing the operations of other users.
    KillOperations,
    /// Listing and verifying backups, and reading their schedule.
    ListBackups,
    /// Creating and downloading backups.
    Backup,
    Restore,
    StopNodes,
    /// Changing the leader and the voters, and removing members.
    ManageCluster,
    /// Everything else, including every action that could yield another permission.
    Administer,
}

impl Permission {
    pub const ALL: [Permission; 16] = [
        Self::Inspect,
        Self::Read,
        Self::Insert,
        Self::Write,
        Self::ChangeSchema,
        Self::CreateDatabase,
        Self::DropDatabase,
        Self::ManageUsers,
        Self::Monitor,
        Self::KillOperations,
        Self::ListBackups,
        Self::Backup,
        Self::Restore,
        Self::StopNodes,
        Self::ManageCluster,
        Self::Administer,
    ];
}
