//! The part of a member's document that the autopilot uses.

use serde::{Deserialize, Serialize};

/// It stays empty, and is not stored, below [`crate::replay::AUTOPILOT`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Placement {
    /// The member's failure domain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The healthy voter with the highest priority should lead.
    pub priority: u32,
    /// Whether this read replica may take the place of a dead voter.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub spare: bool,
    /// Whether an operator has stopped the member, and it has not been active since.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
    /// Whether the autopilot has taken the member's vote, and it has not been active since.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub replaced: bool,
}

/// A change of the fields that an operator sets. `None` keeps a value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PlacementUpdate {
    /// An empty name removes the zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spare: Option<bool>,
}

impl Placement {
    pub fn is_empty(&self) -> bool {
        *self == Placement::default()
    }

    pub fn update(&mut self, update: &PlacementUpdate) {
        if let Some(zone) = &update.zone {
            self.zone = (!zone.is_empty()).then(|| zone.clone());
        }
        self.priority = update.priority.unwrap_or(self.priority);
        self.spare = update.spare.unwrap_or(self.spare);
    }
}
