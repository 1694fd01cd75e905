//! The items that 0.4.0 added.

use std::hash::Hash;
use std::path::Path;

use futures_util::stream::BoxStream;
use serde_json::Value;
use serde_json::value::RawValue;

use super::*;

fn conversions() {
    implements!(wire::BackupReport: From<wire::BackupStatus>);
    implements!(wire::RoleGrant: std::fmt::Display);
}

fn syntax_has_password(text: &str) {
    let _: bool = c::syntax::has_password(text);
}

fn statement_output_variants(value: c::StatementOutput) {
    match value {
        c::StatementOutput::Rows(rows) => drop::<c::RowStream>(rows),
        c::StatementOutput::Value(output) => drop::<c::CommandOutput>(output),
    }
}

fn similarity_variants() -> [c::Similarity; 3] {
    [c::Similarity::Cosine, c::Similarity::DotProduct, c::Similarity::Euclidean]
}

async fn jettra_client_get_contention(this: &JettraClient, database: Option<&str>) {
    let _: c::Result<wire::ContentionList> = send(JettraClient::get_contention(this, database)).await;
}

async fn jettra_client_get_jobs(this: &JettraClient) {
    let _: c::Result<wire::JobList> = send(JettraClient::get_jobs(this)).await;
}

fn audit_query_new() {
    let _: c::AuditQuery = c::AuditQuery::new();
}

fn audit_query_oldest_first(this: c::AuditQuery) {
    let _: c::AuditQuery = c::AuditQuery::oldest_first(this);
}

fn audit_query_kind(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::kind(this, value);
}

fn audit_query_user(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::user(this, value);
}

fn audit_query_action(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::action(this, value);
}

fn audit_query_target(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::target(this, value);
}

fn audit_query_outcome(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::outcome(this, value);
}

fn audit_query_since(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::since(this, value);
}

fn audit_query_until(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::until(this, value);
}

fn audit_query_after(this: c::AuditQuery, value: impl Into<String>) {
    let _: c::AuditQuery = c::AuditQuery::after(this, value);
}

fn audit_query_limit(this: c::AuditQuery, value: u64) {
    let _: c::AuditQuery = c::AuditQuery::limit(this, value);
}

fn audit_query_read(this: c::AuditQuery, value: c::ReadOptions) {
    let _: c::AuditQuery = c::AuditQuery::read(this, value);
}

async fn jettra_client_get_audit_log(this: &JettraClient, query: &c::AuditQuery) {
    let _: c::Result<wire::AuditPage> = send(JettraClient::get_audit_log(this, query)).await;
}

async fn jettra_client_rotate_password(this: &JettraClient, old: &str, new: &str) {
    let _: c::Result<()> = send(JettraClient::rotate_password(this, old, new)).await;
}

async fn collection_stream_aggregate<T>(this: &c::Collection<T>, pipeline: impl ToString) {
    let _: c::Result<c::RowStream> = c::Collection::stream_aggregate(this, pipeline).await;
}

async fn jettra_client_default_insertion_order(this: &JettraClient, database: &str) {
    let _: c::Result<Option<bool>> = send(JettraClient::default_insertion_order(this, database)).await;
}

async fn jettra_client_set_default_insertion_order(this: &JettraClient, database: &str, is_on: Option<bool>) {
    let _: c::Result<()> = send(JettraClient::set_default_insertion_order(this, database, is_on)).await;
}

fn command_output_warning(this: &c::CommandOutput) {
    let _: Option<&str> = c::CommandOutput::warning(this);
}

async fn jettra_client_describe_collection(this: &JettraClient, database: &str, collection: &str, sample: Option<u32>) {
    let _: c::Result<wire::CollectionDescription> =
        send(JettraClient::describe_collection(this, database, collection, sample)).await;
}

async fn collection_describe<T>(this: &c::Collection<T>) {
    let _: c::Result<wire::CollectionDescription> = c::Collection::describe(this).await;
}

async fn jettra_client_get_health_report(this: &JettraClient) {
    let _: c::Result<wire::HealthReport> = send(JettraClient::get_health_report(this)).await;
}

async fn jettra_client_parse_text(this: &JettraClient, database: &str, text: &str, is_query: bool) {
    let _: c::Result<c::CommandOutput> = send(JettraClient::parse_text(this, database, text, is_query)).await;
}

fn statement_output_warning(this: &c::StatementOutput) {
    let _: Option<&str> = c::StatementOutput::warning(this);
}

async fn row_stream_next(this: &mut c::RowStream) {
    let _: c::Result<Option<c::Document>> = send(c::RowStream::next(this)).await;
}

async fn row_stream_next_batch(this: &mut c::RowStream) {
    let _: c::Result<Option<Vec<c::Document>>> = send(c::RowStream::next_batch(this)).await;
}

fn row_stream_buffered(this: &c::RowStream) {
    let _: &[c::Document] = c::RowStream::buffered(this);
}

fn row_stream_is_finished(this: &c::RowStream) {
    let _: bool = c::RowStream::is_finished(this);
}

fn row_stream_warning(this: &c::RowStream) {
    let _: Option<&str> = c::RowStream::warning(this);
}

async fn row_stream_close(this: c::RowStream) {
    let _: () = send(c::RowStream::close(this)).await;
}

fn row_stream_into_stream<T: DeserializeOwned + Send + 'static>(this: c::RowStream) {
    let _: BoxStream<'static, c::Result<T>> = c::RowStream::into_stream(this);
}

async fn jettra_client_stream_command(
    this: &JettraClient,
    database: &str,
    command: &str,
    params: &[Value],
    options: &c::ReadOptions,
) {
    let _: c::Result<c::StatementOutput> =
        send(JettraClient::stream_command(this, database, command, params, options)).await;
}

async fn jettra_client_stream_query(this: &JettraClient, database: &str, collection: &str, options: &c::QueryOptions) {
    let _: c::Result<c::RowStream> = send(JettraClient::stream_query(this, database, collection, options)).await;
}

async fn jettra_client_begin_retry(this: &JettraClient, failed: &c::Transaction) {
    let _: c::Result<c::Transaction> = send(JettraClient::begin_retry(this, failed)).await;
}

async fn jettra_client_backup_report(this: &JettraClient) {
    let _: c::Result<wire::BackupReport> = send(JettraClient::backup_report(this)).await;
}

async fn jettra_client_replace_backup_schedule(this: &JettraClient, policy: &wire::BackupPolicy) {
    let _: c::Result<wire::BackupReport> = send(JettraClient::replace_backup_schedule(this, policy)).await;
}

async fn jettra_client_alter_backup_schedule(this: &JettraClient, change: &wire::BackupScheduleChange) {
    let _: c::Result<wire::BackupReport> = send(JettraClient::alter_backup_schedule(this, change)).await;
}

async fn jettra_client_restore_with_report(this: &JettraClient, file: &str, wanted: &c::Restore) {
    let _: c::Result<wire::RestoreReport> = send(JettraClient::restore_with_report(this, file, wanted)).await;
}

async fn jettra_client_restore_from_archive(this: &JettraClient, archive: &c::Archive, wanted: &c::Restore) {
    let _: c::Result<wire::RestoreReport> = send(JettraClient::restore_from_archive(this, archive, wanted)).await;
}

async fn jettra_client_restore_file_with_report(
    this: &JettraClient,
    path: impl AsRef<Path>,
    wanted: &c::Restore,
    tell: impl Fn(u64) + Clone + Send + Sync + 'static,
) {
    let _: c::Result<wire::RestoreReport> = JettraClient::restore_file_with_report(this, path, wanted, tell).await;
}

async fn jettra_client_verify_backup_with(this: &JettraClient, file: &str, identities: Option<&c::Identities>) {
    let _: c::Result<wire::BackupVerification> = send(JettraClient::verify_backup_with(this, file, identities)).await;
}

async fn jettra_client_undo_with_report(this: &JettraClient, undo: &wire::Undo, skip: &[&str]) {
    let _: c::Result<wire::RestoreReport> = send(JettraClient::undo_with_report(this, undo, skip)).await;
}

async fn jettra_client_own_account(this: &JettraClient) {
    let _: c::Result<wire::Account<wire::WhoAmI>> = send(JettraClient::own_account(this)).await;
}

async fn jettra_client_accounts(this: &JettraClient) {
    let _: c::Result<Vec<wire::Account<wire::UserInfo>>> = send(JettraClient::accounts(this)).await;
}

async fn collection_vector_search<T: DeserializeOwned>(this: &c::Collection<T>, search: &c::VectorSearch) {
    let _: c::Result<Vec<c::Scored<T>>> = c::Collection::vector_search(this, search).await;
}

async fn collection_vector_indexes<T>(this: &c::Collection<T>) {
    let _: c::Result<Vec<c::VectorIndexStatus>> = c::Collection::vector_indexes(this).await;
}

async fn jettra_client_watch_all(this: &JettraClient, options: &c::WatchOptions) {
    let _: c::Result<c::Watch> = send(JettraClient::watch_all(this, options)).await;
}

fn identities_parse(text: &str) {
    let _: Option<c::Identities> = c::Identities::parse(text);
}

fn restore_skip(this: c::Restore, collection: impl Into<String>) {
    let _: c::Restore = c::Restore::skip(this, collection);
}

fn restore_identities(this: c::Restore, value: c::Identities) {
    let _: c::Restore = c::Restore::identities(this, value);
}

fn archive_new() {
    let _: c::Archive = c::Archive::new();
}

fn archive_folder(this: c::Archive, value: impl Into<String>) {
    let _: c::Archive = c::Archive::folder(this, value);
}

fn archive_cluster(this: c::Archive, value: impl Into<String>) {
    let _: c::Archive = c::Archive::cluster(this, value);
}

fn archive_timeline(this: c::Archive, value: impl Into<String>) {
    let _: c::Archive = c::Archive::timeline(this, value);
}

fn csv_options_arrays(this: c::CsvOptions, arrays: bool) {
    let _: c::CsvOptions = c::CsvOptions::arrays(this, arrays);
}

fn import_options_geojson() {
    let _: c::ImportOptions = c::ImportOptions::geojson();
}

fn import_options_records(this: c::ImportOptions, path: &str) {
    let _: c::ImportOptions = c::ImportOptions::records(this, path);
}

fn import_options_generate_ids(this: c::ImportOptions) {
    let _: c::ImportOptions = c::ImportOptions::generate_ids(this);
}

fn index_spec_vector(path: &str, dimensions: u32, similarity: c::Similarity) {
    let _: c::IndexSpec = c::IndexSpec::vector(path, dimensions, similarity);
}

fn new_user_roles(this: c::NewUser, roles: impl IntoIterator<Item = wire::RoleGrant>) {
    let _: c::NewUser = c::NewUser::roles(this, roles);
}

fn user_update_roles(this: c::UserUpdate, roles: impl IntoIterator<Item = wire::RoleGrant>) {
    let _: c::UserUpdate = c::UserUpdate::roles(this, roles);
}

fn user_update_grant(this: c::UserUpdate, role: wire::RoleGrant) {
    let _: c::UserUpdate = c::UserUpdate::grant(this, role);
}

fn user_update_revoke(this: c::UserUpdate, role: wire::RoleGrant) {
    let _: c::UserUpdate = c::UserUpdate::revoke(this, role);
}

fn user_update_keep_connections(this: c::UserUpdate) {
    let _: c::UserUpdate = c::UserUpdate::keep_connections(this);
}

fn vector_search_new<N: Copy + Into<f64>>(index: impl Into<String>, path: impl Into<String>, vector: &[N]) {
    let _: c::VectorSearch = c::VectorSearch::new(index, path, vector);
}

fn vector_search_limit(this: c::VectorSearch, limit: u64) {
    let _: c::VectorSearch = c::VectorSearch::limit(this, limit);
}

fn vector_search_filter(this: c::VectorSearch, filter: impl ToString) {
    let _: c::VectorSearch = c::VectorSearch::filter(this, filter);
}

fn health_report_new(findings: Vec<wire::Finding>, notices: Vec<wire::Finding>) {
    let _: wire::HealthReport = wire::HealthReport::new(findings, notices);
}

fn role_grant_on(role: impl Into<String>, db: impl Into<String>) {
    let _: wire::RoleGrant = wire::RoleGrant::on(role, db);
}

fn role_grant_cluster_wide(role: impl Into<String>) {
    let _: wire::RoleGrant = wire::RoleGrant::cluster_wide(role);
}

fn audit_query_type() {
    implements!(c::AuditQuery: Send + Debug + Clone + Default);
}

fn statement_output_type() {
    implements!(c::StatementOutput: Send + Debug);
}

fn row_stream_type() {
    implements!(c::RowStream: Send + Debug);
}

fn scored_type(value: c::Scored<String>) {
    implements!(c::Scored<String>: Send + Debug + Clone + DeserializeOwned);
    let _: String = value.document;
    let _: f64 = value.score;
}

fn vector_index_status_type(value: c::VectorIndexStatus) {
    implements!(c::VectorIndexStatus: Send + Debug + Clone + DeserializeOwned);
    let _: String = value.name;
    let _: Vec<c::VectorCounts> = value.vectors;
}

fn vector_counts_type(value: c::VectorCounts) {
    implements!(c::VectorCounts: Send + Debug + Clone + DeserializeOwned);
    let _: String = value.path;
    let _: u64 = value.indexed_documents;
    let _: u64 = value.skipped_documents;
    let _: u64 = value.uncounted_documents;
}

fn identities_type() {
    implements!(c::Identities: Send + Debug + Clone);
}

fn archive_type() {
    implements!(c::Archive: Send + Debug + Clone + Default);
}

fn similarity_type() {
    implements!(c::Similarity: Send + Debug + Clone + Copy + PartialEq + Eq);
}

fn vector_search_type() {
    implements!(c::VectorSearch: Send + Debug + Clone);
}

fn audit_page_type(value: wire::AuditPage) {
    implements!(wire::AuditPage: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: Vec<wire::AuditEntry> = value.entries;
    let _: Option<String> = value.next;
}

fn audit_entry_type(value: wire::AuditEntry) {
    implements!(wire::AuditEntry: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.id;
    let _: String = value.kind;
    let _: u64 = value.time;
    let _: String = value.user;
    let _: Option<String> = value.address;
    let _: String = value.node;
    let _: String = value.action;
    let _: String = value.target;
    let _: String = value.outcome;
    let _: u64 = value.count;
    let _: Option<u64> = value.last_time;
    let _: Option<String> = value.protocol;
    let _: Option<String> = value.reason;
    let _: Vec<wire::AuditChange> = value.changes;
}

fn audit_change_type(value: wire::AuditChange) {
    implements!(wire::AuditChange: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.field;
    let _: Option<String> = value.from;
    let _: Option<String> = value.to;
}

fn backup_verification_type(value: wire::BackupVerification) {
    implements!(wire::BackupVerification: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: wire::BackupVerified = value.verified;
    let _: Option<String> = value.warning;
}

fn backup_report_type(value: wire::BackupReport) {
    implements!(wire::BackupReport: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: wire::BackupStatus = value.status;
    let _: Vec<String> = value.warnings;
}

fn backup_schedule_change_type(value: wire::BackupScheduleChange) {
    implements!(wire::BackupScheduleChange: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: Option<String> = value.every;
    let _: Option<u64> = value.keep;
    let _: Option<String> = value.to;
    let _: Option<bool> = value.continuous;
    let _: Option<bool> = value.remove_uploaded;
    let _: bool = value.acknowledge;
}

fn contention_list_type(value: wire::ContentionList) {
    implements!(wire::ContentionList: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: Vec<wire::ContendedQuery> = value.queries;
    let _: Vec<String> = value.missing_nodes;
}

fn contended_query_type(value: wire::ContendedQuery) {
    implements!(wire::ContendedQuery: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: wire::QueryShape = value.query;
    let _: u64 = value.conflicts;
    let _: u64 = value.waits;
    let _: u64 = value.waited_ms;
    let _: u64 = value.max_waited_ms;
    let _: u64 = value.last_seen;
}

fn collection_description_type(value: wire::CollectionDescription) {
    implements!(wire::CollectionDescription: Send + Debug + Clone + Default + Serialize + DeserializeOwned);
    let _: String = value.name;
    let _: String = value.kind;
    let _: wire::ValueModel = value.model;
    let _: Option<wire::StoredSize> = value.size;
    let _: u64 = value.sampled;
    let _: bool = value.complete;
    let _: Vec<wire::FieldDescription> = value.fields;
    let _: bool = value.fields_truncated;
    let _: Vec<wire::IndexDetails> = value.indexes;
    let _: Option<Box<RawValue>> = value.validator;
    let _: Option<Box<RawValue>> = value.options;
}

fn stored_size_type(value: wire::StoredSize) {
    implements!(wire::StoredSize: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: u64 = value.documents;
    let _: u64 = value.data_bytes;
    let _: u64 = value.index_bytes;
    let _: u64 = value.history_bytes;
}

fn field_description_type(value: wire::FieldDescription) {
    implements!(wire::FieldDescription: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.path;
    let _: String = value.name;
    let _: u32 = value.depth;
    let _: u64 = value.count;
    let _: Vec<wire::TypeFrequency> = value.types;
    let _: Vec<wire::TypeFrequency> = value.element_types;
}

fn type_frequency_type(value: wire::TypeFrequency) {
    implements!(wire::TypeFrequency: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.name;
    let _: u64 = value.count;
}

fn health_report_type(value: wire::HealthReport) {
    implements!(wire::HealthReport: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: bool = value.healthy;
    let _: Vec<wire::Finding> = value.findings;
    let _: Vec<wire::Finding> = value.notices;
}

fn job_list_type(value: wire::JobList) {
    implements!(wire::JobList: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: Vec<wire::BackgroundJob> = value.jobs;
    let _: Vec<String> = value.missing_nodes;
}

fn background_job_type(value: wire::BackgroundJob) {
    implements!(wire::BackgroundJob: Send + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.node;
    let _: String = value.kind;
    let _: String = value.subject;
    let _: u64 = value.done;
    let _: Option<u64> = value.total;
    let _: String = value.unit;
    let _: u64 = value.elapsed_ms;
    let _: u64 = value.worked_ms;
}

fn restore_report_type(value: wire::RestoreReport) {
    implements!(wire::RestoreReport: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: wire::Restored = value.restored;
    let _: Option<String> = value.warning;
    let _: Vec<String> = value.ttl_left_out;
    let _: Vec<String> = value.users_without_access;
}

fn role_grant_type(value: wire::RoleGrant) {
    implements!(wire::RoleGrant: Send + Debug + Clone + PartialEq + Eq + Hash + Serialize + DeserializeOwned);
    let _: String = value.role;
    let _: String = value.db;
}

fn account_type(value: wire::Account<String>) {
    implements!(wire::Account<String>: Send + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.user;
    let _: Vec<wire::RoleGrant> = value.roles;
}
