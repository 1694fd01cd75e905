//! The documents of `_settings`: the cluster's identity, settings and feature level.
//!
//! - `settings`: the replicated settings; `member`, `placement`: a member, and its zone, priority and marks
//! - `leadership`: the identity of a term; `event`: the event log; `clock_errors`: periods in which cluster time was ahead

pub(super) mod clock_errors;
pub(super) mod event;
pub(super) mod leadership;
pub(super) mod member;
pub(super) mod placement;
pub(super) mod settings;

use serde::{Deserialize, Serialize};

use self::settings::Settings;
use super::halt::Halt;

/// The ids of the documents in `_settings`.
pub const CLUSTER_DOC: &str = "cluster";
pub const SETTINGS_DOC: &str = "settings";
pub const FEATURE_DOC: &str = "feature";
pub const VIEW_LEVEL_DOC: &str = "view_level";

/// The identity that `cluster_init` sets. A key rotation or a recovery changes it.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterIdentity {
    pub cluster_id: String,
    /// The key that signs tokens.
    pub token_key: Vec<u8>,
}

impl std::fmt::Debug for ClusterIdentity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClusterIdentity").field("cluster_id", &self.cluster_id).finish_non_exhaustive()
    }
}

/// The document `cluster` in `_settings`, which stores the [`ClusterIdentity`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterDoc {
    #[serde(rename = "_id")]
    pub id: String,
    pub cluster_id: String,
    /// In base64.
    pub token_key: String,
}

impl ClusterDoc {
    pub fn read(self) -> Result<ClusterIdentity, Halt> {
        use base64::Engine as _;
        let token_key = base64::engine::general_purpose::STANDARD
            .decode(self.token_key)
            .map_err(|_| Halt::damage("the token key is not base64"))?;
        Ok(ClusterIdentity { cluster_id: self.cluster_id, token_key })
    }
}

/// The document `settings` in `_settings`, which stores the replicated settings.
#[derive(Serialize, Deserialize)]
pub struct SettingsDoc {
    #[serde(rename = "_id")]
    pub id: String,
    pub settings: Settings,
}

/// The document `feature` in `_settings`, which stores the cluster's feature level.
#[derive(Serialize, Deserialize)]
pub struct FeatureDoc {
    #[serde(rename = "_id")]
    pub id: String,
    pub level: u64,
}

/// The document `view_level` in `_settings`. The views that were stored before its revision have the semantics of `level`.
/// Only a cluster that was raised from that level has it.
#[derive(Serialize, Deserialize)]
pub struct ViewLevelDoc {
    #[serde(rename = "_id")]
    pub id: String,
    pub level: u64,
}
