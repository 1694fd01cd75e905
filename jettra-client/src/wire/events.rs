//! The cluster event log, which records elections, membership changes, alarms and administrative requests.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// An entry of the cluster event log. Some kinds add fields, such as `term` for an election.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ClusterEvent {
    /// The revision (log index) that recorded the event.
    pub rev: u64,
    /// When the event was recorded, in milliseconds since 1970, by the clock of the leader at that time.
    pub time: u64,
    /// What happened.
    pub kind: EventKind,
    /// The affected member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The user who requested the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The event as a sentence.
    pub message: String,
    /// Additional fields that depend on the kind, such as `term` for an election.
    #[serde(flatten)]
    pub details: Map<String, Value>,
}

/// The kind of a cluster event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// The cluster was created. Details: `clusterId`.
    Created,
    /// A node was assigned its Raft id. Details: `url`, `raftId`.
    Registered,
    /// A node became a member. It does not vote yet unless `voter` is true.
    Joined,
    /// A member became a voter.
    Promoted,
    /// A member stopped being a voter.
    Demoted,
    /// A member was removed.
    Removed,
    /// A member's URL changed. Details: `url`, `before`.
    Moved,
    /// A member became the leader. Details: `term`, `reason` (`first_start`, `restart`, `leader_silent`,
    /// `handed_over`), and `former` and `silentMs` if known.
    Elected,
    /// The leader lost contact with a member.
    Silent,
    /// The leader regained contact with a member.
    Returned,
    /// A shutdown of a member was requested.
    Stopped,
    /// A member was paused: it votes but is not elected.
    Paused,
    /// A paused member was resumed, so it can be elected again.
    Resumed,
    /// Replicated settings were changed. Details: `changed` (the new value of each setting).
    Settings,
    /// The feature level was raised. Details: `featureLevel`.
    Upgraded,
    /// A user requested a change. Details: `call`.
    Asked,
    /// An alarm was raised. Details: `alarm` (its name) and its subject.
    Alarm,
    /// An alarm was cleared. Details: the same as for `alarm`.
    AlarmOver,
    /// A scheduled backup finished. Details: `file`, `bytes`, `documents`.
    Backup,
}

impl EventKind {
    /// Every kind.
    pub const ALL: [EventKind; 19] = [
        EventKind::Created,
        EventKind::Registered,
        EventKind::Joined,
        EventKind::Promoted,
        EventKind::Demoted,
        EventKind::Removed,
        EventKind::Moved,
        EventKind::Elected,
        EventKind::Silent,
        EventKind::Returned,
        EventKind::Stopped,
        EventKind::Paused,
        EventKind::Resumed,
        EventKind::Settings,
        EventKind::Upgraded,
        EventKind::Asked,
        EventKind::Alarm,
        EventKind::AlarmOver,
        EventKind::Backup,
    ];

    /// Returns the name of the kind in JSON, such as `alarm_over`.
    pub fn as_str(self) -> &'static str {
        match self {
            EventKind::Created => "created",
            EventKind::Registered => "registered",
            EventKind::Joined => "joined",
            EventKind::Promoted => "promoted",
            EventKind::Demoted => "demoted",
            EventKind::Removed => "removed",
            EventKind::Moved => "moved",
            EventKind::Elected => "elected",
            EventKind::Silent => "silent",
            EventKind::Returned => "returned",
            EventKind::Stopped => "stopped",
            EventKind::Paused => "paused",
            EventKind::Resumed => "resumed",
            EventKind::Settings => "settings",
            EventKind::Upgraded => "upgraded",
            EventKind::Asked => "asked",
            EventKind::Alarm => "alarm",
            EventKind::AlarmOver => "alarm_over",
            EventKind::Backup => "backup",
        }
    }

    /// Parses the JSON name of a kind. Returns `None` if this version of the client does not know it.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == name)
    }
}

impl std::fmt::Display for EventKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_keeps_its_fields_and_their_order() {
        let text = r#"{"rev":812,"time":1767225600000,"kind":"elected","node":"node2","message":"node2 leads","term":5,"reason":"leader_silent"}"#;
        let event: ClusterEvent = serde_json::from_str(text).unwrap();
        assert_eq!((event.kind, event.details["term"].as_u64()), (EventKind::Elected, Some(5)));
        assert_eq!(serde_json::to_string(&event).unwrap(), text);
    }

    #[test]
    fn every_kind_has_one_name() {
        for kind in EventKind::ALL {
            assert_eq!(serde_json::to_string(&kind).unwrap(), format!("\"{kind}\""));
            assert_eq!(EventKind::parse(kind.as_str()), Some(kind));
        }
    }
}
