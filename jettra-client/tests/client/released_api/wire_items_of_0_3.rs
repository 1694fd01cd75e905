//! The wire types that 0.3.0 added.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::Duration;

use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::*;

fn conversions() {
    implements!(wire::BackupStatus: From<wire::BackupSchedule>);
    implements!(wire::PastPoint: From<u64> + for<'a> From<&'a str> + From<Duration>);
}

fn past_point_type(value: wire::PastPoint) {
    implements!(wire::PastPoint: Send + Sync + Unpin + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    match value {
        wire::PastPoint::Revision(revision) => {
            let _: u64 = revision;
        }
        wire::PastPoint::Time(time) => {
            let _: String = time;
        }
    }
}

fn suggested_index_paths(this: &wire::SuggestedIndex) {
    let _: String = wire::SuggestedIndex::paths(this);
}

fn operation_list_type(value: wire::OperationList) {
    implements!(wire::OperationList: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::OperationList: Serialize + DeserializeOwned);
    let _: Vec<wire::RunningOperation> = value.operations;
    let _: Vec<String> = value.missing_nodes;
}

fn query_shape_type(value: wire::QueryShape) {
    implements!(wire::QueryShape: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq + PartialOrd + Ord + Hash);
    implements!(wire::QueryShape: Serialize + DeserializeOwned);
    let _: String = value.database;
    let _: String = value.collection;
    let _: String = value.kind;
    let _: String = value.shape;
}

fn running_operation_type(value: wire::RunningOperation) {
    implements!(wire::RunningOperation: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::RunningOperation: Serialize + DeserializeOwned);
    let _: String = value.id;
    let _: String = value.node;
    let _: wire::QueryShape = value.query;
    let _: String = value.state;
    let _: u64 = value.elapsed_ms;
    let _: u64 = value.keys_examined;
    let _: u64 = value.documents_examined;
    let _: bool = value.in_transaction;
    let _: bool = value.may_kill;
    let _: Option<String> = value.user;
    let _: Option<String> = value.client;
}

fn slow_query_list_type(value: wire::SlowQueryList) {
    implements!(wire::SlowQueryList: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::SlowQueryList: Serialize + DeserializeOwned);
    let _: Vec<wire::SlowQuery> = value.queries;
    let _: u64 = value.threshold_ms;
    let _: Vec<String> = value.missing_nodes;
}

fn slow_query_type(value: wire::SlowQuery) {
    implements!(wire::SlowQuery: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::SlowQuery: Serialize + DeserializeOwned);
    let _: wire::QueryShape = value.query;
    let _: u64 = value.count;
    let _: u64 = value.killed;
    let _: u64 = value.timed_out;
    let _: u64 = value.failed;
    let _: u64 = value.total_ms;
    let _: u64 = value.max_ms;
    let _: u64 = value.keys_examined;
    let _: u64 = value.documents_examined;
    let _: u64 = value.returned;
    let _: u64 = value.last_seen;
    let _: Vec<wire::SuggestedIndex> = value.suggested_indexes;
}

fn suggested_index_type(value: wire::SuggestedIndex) {
    implements!(wire::SuggestedIndex: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::SuggestedIndex: Serialize + DeserializeOwned);
    let _: String = value.collection;
    let _: Vec<(String, i8)> = value.keys;
    let _: Option<Map<String, Value>> = value.collation;
}

fn index_usage_list_type(value: wire::IndexUsageList) {
    implements!(wire::IndexUsageList: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::IndexUsageList: Serialize + DeserializeOwned);
    let _: Vec<wire::IndexUsage> = value.indexes;
    let _: Vec<String> = value.missing_nodes;
}

fn index_usage_type(value: wire::IndexUsage) {
    implements!(wire::IndexUsage: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::IndexUsage: Serialize + DeserializeOwned);
    let _: String = value.database;
    let _: String = value.collection;
    let _: String = value.name;
    let _: u64 = value.uses;
    let _: u64 = value.since;
    let _: u64 = value.bytes;
    let _: bool = value.unique;
    let _: bool = value.ttl;
}

fn backup_policy_type(value: wire::BackupPolicy) {
    implements!(wire::BackupPolicy: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::BackupPolicy: Serialize + DeserializeOwned);
    let _: Option<String> = value.every;
    let _: Option<u64> = value.keep;
    let _: Option<String> = value.to;
    let _: bool = value.continuous;
    let _: bool = value.remove_uploaded;
}

fn backup_status_type(value: wire::BackupStatus) {
    implements!(wire::BackupStatus: Send + Sync + Unpin + Debug + Clone + PartialEq + Eq);
    implements!(wire::BackupStatus: Serialize + DeserializeOwned);
    let _: wire::BackupSchedule = value.schedule;
    let _: bool = value.continuous;
    let _: bool = value.remove_uploaded;
    let _: Vec<String> = value.copies;
    let _: Option<u64> = value.archived_rev;
    let _: Option<u64> = value.archived_time;
}

fn collection_info_type(value: wire::CollectionInfo) {
    implements!(wire::CollectionInfo: Send + Sync + Unpin + Debug + Clone);
    implements!(wire::CollectionInfo: Serialize + DeserializeOwned);
    let _: String = value.name;
    let _: String = value.kind;
    let _: Box<RawValue> = value.options;
}

fn tail_batch_type(value: wire::TailBatch<String>) {
    implements!(wire::TailBatch<String>: Send + Sync + Unpin + Debug + Clone);
    implements!(wire::TailBatch<String>: DeserializeOwned);
    let _: Vec<String> = value.documents;
    let _: String = value.position;
}

fn recovery_window_type(value: wire::RecoveryWindow) {
    implements!(wire::RecoveryWindow: Send + Sync + Unpin + Debug + Clone + Copy + Default + PartialEq + Eq);
    implements!(wire::RecoveryWindow: Serialize + DeserializeOwned);
    let wire::RecoveryWindow { oldest_restorable_time, oldest_restorable_rev, length_ms, bytes, max_bytes } = value;
    let _: u64 = oldest_restorable_time;
    let _: u64 = oldest_restorable_rev;
    let _: u64 = length_ms;
    let _: u64 = bytes;
    let _: u64 = max_bytes;
}

fn retention_type(value: wire::Retention) {
    implements!(wire::Retention: Send + Sync + Unpin + Debug + Clone + Copy + Default + PartialEq + Eq);
    implements!(wire::Retention: Serialize + DeserializeOwned);
    let wire::Retention { max_versions, max_age_ms } = value;
    let _: Option<u32> = max_versions;
    let _: Option<u64> = max_age_ms;
}

fn collection_usage_type(value: wire::CollectionUsage) {
    implements!(wire::CollectionUsage: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::CollectionUsage: Serialize + DeserializeOwned);
    let wire::CollectionUsage {
        db,
        col,
        documents,
        document_bytes,
        index_bytes,
        history_bytes,
        retention,
        dropped_time,
        dropped_rev,
    } = value;
    let _: String = db;
    let _: String = col;
    let _: u64 = documents;
    let _: u64 = document_bytes;
    let _: u64 = index_bytes;
    let _: u64 = history_bytes;
    let _: wire::Retention = retention;
    let _: Option<u64> = dropped_time;
    let _: Option<u64> = dropped_rev;
}

fn history_report_type(value: wire::HistoryReport) {
    implements!(wire::HistoryReport: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::HistoryReport: Serialize + DeserializeOwned);
    let _: Option<wire::RecoveryWindow> = value.window;
    let _: Vec<wire::CollectionUsage> = value.collections;
    let _: bool = value.purging;
}

fn purged_type(value: wire::Purged) {
    implements!(wire::Purged: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::Purged: Serialize + DeserializeOwned);
    let _: u64 = value.rev;
    let _: Vec<wire::RemainingCopy> = value.copies;
}

fn remaining_copy_type(value: wire::RemainingCopy) {
    implements!(wire::RemainingCopy: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq);
    implements!(wire::RemainingCopy: Serialize + DeserializeOwned);
    let wire::RemainingCopy { kind, node, location, removal } = value;
    let _: String = kind;
    let _: Option<String> = node;
    let _: String = location;
    let _: String = removal;
}

fn index_details_type(value: wire::IndexDetails) {
    implements!(wire::IndexDetails: Send + Sync + Unpin + Debug + Clone);
    implements!(wire::IndexDetails: Serialize + DeserializeOwned);
    let _: wire::IndexView = value.index;
    let _: BTreeMap<String, String> = value.types;
    let _: BTreeMap<String, Value> = value.options;
}

fn plan_report_type(value: wire::PlanReport) {
    implements!(wire::PlanReport: Send + Sync + Unpin + Debug + Clone + PartialEq);
    implements!(wire::PlanReport: Serialize + DeserializeOwned);
    let _: wire::Explanation = value.explanation;
    let _: Vec<wire::RejectedPlan> = value.rejected_plans;
    let _: Vec<wire::ScanPlan> = value.scans;
}

fn rejected_plan_type(value: wire::RejectedPlan) {
    implements!(wire::RejectedPlan: Send + Sync + Unpin + Debug + Clone + PartialEq);
    implements!(wire::RejectedPlan: Serialize + DeserializeOwned);
    let _: Value = value.plan;
    let _: u64 = value.keys_examined;
    let _: u64 = value.documents_examined;
    let _: bool = value.sort_in_memory;
}

fn scan_plan_type(value: wire::ScanPlan) {
    implements!(wire::ScanPlan: Send + Sync + Unpin + Debug + Clone + PartialEq);
    implements!(wire::ScanPlan: Serialize + DeserializeOwned);
    let _: String = value.collection;
    let _: Value = value.plan;
}

fn undo_database(db: &str, at: impl Into<wire::PastPoint>, name: &str) {
    let _: wire::Undo = wire::Undo::database(db, at, name);
}

fn undo_collection(db: &str, col: &str, at: impl Into<wire::PastPoint>, name: &str) {
    let _: wire::Undo = wire::Undo::collection(db, col, at, name);
}

fn undo_type(value: wire::Undo) {
    implements!(wire::Undo: Send + Sync + Unpin + Debug + Clone + PartialEq + Eq);
    implements!(wire::Undo: Serialize + DeserializeOwned);
    let _: String = value.db;
    let _: Option<String> = value.col;
    let _: wire::PastPoint = value.at;
    let _: String = value.name;
    let _: Option<String> = value.into;
    let _: Option<bool> = value.ttl;
}
