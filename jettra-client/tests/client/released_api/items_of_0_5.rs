//! The items that 0.5.0 added.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::*;

async fn jettra_client_get_contention_with_writers(this: &JettraClient, database: Option<&str>) {
    let _: c::Result<wire::ContentionList> = send(JettraClient::get_contention_with_writers(this, database)).await;
}

async fn jettra_client_get_autopilot(this: &JettraClient) {
    let _: c::Result<wire::AutopilotStatus> = send(JettraClient::get_autopilot(this)).await;
}

async fn jettra_client_change_autopilot(this: &JettraClient, change: &wire::AutopilotChange) {
    let _: c::Result<wire::AutopilotStatus> = send(JettraClient::change_autopilot(this, change)).await;
}

async fn jettra_client_plan_autopilot(this: &JettraClient, change: &wire::AutopilotChange) {
    let _: c::Result<wire::AutopilotStatus> = send(JettraClient::plan_autopilot(this, change)).await;
}

async fn jettra_client_change_placement(this: &JettraClient, change: &wire::PlacementChange) {
    let _: c::Result<wire::AutopilotStatus> = send(JettraClient::change_placement(this, change)).await;
}

async fn jettra_client_plan_placement(this: &JettraClient, change: &wire::PlacementChange) {
    let _: c::Result<wire::AutopilotStatus> = send(JettraClient::plan_placement(this, change)).await;
}

async fn jettra_client_is_member(this: &JettraClient, url: &str) {
    let _: c::Result<bool> = send(JettraClient::is_member(this, url)).await;
}

async fn jettra_client_get_cluster_health(this: &JettraClient) {
    let _: c::Result<wire::ClusterHealth> = send(JettraClient::get_cluster_health(this)).await;
}

async fn jettra_client_delete_database_with_report(this: &JettraClient, name: &str) {
    let _: c::Result<wire::DropReport> = send(JettraClient::delete_database_with_report(this, name)).await;
}

async fn jettra_client_get_log_level(this: &JettraClient, node: Option<&str>) {
    let _: c::Result<wire::LogLevel> = send(JettraClient::get_log_level(this, node)).await;
}

async fn jettra_client_set_log_level(this: &JettraClient, node: Option<&str>, level: &str) {
    let _: c::Result<wire::LogLevel> = send(JettraClient::set_log_level(this, node, level)).await;
}

async fn jettra_client_reset_log_level(this: &JettraClient, node: Option<&str>) {
    let _: c::Result<wire::LogLevel> = send(JettraClient::reset_log_level(this, node)).await;
}

async fn jettra_client_check_stop(this: &JettraClient, node: &str) {
    let _: c::Result<wire::StopCheck> = send(JettraClient::check_stop(this, node)).await;
}

async fn jettra_client_get_node_reports(this: &JettraClient) {
    let _: c::Result<Vec<wire::NodeReport>> = send(JettraClient::get_node_reports(this)).await;
}

async fn jettra_client_plan_upgrade(this: &JettraClient, level: Option<u64>) {
    let _: c::Result<wire::UpgradePlan> = send(JettraClient::plan_upgrade(this, level)).await;
}

fn builder_configured_urls_only(this: c::JettraClientBuilder, is_restricted: bool) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::configured_urls_only(this, is_restricted);
}

fn placement_change_new(node: impl Into<String>) {
    let _: wire::PlacementChange = wire::PlacementChange::new(node);
}

fn node_report_new(node: impl Into<String>, url: impl Into<String>) {
    let _: wire::NodeReport = wire::NodeReport::new(node, url);
}

fn log_level_new(node: String, level: String, configured: String) {
    let _: wire::LogLevel = wire::LogLevel::new(node, level, configured);
}

fn changed_definition_new(collection: String, what: String, next: String) {
    let _: wire::ChangedDefinition = wire::ChangedDefinition::new(collection, what, next);
}

fn write_usage_capacity_share(this: &wire::WriteUsage) {
    let _: f64 = wire::WriteUsage::capacity_share(this);
}

fn contention_list_writers(value: wire::ContentionList) {
    let _: Vec<wire::WriteUsage> = value.writers;
}

fn autopilot_status_type(value: wire::AutopilotStatus) {
    implements!(wire::AutopilotStatus: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: wire::AutopilotPolicy = value.policy;
    let _: Option<String> = value.leader;
    let _: Vec<wire::MemberPlacement> = value.members;
    let _: Vec<wire::ZoneStatus> = value.zones;
    let _: Vec<wire::AutopilotStep> = value.steps;
    let _: bool = value.dry_run;
}

fn autopilot_policy_type(value: wire::AutopilotPolicy) {
    implements!(wire::AutopilotPolicy: Send + Debug + Clone + Copy + PartialEq + Eq + Serialize + DeserializeOwned + Default);
    let _: u64 = value.voters;
    let _: u64 = value.replace_after_ms;
    let _: u64 = value.remove_after_ms;
    let _: u64 = value.stable_ms;
}

fn autopilot_change_type(value: wire::AutopilotChange) {
    implements!(wire::AutopilotChange: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: Option<u64> = value.voters;
    let _: Option<u64> = value.replace_after_ms;
    let _: Option<u64> = value.remove_after_ms;
    let _: Option<u64> = value.stable_ms;
}

fn placement_change_type(value: wire::PlacementChange) {
    implements!(wire::PlacementChange: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.node;
    let _: Option<String> = value.zone;
    let _: Option<u32> = value.priority;
    let _: Option<bool> = value.spare;
}

fn member_placement_type(value: wire::MemberPlacement) {
    implements!(wire::MemberPlacement: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.id;
    let _: Option<String> = value.zone;
    let _: u32 = value.priority;
    let _: bool = value.voter;
    let _: bool = value.spare;
    let _: bool = value.healthy;
    let _: bool = value.stopped;
    let _: bool = value.replaced;
}

fn zone_status_type(value: wire::ZoneStatus) {
    implements!(wire::ZoneStatus: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.name;
    let _: u64 = value.voters;
    let _: u64 = value.active;
    let _: bool = value.loss_ends_majority;
}

fn autopilot_step_type(value: wire::AutopilotStep) {
    implements!(wire::AutopilotStep: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.action;
    let _: Option<String> = value.node;
    let _: String = value.reason;
    let _: Option<u64> = value.due_in_ms;
}

fn write_usage_type(value: wire::WriteUsage) {
    implements!(wire::WriteUsage: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.database;
    let _: Option<String> = value.user;
    let _: u64 = value.writes;
    let _: u64 = value.bytes;
    let _: u64 = value.apply_ms;
    let _: u64 = value.period_ms;
    let _: u64 = value.waits;
    let _: u64 = value.waited_ms;
    let _: u64 = value.max_waited_ms;
    let _: u64 = value.timeouts;
}

fn drop_report_type(value: wire::DropReport) {
    implements!(wire::DropReport: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: Option<String> = value.warning;
}

fn node_fault_type(value: wire::NodeFault) {
    implements!(wire::NodeFault: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.kind;
    let _: String = value.node;
    let _: Option<String> = value.peer;
    let _: u64 = value.for_ms;
    let _: String = value.message;
}

fn cluster_health_type(value: wire::ClusterHealth) {
    implements!(wire::ClusterHealth: Send + Debug + Clone + PartialEq + Serialize);
    let _: wire::ClusterView = value.view;
    let _: Vec<wire::NodeFault> = value.faults;
}

fn stop_check_type(value: wire::StopCheck) {
    implements!(wire::StopCheck: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: wire::ChangePlan = value.plan;
    let _: Vec<wire::ZoneStatus> = value.zones;
}

fn log_level_type(value: wire::LogLevel) {
    implements!(wire::LogLevel: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.node;
    let _: String = value.level;
    let _: String = value.configured;
}

fn node_report_type(value: wire::NodeReport) {
    implements!(wire::NodeReport: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.node;
    let _: String = value.url;
    let _: Option<String> = value.relayed_by;
    let _: BTreeMap<String, String> = value.errors;
    let _: Map<String, Value> = value.sections;
}

fn upgrade_plan_type(value: wire::UpgradePlan) {
    implements!(wire::UpgradePlan: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: bool = value.allowed;
    let _: wire::FeatureLevel = value.before;
    let _: wire::FeatureLevel = value.after;
    let _: String = value.reason;
    let _: Vec<wire::MemberVersion> = value.nodes;
    let _: Vec<wire::ChangedDefinition> = value.changed_definitions;
}

fn feature_level_type(value: wire::FeatureLevel) {
    implements!(wire::FeatureLevel: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: u64 = value.feature_level;
}

fn member_version_type(value: wire::MemberVersion) {
    implements!(wire::MemberVersion: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.id;
    let _: Option<String> = value.version;
    let _: Option<u64> = value.feature_level;
    let _: Option<String> = value.error;
}

fn changed_definition_type(value: wire::ChangedDefinition) {
    implements!(wire::ChangedDefinition: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.collection;
    let _: String = value.what;
    let _: String = value.next;
}
