//! The built-in roles. `apply` consults their permissions, so changing those requires a feature level.

use serde::{Deserialize, Serialize};

use super::permission::Permission;

/// One of JettraDB's own roles. Each includes the permissions of those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum UserRole {
    /// Reads documents.
    Reader,
    /// Writes documents.
    WriteReader,
    /// Creates and drops collections, indexes and rules.
    Owner,
    Admin,
}

impl UserRole {
    /// The name in the API and in the user's document.
    pub fn as_str(self) -> &'static str {
        match self {
            UserRole::Reader => "reader",
            UserRole::WriteReader => "writereader",
            UserRole::Owner => "owner",
            UserRole::Admin => "admin",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [UserRole::Reader, UserRole::WriteReader, UserRole::Owner, UserRole::Admin]
            .into_iter()
            .find(|r| r.as_str() == text)
    }
}

/// A role of JettraDB or of MongoDB.
// Stored grants are sorted in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum BuiltInRole {
    Reader,
    #[serde(rename = "writereader")]
    WriteReader,
    Owner,
    Admin,
    Read,
    ReadWrite,
    DbAdmin,
    DbOwner,
    UserAdmin,
    EnableSharding,
    Root,
    ReadAnyDatabase,
    ReadWriteAnyDatabase,
    DbAdminAnyDatabase,
    UserAdminAnyDatabase,
    ClusterMonitor,
    ClusterManager,
    HostManager,
    ClusterAdmin,
    Backup,
    Restore,
}

impl BuiltInRole {
    pub const ALL: [BuiltInRole; 21] = [
        Self::Reader,
        Self::WriteReader,
        Self::Owner,
        Self::Admin,
        Self::Read,
        Self::ReadWrite,
        Self::DbAdmin,
        Self::DbOwner,
        Self::UserAdmin,
        Self::EnableSharding,
        Self::Root,
        Self::ReadAnyDatabase,
        Self::ReadWriteAnyDatabase,
        Self::DbAdminAnyDatabase,
        Self::UserAdminAnyDatabase,
        Self::ClusterMonitor,
        Self::ClusterManager,
        Self::HostManager,
        Self::ClusterAdmin,
        Self::Backup,
        Self::Restore,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reader => "reader",
            Self::WriteReader => "writereader",
            Self::Owner => "owner",
            Self::Admin => "admin",
            Self::Read => "read",
            Self::ReadWrite => "readWrite",
            Self::DbAdmin => "dbAdmin",
            Self::DbOwner => "dbOwner",
            Self::UserAdmin => "userAdmin",
            Self::EnableSharding => "enableSharding",
            Self::Root => "root",
            Self::ReadAnyDatabase => "readAnyDatabase",
            Self::ReadWriteAnyDatabase => "readWriteAnyDatabase",
            Self::DbAdminAnyDatabase => "dbAdminAnyDatabase",
            Self::UserAdminAnyDatabase => "userAdminAnyDatabase",
            Self::ClusterMonitor => "clusterMonitor",
            Self::ClusterManager => "clusterManager",
            Self::HostManager => "hostManager",
            Self::ClusterAdmin => "clusterAdmin",
            Self::Backup => "backup",
            Self::Restore => "restore",
        }
    }

    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }

    pub fn permissions(self) -> &'static [Permission] {
        use Permission::*;
        match self {
            Self::Reader | Self::Read | Self::ReadAnyDatabase => &[Inspect, Read],
            Self::WriteReader => &[Inspect, Read, Insert, Write],
            Self::Owner => &[Inspect, Read, Insert, Write, ChangeSchema],
            Self::ReadWrite | Self::ReadWriteAnyDatabase => {
                &[Inspect, Read, Insert, Write, ChangeSchema, CreateDatabase]
            }
            Self::DbAdmin | Self::DbAdminAnyDatabase => &[Inspect, ChangeSchema, CreateDatabase, DropDatabase],
            Self::DbOwner => &[Inspect, Read, Insert, Write, ChangeSchema, CreateDatabase, DropDatabase, ManageUsers],
            Self::UserAdmin => &[ManageUsers],
            Self::EnableSharding => &[],
            Self::ClusterMonitor => &[Inspect, Monitor],
            Self::ClusterManager => &[ManageCluster],
            Self::HostManager => &[KillOperations, StopNodes],
            Self::ClusterAdmin => &[Inspect, DropDatabase, Monitor, KillOperations, StopNodes, ManageCluster],
            Self::Backup => &[Inspect, Read, ListBackups, Backup],
            Self::Restore => &[Inspect, Insert, ChangeSchema, CreateDatabase, ListBackups, Restore],
            // In MongoDB, `userAdminAnyDatabase` can grant any role to itself.
            Self::Admin | Self::Root | Self::UserAdminAnyDatabase => &Permission::ALL,
        }
    }

    pub fn has(self, permission: Permission) -> bool {
        self.permissions().contains(&permission)
    }

    /// The role of JettraDB that stands for this one where a user has a single role.
    pub fn rank(self) -> Option<UserRole> {
        match self {
            Self::Reader | Self::Read | Self::ReadAnyDatabase => Some(UserRole::Reader),
            Self::WriteReader => Some(UserRole::WriteReader),
            Self::Owner | Self::ReadWrite | Self::DbOwner | Self::ReadWriteAnyDatabase => Some(UserRole::Owner),
            Self::Admin | Self::Root | Self::UserAdminAnyDatabase => Some(UserRole::Admin),
            _ => None,
        }
    }

    /// Whether this is one of JettraDB's own roles.
    pub fn is_native(self) -> bool {
        self <= Self::Admin
    }

    /// Whether the role cannot be limited to one database.
    pub fn is_cluster_wide(self) -> bool {
        self == Self::Admin || self >= Self::Root
    }
}

impl From<UserRole> for BuiltInRole {
    fn from(role: UserRole) -> Self {
        match role {
            UserRole::Reader => Self::Reader,
            UserRole::WriteReader => Self::WriteReader,
            UserRole::Owner => Self::Owner,
            UserRole::Admin => Self::Admin,
        }
    }
}
