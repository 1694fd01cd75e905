//! The module `wire`, including `Votes` of e4bde57.

use super::*;

fn change_plan_fields(value: wire::ChangePlan) {
    let wire::ChangePlan { allowed, before, after, reason, next } = value;
    let _: bool = allowed;
    let _: Option<wire::Quorum> = before;
    let _: Option<wire::Quorum> = after;
    let _: Option<String> = reason;
    let _: Option<String> = next;
}

fn change_plan_traits() {
    implements!(wire::ChangePlan: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn cluster_view_fields(value: wire::ClusterView) {
    let wire::ClusterView {
        enabled,
        cluster_id,
        node_id,
        state,
        leader_id,
        leader_url,
        term,
        applied_index,
        commit_index,
        failure_tolerance,
        quorum,
        version,
        uptime_ms,
        feature_level,
        nodes,
    } = value;
    let _: bool = enabled;
    let _: Option<String> = cluster_id;
    let _: Option<String> = node_id;
    let _: Option<wire::Role> = state;
    let _: Option<String> = leader_id;
    let _: Option<String> = leader_url;
    let _: Option<u64> = term;
    let _: Option<u64> = applied_index;
    let _: Option<u64> = commit_index;
    let _: Option<u64> = failure_tolerance;
    let _: Option<wire::Quorum> = quorum;
    let _: Option<String> = version;
    let _: Option<u64> = uptime_ms;
    let _: Option<u64> = feature_level;
    let _: Vec<wire::NodeView> = nodes;
}

fn cluster_view_traits() {
    implements!(wire::ClusterView:
        Clone + Default + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn federated_config_fields(value: wire::FederatedConfig) {
    let wire::FederatedConfig { federated_servers } = value;
    let _: Vec<String> = federated_servers;
}

fn federated_config_traits() {
    implements!(wire::FederatedConfig:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn federated_node_fields(value: wire::FederatedNode) {
    let wire::FederatedNode { id, url, status, role, last_seen, metrics } = value;
    let _: String = id;
    let _: String = url;
    let _: wire::Status = status;
    let _: wire::Role = role;
    let _: u64 = last_seen;
    let _: wire::MachineMetrics = metrics;
}

fn federated_node_traits() {
    implements!(wire::FederatedNode: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn federated_view_fields(value: wire::FederatedView) {
    let wire::FederatedView {
        leader_id,
        nodes,
        raft_state,
        raft_term,
        raft_leader_id,
        raft_leader_url,
        raft_self_id,
        raft_self_url,
        raft_peers,
        raft_peer_ids,
        raft_peer_states,
        raft_peer_last_seen,
        raft_quorum,
        raft_active_peers,
        is_federated_leader,
    } = value;
    let _: Option<String> = leader_id;
    let _: Vec<wire::FederatedNode> = nodes;
    let _: wire::Role = raft_state;
    let _: u64 = raft_term;
    let _: Option<String> = raft_leader_id;
    let _: Option<String> = raft_leader_url;
    let _: String = raft_self_id;
    let _: String = raft_self_url;
    let _: Vec<String> = raft_peers;
    let _: std::collections::BTreeMap<String, String> = raft_peer_ids;
    let _: std::collections::BTreeMap<String, wire::Status> = raft_peer_states;
    let _: std::collections::BTreeMap<String, u64> = raft_peer_last_seen;
    let _: u64 = raft_quorum;
    let _: u64 = raft_active_peers;
    let _: bool = is_federated_leader;
}

fn federated_view_traits() {
    implements!(wire::FederatedView: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn join_progress_fields(value: wire::JoinProgress) {
    let wire::JoinProgress { entries, of } = value;
    let _: u64 = entries;
    let _: u64 = of;
}

fn join_progress_traits() {
    implements!(wire::JoinProgress:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn machine_metrics_fields(value: wire::MachineMetrics) {
    let wire::MachineMetrics {
        cpu_usage,
        ram_total,
        ram_used,
        ram_free,
        ram_usage,
        disk_total,
        disk_used,
        disk_free,
        disk_usage,
        ram_total_str,
        ram_used_str,
        ram_free_str,
        disk_total_str,
        disk_used_str,
        disk_free_str,
        available_processors,
        os_name,
        os_version,
        latency,
    } = value;
    let _: f64 = cpu_usage;
    let _: u64 = ram_total;
    let _: u64 = ram_used;
    let _: u64 = ram_free;
    let _: f64 = ram_usage;
    let _: u64 = disk_total;
    let _: u64 = disk_used;
    let _: u64 = disk_free;
    let _: f64 = disk_usage;
    let _: String = ram_total_str;
    let _: String = ram_used_str;
    let _: String = ram_free_str;
    let _: String = disk_total_str;
    let _: String = disk_used_str;
    let _: String = disk_free_str;
    let _: u64 = available_processors;
    let _: String = os_name;
    let _: String = os_version;
    let _: f64 = latency;
}

fn machine_metrics_traits() {
    implements!(wire::MachineMetrics:
        Clone + Default + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn node_view_fields(value: wire::NodeView) {
    let wire::NodeView {
        doc_id,
        id,
        url,
        status,
        role,
        voter,
        description,
        matched_index,
        lag_entries,
        last_contact_ms,
        joining,
        metrics,
    } = value;
    let _: String = doc_id;
    let _: String = id;
    let _: String = url;
    let _: wire::Status = status;
    let _: wire::Role = role;
    let _: bool = voter;
    let _: Option<String> = description;
    let _: Option<u64> = matched_index;
    let _: Option<u64> = lag_entries;
    let _: Option<u64> = last_contact_ms;
    let _: Option<wire::JoinProgress> = joining;
    let _: Option<wire::MachineMetrics> = metrics;
}

fn node_view_traits() {
    implements!(wire::NodeView: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn quorum_fields(value: wire::Quorum) {
    let wire::Quorum { voters, active, majority, failure_tolerance } = value;
    let _: u64 = voters;
    let _: u64 = active;
    let _: u64 = majority;
    let _: u64 = failure_tolerance;
}

fn quorum_traits() {
    implements!(wire::Quorum:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug
        + std::fmt::Display);
}

fn quorum_new(voters: u64, active: u64) {
    let _: wire::Quorum = wire::Quorum::new(voters, active);
}

fn quorum_holds(this: wire::Quorum) {
    let _: bool = wire::Quorum::holds(this);
}

fn register_answer_fields(value: wire::RegisterAnswer) {
    let wire::RegisterAnswer { status, node } = value;
    let _: String = status;
    let _: Option<wire::NodeView> = node;
}

fn register_answer_traits() {
    implements!(wire::RegisterAnswer: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn role_variants(value: wire::Role) {
    match value {
        wire::Role::Leader
        | wire::Role::Follower
        | wire::Role::Candidate
        | wire::Role::Learner
        | wire::Role::Replica => {}
    }
}

fn role_traits() {
    implements!(wire::Role:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug
        + std::fmt::Display + std::hash::Hash);
}

fn role_as_str(this: wire::Role) {
    let _: &'static str = wire::Role::as_str(this);
}

fn role_of_three(this: wire::Role) {
    let _: wire::Role = wire::Role::of_three(this);
}

fn status_variants(value: wire::Status) {
    match value {
        wire::Status::Active | wire::Status::Inactive | wire::Status::Paused => {}
    }
}

fn status_traits() {
    implements!(wire::Status:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug
        + std::fmt::Display + std::hash::Hash);
}

fn status_as_str(this: wire::Status) {
    let _: &'static str = wire::Status::as_str(this);
}

fn transfer_answer_fields(value: wire::TransferAnswer) {
    let wire::TransferAnswer { status, leader_id } = value;
    let _: String = status;
    let _: String = leader_id;
}

fn transfer_answer_traits() {
    implements!(wire::TransferAnswer:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn upgrade_answer_fields(value: wire::UpgradeAnswer) {
    let wire::UpgradeAnswer { status, feature_level } = value;
    let _: String = status;
    let _: u64 = feature_level;
}

fn upgrade_answer_traits() {
    implements!(wire::UpgradeAnswer:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn diagnosis_fields(value: wire::Diagnosis) {
    let wire::Diagnosis { healthy, findings } = value;
    let _: bool = healthy;
    let _: Vec<wire::Finding> = findings;
}

fn diagnosis_traits() {
    implements!(wire::Diagnosis: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn diagnosis_of(findings: Vec<wire::Finding>) {
    let _: wire::Diagnosis = wire::Diagnosis::of(findings);
}

fn finding_fields(value: wire::Finding) {
    let wire::Finding { since, what, works, at_risk, next, collection } = value;
    let _: u64 = since;
    let _: String = what;
    let _: String = works;
    let _: String = at_risk;
    let _: String = next;
    let _: Option<String> = collection;
}

fn finding_traits() {
    implements!(wire::Finding: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn error_body_fields(value: wire::ErrorBody) {
    let wire::ErrorBody { error } = value;
    let _: wire::ErrorDetail = error;
}

fn error_body_traits() {
    implements!(wire::ErrorBody: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn error_code_variants(value: wire::ErrorCode) {
    match value {
        wire::ErrorCode::BadRequest
        | wire::ErrorCode::InvalidName
        | wire::ErrorCode::Unauthorized
        | wire::ErrorCode::Forbidden
        | wire::ErrorCode::NotFound
        | wire::ErrorCode::Conflict
        | wire::ErrorCode::QuorumAtRisk
        | wire::ErrorCode::ValidationFailed
        | wire::ErrorCode::TooLarge
        | wire::ErrorCode::Compacted
        | wire::ErrorCode::Busy
        | wire::ErrorCode::Unavailable
        | wire::ErrorCode::Unsupported
        | wire::ErrorCode::NotLeader
        | wire::ErrorCode::NoLeader
        | wire::ErrorCode::Timeout
        | wire::ErrorCode::StorageFull
        | wire::ErrorCode::Internal
        | wire::ErrorCode::Unknown => {}
    }
}

fn error_code_traits() {
    implements!(wire::ErrorCode:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug
        + std::fmt::Display + std::hash::Hash);
}

const WIRE_ERROR_CODE_ALL: &[wire::ErrorCode] = wire::ErrorCode::ALL;

fn error_code_as_str(this: wire::ErrorCode) {
    let _: &'static str = wire::ErrorCode::as_str(this);
}

fn error_code_status(this: wire::ErrorCode) {
    let _: u16 = wire::ErrorCode::status(this);
}

fn error_detail_fields(value: wire::ErrorDetail) {
    let wire::ErrorDetail { code, message, details } = value;
    let _: wire::ErrorCode = code;
    let _: String = message;
    let _: serde_json::Map<String, serde_json::Value> = details;
}

fn error_detail_traits() {
    implements!(wire::ErrorDetail: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn cluster_event_fields(value: wire::ClusterEvent) {
    let wire::ClusterEvent { rev, time, kind, node, by, message, details } = value;
    let _: u64 = rev;
    let _: u64 = time;
    let _: wire::EventKind = kind;
    let _: Option<String> = node;
    let _: Option<String> = by;
    let _: String = message;
    let _: serde_json::Map<String, serde_json::Value> = details;
}

fn cluster_event_traits() {
    implements!(wire::ClusterEvent: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn event_kind_variants(value: wire::EventKind) {
    match value {
        wire::EventKind::Created
        | wire::EventKind::Registered
        | wire::EventKind::Joined
        | wire::EventKind::Promoted
        | wire::EventKind::Demoted
        | wire::EventKind::Removed
        | wire::EventKind::Moved
        | wire::EventKind::Elected
        | wire::EventKind::Silent
        | wire::EventKind::Returned
        | wire::EventKind::Stopped
        | wire::EventKind::Paused
        | wire::EventKind::Resumed
        | wire::EventKind::Settings
        | wire::EventKind::Upgraded
        | wire::EventKind::Asked
        | wire::EventKind::Alarm
        | wire::EventKind::AlarmOver
        | wire::EventKind::Backup => {}
    }
}

fn event_kind_traits() {
    implements!(wire::EventKind:
        Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + Serialize + DeserializeOwned
        + Debug + std::fmt::Display + std::hash::Hash);
}

const WIRE_EVENT_KIND_ALL: [wire::EventKind; 19] = wire::EventKind::ALL;

fn event_kind_as_str(this: wire::EventKind) {
    let _: &'static str = wire::EventKind::as_str(this);
}

fn event_kind_parse(name: &str) {
    let _: Option<wire::EventKind> = wire::EventKind::parse(name);
}

fn index_state_variants(value: wire::IndexState) {
    match value {
        wire::IndexState::Building | wire::IndexState::Ready | wire::IndexState::Failed | wire::IndexState::Unknown => {
        }
    }
}

fn index_state_traits() {
    implements!(wire::IndexState:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug
        + std::hash::Hash);
}

fn index_state_as_str(this: wire::IndexState) {
    let _: &'static str = wire::IndexState::as_str(this);
}

fn index_view_fields(value: wire::IndexView) {
    let wire::IndexView {
        field,
        unique,
        sequential,
        name,
        state,
        keys,
        entries,
        progress,
        error,
        sparse,
        filter,
        expire_after_seconds,
    } = value;
    let _: String = field;
    let _: bool = unique;
    let _: bool = sequential;
    let _: String = name;
    let _: wire::IndexState = state;
    let _: Vec<(String, i8)> = keys;
    let _: u64 = entries;
    let _: Option<f64> = progress;
    let _: Option<String> = error;
    let _: bool = sparse;
    let _: Option<Box<serde_json::value::RawValue>> = filter;
    let _: Option<u64> = expire_after_seconds;
}

fn index_view_traits() {
    implements!(wire::IndexView: Clone + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn candidate_fields(value: wire::Candidate) {
    let wire::Candidate { index, taken, why } = value;
    let _: String = index;
    let _: bool = taken;
    let _: String = why;
}

fn candidate_traits() {
    implements!(wire::Candidate: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn command_answer_fields(value: wire::CommandAnswer) {
    let wire::CommandAnswer { message, count, modified, ids, rev } = value;
    let _: String = message;
    let _: Option<u64> = count;
    let _: Option<u64> = modified;
    let _: Vec<String> = ids;
    let _: Option<u64> = rev;
}

fn command_answer_traits() {
    implements!(wire::CommandAnswer:
        Clone + Default + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn explanation_fields(value: wire::Explanation) {
    let wire::Explanation {
        plan,
        candidates,
        keys_examined,
        documents_examined,
        returned,
        sort_in_memory,
        ms,
        revision,
        advice,
    } = value;
    let _: serde_json::Value = plan;
    let _: Vec<wire::Candidate> = candidates;
    let _: u64 = keys_examined;
    let _: u64 = documents_examined;
    let _: u64 = returned;
    let _: bool = sort_in_memory;
    let _: f64 = ms;
    let _: u64 = revision;
    let _: Option<String> = advice;
}

fn explanation_traits() {
    implements!(wire::Explanation: Clone + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn backup_file_fields(value: wire::BackupFile) {
    let wire::BackupFile { file, node, bytes, records } = value;
    let _: String = file;
    let _: String = node;
    let _: Option<u64> = bytes;
    let _: Option<u64> = records;
}

fn backup_file_traits() {
    implements!(wire::BackupFile: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn backup_made_fields(value: wire::BackupMade) {
    let wire::BackupMade { file, rev, bytes, documents, digest } = value;
    let _: String = file;
    let _: u64 = rev;
    let _: u64 = bytes;
    let _: u64 = documents;
    let _: String = digest;
}

fn backup_made_traits() {
    implements!(wire::BackupMade: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn backup_schedule_fields(value: wire::BackupSchedule) {
    let wire::BackupSchedule { every, keep, to, last, next } = value;
    let _: Option<String> = every;
    let _: u64 = keep;
    let _: String = to;
    let _: Option<wire::LastBackup> = last;
    let _: Option<u64> = next;
}

fn backup_schedule_traits() {
    implements!(wire::BackupSchedule:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn backup_verified_fields(value: wire::BackupVerified) {
    let wire::BackupVerified { status, documents, rev } = value;
    let _: String = status;
    let _: u64 = documents;
    let _: u64 = rev;
}

fn backup_verified_traits() {
    implements!(wire::BackupVerified:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn batch_written_fields(value: wire::BatchWritten) {
    let wire::BatchWritten { rev, results } = value;
    let _: u64 = rev;
    let _: Vec<wire::Saved> = results;
}

fn batch_written_traits() {
    implements!(wire::BatchWritten:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn begun_fields(value: wire::Begun) {
    let wire::Begun { id, rev } = value;
    let _: String = id;
    let _: u64 = rev;
}

fn begun_traits() {
    implements!(wire::Begun: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn import_error_fields(value: wire::ImportError) {
    let wire::ImportError { line, message, text } = value;
    let _: u64 = line;
    let _: String = message;
    let _: String = text;
}

fn import_error_traits() {
    implements!(wire::ImportError: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn imported_fields(value: wire::Imported) {
    let wire::Imported { status, count, failed, errors, existing } = value;
    let _: String = status;
    let _: u64 = count;
    let _: u64 = failed;
    let _: Vec<wire::ImportError> = errors;
    let _: u64 = existing;
}

fn imported_traits() {
    implements!(wire::Imported: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn last_backup_fields(value: wire::LastBackup) {
    let wire::LastBackup { file, node, time } = value;
    let _: String = file;
    let _: String = node;
    let _: u64 = time;
}

fn last_backup_traits() {
    implements!(wire::LastBackup: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn restored_fields(value: wire::Restored) {
    let wire::Restored { status, documents, failed, errors } = value;
    let _: String = status;
    let _: u64 = documents;
    let _: Option<u64> = failed;
    let _: Vec<String> = errors;
}

fn restored_traits() {
    implements!(wire::Restored: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn rules_checked_fields(value: wire::RulesChecked) {
    let wire::RulesChecked { violations, more } = value;
    let _: Vec<wire::Violation> = violations;
    let _: bool = more;
}

fn rules_checked_traits() {
    implements!(wire::RulesChecked:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn user_info_fields(value: wire::UserInfo) {
    let wire::UserInfo { username, role, allowed_dbs } = value;
    let _: String = username;
    let _: String = role;
    let _: Vec<String> = allowed_dbs;
}

fn user_info_traits() {
    implements!(wire::UserInfo: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn violation_fields(value: wire::Violation) {
    let wire::Violation { col, id, message } = value;
    let _: String = col;
    let _: String = id;
    let _: String = message;
}

fn violation_traits() {
    implements!(wire::Violation: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn who_am_i_fields(value: wire::WhoAmI) {
    let wire::WhoAmI { username, role, allowed_dbs, mode } = value;
    let _: String = username;
    let _: String = role;
    let _: Vec<String> = allowed_dbs;
    let _: String = mode;
}

fn who_am_i_traits() {
    implements!(wire::WhoAmI: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn change_data_fields(value: wire::ChangeData) {
    let wire::ChangeData { op, db, col, id, rev, to, by, doc } = value;
    let _: wire::ChangeOp = op;
    let _: String = db;
    let _: String = col;
    let _: Option<String> = id;
    let _: u64 = rev;
    let _: Option<wire::CollectionPath> = to;
    let _: Option<String> = by;
    let _: Option<Box<serde_json::value::RawValue>> = doc;
}

fn change_data_traits() {
    implements!(wire::ChangeData: Clone + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn change_op_variants(value: wire::ChangeOp) {
    match value {
        wire::ChangeOp::Save
        | wire::ChangeOp::Delete
        | wire::ChangeOp::DeleteCollection
        | wire::ChangeOp::RenameCollection => {}
    }
}

fn change_op_traits() {
    implements!(wire::ChangeOp:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug
        + std::hash::Hash);
}

fn collection_path_fields(value: wire::CollectionPath) {
    let wire::CollectionPath { db, col } = value;
    let _: String = db;
    let _: String = col;
}

fn collection_path_traits() {
    implements!(wire::CollectionPath:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn compacted_data_fields(value: wire::CompactedData) {
    let wire::CompactedData { oldest } = value;
    let _: u64 = oldest;
}

fn compacted_data_traits() {
    implements!(wire::CompactedData:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

const WIRE_NO_POSITION: wire::NoPosition = wire::NoPosition;

fn no_position_traits() {
    implements!(wire::NoPosition:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + Debug + std::fmt::Display);
}

fn position_fields(value: wire::Position) {
    let wire::Position { rev, n } = value;
    let _: u64 = rev;
    let _: u32 = n;
}

fn position_traits() {
    implements!(wire::Position:
        Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + Debug + std::fmt::Display
        + std::hash::Hash + std::str::FromStr<Err = wire::NoPosition>);
}

fn position_after(rev: u64) {
    let _: wire::Position = wire::Position::after(rev);
}

fn progress_data_fields(value: wire::ProgressData) {
    let wire::ProgressData { index } = value;
    let _: u64 = index;
}

fn progress_data_traits() {
    implements!(wire::ProgressData:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn saved_fields(value: wire::Saved) {
    let wire::Saved { id, rev } = value;
    let _: String = id;
    let _: u64 = rev;
}

fn saved_traits() {
    implements!(wire::Saved: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn status_answer_fields(value: wire::StatusAnswer) {
    let wire::StatusAnswer { status, rev } = value;
    let _: String = status;
    let _: Option<u64> = rev;
}

fn status_answer_traits() {
    implements!(wire::StatusAnswer:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn bulk_saved_fields(value: wire::BulkSaved) {
    let wire::BulkSaved { count, ids } = value;
    let _: u64 = count;
    let _: Vec<String> = ids;
}

fn bulk_saved_traits() {
    implements!(wire::BulkSaved: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn count_answer_fields(value: wire::CountAnswer) {
    let wire::CountAnswer { count } = value;
    let _: u64 = count;
}

fn count_answer_traits() {
    implements!(wire::CountAnswer:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn database_info_fields(value: wire::DatabaseInfo) {
    let wire::DatabaseInfo { name, engine } = value;
    let _: String = name;
    let _: String = engine;
}

fn database_info_traits() {
    implements!(wire::DatabaseInfo:
        Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn login_answer_fields(value: wire::LoginAnswer) {
    let wire::LoginAnswer { token, role, expires } = value;
    let _: String = token;
    let _: String = role;
    let _: u64 = expires;
}

fn login_answer_traits() {
    implements!(wire::LoginAnswer: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn login_fields(value: wire::Login) {
    let wire::Login { id, user, role, issued, expires, ends, current } = value;
    let _: String = id;
    let _: String = user;
    let _: String = role;
    let _: u64 = issued;
    let _: u64 = expires;
    let _: u64 = ends;
    let _: bool = current;
}

fn login_traits() {
    implements!(wire::Login: Clone + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn votes_fields(value: wire::Votes) {
    let wire::Votes { voters, active, majority, failure_tolerance } = value;
    let _: u64 = voters;
    let _: u64 = active;
    let _: u64 = majority;
    let _: u64 = failure_tolerance;
}

fn votes_traits() {
    implements!(wire::Votes:
        Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug);
}

fn votes_in_a_plan(plan: wire::ChangePlan) -> [Option<wire::Votes>; 2] {
    [plan.before, plan.after]
}
