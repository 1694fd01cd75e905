//! The items that 0.3.0 added, except for the wire types.

use std::ops::Deref;

use futures_util::stream::BoxStream;
use jettra_client::bson::{self, Bson};
use serde_json::{Map, Value};

use super::*;

fn conversions() {
    implements!(c::BsonCollection<String>: Deref<Target = c::Collection<String>>);
    implements!(c::BsonWatch<String>: From<c::Watch>);
    implements!(c::IndexSpec: for<'a> From<&'a wire::IndexDetails>);
}

async fn jettra_client_get_operations(this: &JettraClient, database: Option<&str>) {
    let _: c::Result<wire::OperationList> = send(JettraClient::get_operations(this, database)).await;
}

async fn jettra_client_kill_operation(this: &JettraClient, id: &str) {
    let _: c::Result<bool> = send(JettraClient::kill_operation(this, id)).await;
}

async fn jettra_client_get_slow_queries(this: &JettraClient, database: Option<&str>) {
    let _: c::Result<wire::SlowQueryList> = send(JettraClient::get_slow_queries(this, database)).await;
}

async fn jettra_client_get_index_usage(this: &JettraClient, database: Option<&str>) {
    let _: c::Result<wire::IndexUsageList> = send(JettraClient::get_index_usage(this, database)).await;
}

async fn database_bson_collection<T>(this: &c::Database, name: impl Into<String>) {
    let _: c::Result<c::BsonCollection<T>> = c::Database::bson_collection(this, name).await;
}

fn bson_collection_with_client<T>(this: &c::BsonCollection<T>, client: &JettraClient) {
    let _: c::BsonCollection<T> = c::BsonCollection::with_client(this, client);
}

fn bson_collection_reading<T>(this: c::BsonCollection<T>, options: c::ReadOptions) {
    let _: c::BsonCollection<T> = c::BsonCollection::reading(this, options);
}

fn bson_collection_collation<T>(this: c::BsonCollection<T>, collation: bson::Document) {
    let _: c::BsonCollection<T> = c::BsonCollection::collation(this, collation);
}

fn bson_collection_find<T>(this: &c::BsonCollection<T>, filter: bson::Document) {
    let _: c::Find<T> = c::BsonCollection::find(this, filter);
}

async fn bson_collection_count<T>(this: &c::BsonCollection<T>, filter: bson::Document) {
    let _: c::Result<u64> = c::BsonCollection::count(this, filter).await;
}

async fn bson_collection_distinct<T, V: DeserializeOwned>(
    this: &c::BsonCollection<T>,
    path: &str,
    filter: bson::Document,
) {
    let _: c::Result<Vec<V>> = c::BsonCollection::distinct(this, path, filter).await;
}

async fn bson_collection_aggregate<T, R: DeserializeOwned>(
    this: &c::BsonCollection<T>,
    pipeline: impl IntoIterator<Item = bson::Document>,
) {
    let _: c::Result<Vec<R>> = c::BsonCollection::aggregate(this, pipeline).await;
}

async fn bson_collection_update_many<T>(this: &c::BsonCollection<T>, filter: bson::Document, update: impl Into<Bson>) {
    let _: c::Result<wire::CommandAnswer> = c::BsonCollection::update_many(this, filter, update).await;
}

async fn bson_collection_update_one<T>(this: &c::BsonCollection<T>, filter: bson::Document, update: impl Into<Bson>) {
    let _: c::Result<wire::CommandAnswer> = c::BsonCollection::update_one(this, filter, update).await;
}

async fn bson_collection_delete_many<T>(this: &c::BsonCollection<T>, filter: bson::Document) {
    let _: c::Result<wire::CommandAnswer> = c::BsonCollection::delete_many(this, filter).await;
}

async fn bson_collection_delete<T>(this: &c::BsonCollection<T>, id: impl Into<Bson>) {
    let _: c::Result<()> = c::BsonCollection::delete(this, id).await;
}

async fn bson_collection_patch<T>(this: &c::BsonCollection<T>, id: impl Into<Bson>, patch: bson::Document) {
    let _: c::Result<u64> = c::BsonCollection::patch(this, id, patch).await;
}

async fn bson_collection_replace<T: Serialize>(
    this: &c::BsonCollection<T>,
    id: impl Into<Bson>,
    document: &T,
    options: &c::WriteOptions,
) {
    let _: c::Result<u64> = c::BsonCollection::replace(this, id, document, options).await;
}

async fn bson_collection_get<T: DeserializeOwned>(this: &c::BsonCollection<T>, id: impl Into<Bson>) {
    let _: c::Result<Option<T>> = c::BsonCollection::get(this, id).await;
}

async fn bson_collection_get_with_rev<T: DeserializeOwned>(this: &c::BsonCollection<T>, id: impl Into<Bson>) {
    let _: c::Result<Option<(T, u64)>> = c::BsonCollection::get_with_rev(this, id).await;
}

async fn bson_collection_find_one<T: DeserializeOwned>(this: &c::BsonCollection<T>, filter: bson::Document) {
    let _: c::Result<Option<T>> = c::BsonCollection::find_one(this, filter).await;
}

async fn bson_collection_find_one_and_update<T: DeserializeOwned>(
    this: &c::BsonCollection<T>,
    filter: bson::Document,
    update: impl Into<Bson>,
    options: &c::FindAndModifyOptions,
) {
    let _: c::Result<Option<T>> = c::BsonCollection::find_one_and_update(this, filter, update, options).await;
}

async fn bson_collection_find_one_and_replace<T: DeserializeOwned + Serialize>(
    this: &c::BsonCollection<T>,
    filter: bson::Document,
    replacement: &T,
    options: &c::FindAndModifyOptions,
) {
    let _: c::Result<Option<T>> = c::BsonCollection::find_one_and_replace(this, filter, replacement, options).await;
}

async fn bson_collection_find_one_and_delete<T: DeserializeOwned>(
    this: &c::BsonCollection<T>,
    filter: bson::Document,
    options: &c::FindAndModifyOptions,
) {
    let _: c::Result<Option<T>> = c::BsonCollection::find_one_and_delete(this, filter, options).await;
}

async fn bson_collection_watch<T: DeserializeOwned>(this: &c::BsonCollection<T>) {
    let _: c::Result<c::BsonWatch<T>> = c::BsonCollection::watch(this).await;
}

async fn bson_collection_watch_after<T: DeserializeOwned>(this: &c::BsonCollection<T>, position: wire::Position) {
    let _: c::Result<c::BsonWatch<T>> = c::BsonCollection::watch_after(this, position).await;
}

async fn bson_collection_watch_matching<T: DeserializeOwned>(
    this: &c::BsonCollection<T>,
    filter: bson::Document,
    after: Option<wire::Position>,
) {
    let _: c::Result<c::BsonWatch<T>> = c::BsonCollection::watch_matching(this, filter, after).await;
}

fn bson_collection_type() {
    implements!(c::BsonCollection<String>: Send + Sync + Unpin + Debug + Clone);
}

async fn bson_watch_next<T: DeserializeOwned>(this: &mut c::BsonWatch<T>) {
    let _: c::Result<c::BsonChange<T>> = c::BsonWatch::next(this).await;
}

fn bson_watch_position<T: DeserializeOwned>(this: &c::BsonWatch<T>) {
    let _: wire::Position = c::BsonWatch::position(this);
}

fn bson_watch_into_stream<T: DeserializeOwned + Send + 'static>(this: c::BsonWatch<T>) {
    let _: BoxStream<'static, c::Result<c::BsonChange<T>>> = c::BsonWatch::into_stream(this);
}

fn bson_change_type(value: c::BsonChange<String>) {
    implements!(c::BsonChange<String>: Send + Sync + Unpin + Debug + Clone);
    let _: wire::Position = value.position;
    let _: wire::ChangeOp = value.op;
    let _: Option<Bson> = value.id;
    let _: Option<String> = value.document;
    let _: Option<String> = value.before;
    let _: Option<wire::CollectionPath> = value.renamed_to;
}

fn bson_watch_type() {
    implements!(c::BsonWatch<String>: Send + Sync + Unpin + Debug);
}

fn bulk_operation_insert_one_bson<T: Serialize>(document: &T) {
    let _: c::BulkOperation<T> = c::BulkOperation::insert_one_bson(document);
}

fn bulk_operation_replace_one_bson<T: Serialize>(filter: bson::Document, replacement: &T) {
    let _: c::BulkOperation<T> = c::BulkOperation::replace_one_bson(filter, replacement);
}

fn collection_collation<T>(this: c::Collection<T>, collation: impl ToString) {
    let _: c::Collection<T> = c::Collection::collation(this, collation);
}

fn collection_with_client<T>(this: &c::Collection<T>, client: &JettraClient) {
    let _: c::Collection<T> = c::Collection::with_client(this, client);
}

async fn collection_index_details<T>(this: &c::Collection<T>) {
    let _: c::Result<Vec<wire::IndexDetails>> = c::Collection::index_details(this).await;
}

async fn jettra_client_create_collection_with(
    this: &JettraClient,
    database: &str,
    collection: &str,
    options: impl ToString,
) {
    let _: c::Result<()> = JettraClient::create_collection_with(this, database, collection, options).await;
}

async fn jettra_client_alter_collection(this: &JettraClient, database: &str, collection: &str, changes: impl ToString) {
    let _: c::Result<()> = JettraClient::alter_collection(this, database, collection, changes).await;
}

async fn jettra_client_list_collection_infos(this: &JettraClient, database: &str) {
    let _: c::Result<Vec<wire::CollectionInfo>> = send(JettraClient::list_collection_infos(this, database)).await;
}

async fn jettra_client_rename_collection_replacing(this: &JettraClient, database: &str, old: &str, new: &str) {
    let _: c::Result<()> = send(JettraClient::rename_collection_replacing(this, database, old, new)).await;
}

async fn jettra_client_tail<T: DeserializeOwned>(
    this: &JettraClient,
    database: &str,
    collection: &str,
    filter: Option<&str>,
    after: Option<&str>,
) {
    let _: c::Result<wire::TailBatch<T>> = JettraClient::tail(this, database, collection, filter, after).await;
}

fn command_output_parse_bson<T: DeserializeOwned>(this: &c::CommandOutput) {
    let _: c::Result<T> = c::CommandOutput::parse_bson(this);
}

async fn jettra_client_explain_query(this: &JettraClient, database: &str, collection: &str, options: &c::QueryOptions) {
    let _: c::Result<wire::PlanReport> = send(JettraClient::explain_query(this, database, collection, options)).await;
}

async fn jettra_client_explain_count(
    this: &JettraClient,
    database: &str,
    collection: &str,
    filter: Option<&str>,
    options: &c::ReadOptions,
) {
    let _: c::Result<wire::PlanReport> =
        send(JettraClient::explain_count(this, database, collection, filter, options)).await;
}

async fn jettra_client_explain_aggregate(
    this: &JettraClient,
    database: &str,
    collection: &str,
    pipeline: impl ToString,
    options: &c::ReadOptions,
) {
    let _: c::Result<wire::PlanReport> =
        JettraClient::explain_aggregate(this, database, collection, pipeline, options).await;
}

fn find_collation<T>(this: c::Find<T>, collation: impl ToString) {
    let _: c::Find<T> = c::Find::collation(this, collation);
}

async fn jettra_client_get_recovery_window(this: &JettraClient) {
    let _: c::Result<Option<wire::RecoveryWindow>> = send(JettraClient::get_recovery_window(this)).await;
}

async fn jettra_client_get_history_report(this: &JettraClient, database: Option<&str>) {
    let _: c::Result<wire::HistoryReport> = send(JettraClient::get_history_report(this, database)).await;
}

async fn jettra_client_set_retention(
    this: &JettraClient,
    database: &str,
    collection: &str,
    retention: wire::Retention,
) {
    let _: c::Result<wire::Retention> = send(JettraClient::set_retention(this, database, collection, retention)).await;
}

async fn jettra_client_purge_history(this: &JettraClient, database: &str, collection: Option<&str>) {
    let _: c::Result<wire::Purged> = send(JettraClient::purge_history(this, database, collection)).await;
}

async fn jettra_client_purge_all_history(this: &JettraClient) {
    let _: c::Result<wire::Purged> = send(JettraClient::purge_all_history(this)).await;
}

async fn jettra_client_get_index_details(this: &JettraClient, database: &str, collection: &str) {
    let _: c::Result<Vec<wire::IndexDetails>> = send(JettraClient::get_index_details(this, database, collection)).await;
}

async fn jettra_client_check_safe_to_stop(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::check_safe_to_stop(this, node)).await;
}

async fn jettra_client_parse_value(this: &JettraClient, database: &str, text: &str) {
    let _: c::Result<String> = send(JettraClient::parse_value(this, database, text)).await;
}

async fn jettra_client_parse_query(this: &JettraClient, database: &str, text: &str) {
    let _: c::Result<String> = send(JettraClient::parse_query(this, database, text)).await;
}

async fn jettra_client_get_node_config(this: &JettraClient) {
    let _: c::Result<Map<String, Value>> = send(JettraClient::get_node_config(this)).await;
}

async fn jettra_client_backup_status(this: &JettraClient) {
    let _: c::Result<wire::BackupStatus> = send(JettraClient::backup_status(this)).await;
}

async fn jettra_client_set_backup_policy(this: &JettraClient, policy: &wire::BackupPolicy) {
    let _: c::Result<wire::BackupStatus> = send(JettraClient::set_backup_policy(this, policy)).await;
}

async fn jettra_client_undo(this: &JettraClient, undo: &wire::Undo) {
    let _: c::Result<wire::Restored> = send(JettraClient::undo(this, undo)).await;
}

fn change_before(this: &c::Change) {
    let _: Option<&c::Document> = c::Change::before(this);
}

fn document_parse_bson<T: DeserializeOwned>(this: &c::Document) {
    let _: c::Result<T> = c::Document::parse_bson(this);
}

fn extended_json(value: impl Into<Bson>) {
    let _: Value = c::extended::json(value);
}

fn extended_id(value: impl Into<Bson>) {
    let _: String = c::extended::id(value);
}

fn extended_parse_id(text: &str) {
    let _: c::Result<Bson> = c::extended::parse_id(text);
}

fn nearest_edit_distance(from: &str, to: &str) {
    let _: usize = c::edit_distance(from, to);
}

fn csv_options_detect(this: c::CsvOptions, detect: bool) {
    let _: c::CsvOptions = c::CsvOptions::detect(this, detect);
}

fn index_spec_text(path: &str) {
    let _: c::IndexSpec = c::IndexSpec::text(path);
}

fn index_spec_then_text(this: c::IndexSpec, path: &str) {
    let _: c::IndexSpec = c::IndexSpec::then_text(this, path);
}

fn index_spec_sphere(path: &str) {
    let _: c::IndexSpec = c::IndexSpec::sphere(path);
}

fn index_spec_then_sphere(this: c::IndexSpec, path: &str) {
    let _: c::IndexSpec = c::IndexSpec::then_sphere(this, path);
}

fn index_spec_plane(path: &str) {
    let _: c::IndexSpec = c::IndexSpec::plane(path);
}

fn index_spec_hashed(path: &str) {
    let _: c::IndexSpec = c::IndexSpec::hashed(path);
}

fn index_spec_then_hashed(this: c::IndexSpec, path: &str) {
    let _: c::IndexSpec = c::IndexSpec::then_hashed(this, path);
}

fn index_spec_weight(this: c::IndexSpec, path: &str, weight: u32) {
    let _: c::IndexSpec = c::IndexSpec::weight(this, path, weight);
}

fn index_spec_language(this: c::IndexSpec, language: &str) {
    let _: c::IndexSpec = c::IndexSpec::language(this, language);
}

fn index_spec_hidden(this: c::IndexSpec) {
    let _: c::IndexSpec = c::IndexSpec::hidden(this);
}

fn index_spec_option(this: c::IndexSpec, name: &str, value: impl Into<Value>) {
    let _: c::IndexSpec = c::IndexSpec::option(this, name, value);
}

fn syntax_is_script(text: &str) {
    let _: bool = c::syntax::is_script(text);
}

fn query_options_collation(this: c::QueryOptions, collation: impl Into<String>) {
    let _: c::QueryOptions = c::QueryOptions::collation(this, collation);
}

fn watch_options_filter(this: c::WatchOptions, filter: impl Into<String>) {
    let _: c::WatchOptions = c::WatchOptions::filter(this, filter);
}
