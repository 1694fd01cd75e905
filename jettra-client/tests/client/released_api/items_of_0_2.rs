//! The items that 0.2.0 added.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use serde_json::value::RawValue;

use super::*;

fn functions_and_constants(text: &str, model: c::ValueModel) {
    let _: [Cow<'_, str>; 2] = [c::spreadsheet::escape(text), c::spreadsheet::escape(String::new())];
    let _: &str = c::spreadsheet::unescape(text);
    let _: u64 = wire::FEATURE_LEVEL;
    let _: wire::ValueModel = model;
    implements!(wire::Votes: Clone + Debug);
}

fn batch_operation_type() {
    implements!(c::BatchOperation: Send + Sync + Unpin + Debug + Clone);
}

fn batch_operation_save<T: Serialize>(collection: &c::Collection<T>, document: &T) {
    let _: c::BatchOperation = c::BatchOperation::save(collection, document);
}

fn batch_operation_replace<T: Serialize>(collection: &c::Collection<T>, id: &str, document: &T) {
    let _: c::BatchOperation = c::BatchOperation::replace(collection, id, document);
}

fn batch_operation_patch<T>(collection: &c::Collection<T>, id: &str, patch: impl ToString) {
    let _: c::BatchOperation = c::BatchOperation::patch(collection, id, patch);
}

fn batch_operation_delete<T>(collection: &c::Collection<T>, id: &str) {
    let _: c::BatchOperation = c::BatchOperation::delete(collection, id);
}

fn batch_operation_check_rev<T>(collection: &c::Collection<T>, id: &str, rev: u64) {
    let _: c::BatchOperation = c::BatchOperation::check_rev(collection, id, rev);
}

fn batch_operation_check_absent<T>(collection: &c::Collection<T>, id: &str) {
    let _: c::BatchOperation = c::BatchOperation::check_absent(collection, id);
}

fn batch_operation_if_rev(this: c::BatchOperation, rev: u64) {
    let _: c::BatchOperation = c::BatchOperation::if_rev(this, rev);
}

fn batch_operation_if_absent(this: c::BatchOperation) {
    let _: c::BatchOperation = c::BatchOperation::if_absent(this);
}

async fn jettra_client_write_batch(this: &JettraClient, operations: impl IntoIterator<Item = c::BatchOperation>) {
    let _: c::Result<wire::BatchWritten> = JettraClient::write_batch(this, operations).await;
}

fn bulk_operation_type() {
    implements!(c::BulkOperation<String>: Send + Sync + Unpin + Debug + Clone);
}

fn bulk_operation_insert_one<T: Serialize>(document: &T) {
    let _: c::BulkOperation<T> = c::BulkOperation::insert_one(document);
}

fn bulk_operation_replace_one<T: Serialize>(filter: impl ToString, replacement: &T) {
    let _: c::BulkOperation<T> = c::BulkOperation::replace_one(filter, replacement);
}

fn bulk_operation_update_one<T>(filter: impl ToString, update: impl ToString) {
    let _: c::BulkOperation<T> = c::BulkOperation::update_one(filter, update);
}

fn bulk_operation_update_many<T>(filter: impl ToString, update: impl ToString) {
    let _: c::BulkOperation<T> = c::BulkOperation::update_many(filter, update);
}

fn bulk_operation_delete_one<T>(filter: impl ToString) {
    let _: c::BulkOperation<T> = c::BulkOperation::delete_one(filter);
}

fn bulk_operation_delete_many<T>(filter: impl ToString) {
    let _: c::BulkOperation<T> = c::BulkOperation::delete_many(filter);
}

fn bulk_operation_upsert<T>(this: c::BulkOperation<T>) {
    let _: c::BulkOperation<T> = c::BulkOperation::upsert(this);
}

fn bulk_operation_array_filters<T>(this: c::BulkOperation<T>, filters: impl ToString) {
    let _: c::BulkOperation<T> = c::BulkOperation::array_filters(this, filters);
}

async fn collection_bulk_write<T>(this: &c::Collection<T>, operations: impl IntoIterator<Item = c::BulkOperation<T>>) {
    let _: c::Result<wire::BulkWriteResult> = c::Collection::bulk_write(this, operations).await;
}

async fn collection_bulk_write_unordered<T>(
    this: &c::Collection<T>,
    operations: impl IntoIterator<Item = c::BulkOperation<T>>,
) {
    let _: c::Result<wire::BulkWriteResult> = c::Collection::bulk_write_unordered(this, operations).await;
}

fn collection_name<T>(this: &c::Collection<T>) {
    let _: &str = c::Collection::name(this);
}

fn collection_database_name<T>(this: &c::Collection<T>) {
    let _: &str = c::Collection::database_name(this);
}

async fn collection_patch<T>(this: &c::Collection<T>, id: &str, patch: impl ToString) {
    let _: c::Result<u64> = c::Collection::patch(this, id, patch).await;
}

async fn collection_ensure_index<T>(this: &c::Collection<T>, index: &c::IndexSpec) {
    let _: c::Result<wire::IndexReport> = c::Collection::ensure_index(this, index).await;
}

async fn collection_drop<T>(this: &c::Collection<T>) {
    let _: c::Result<()> = c::Collection::drop(this).await;
}

async fn collection_watch<T>(this: &c::Collection<T>) {
    let _: c::Result<c::Watch> = c::Collection::watch(this).await;
}

async fn collection_watch_after<T>(this: &c::Collection<T>, position: wire::Position) {
    let _: c::Result<c::Watch> = c::Collection::watch_after(this, position).await;
}

async fn collection_import<T>(this: &c::Collection<T>, path: impl AsRef<Path>, options: &c::ImportOptions) {
    let _: c::Result<c::import::ImportReport> = c::Collection::import(this, path, options).await;
}

async fn collection_import_with_progress<T>(
    this: &c::Collection<T>,
    path: impl AsRef<Path>,
    options: &c::ImportOptions,
    progress: impl Fn(u64) + Clone + Send + Sync + 'static,
) {
    let _: c::Result<c::import::ImportReport> =
        c::Collection::import_with_progress(this, path, options, progress).await;
}

async fn collection_export<T>(this: &c::Collection<T>, options: &c::ExportOptions) {
    let _: c::Result<c::Download> = c::Collection::export(this, options).await;
}

async fn collection_get_with_rev<T: DeserializeOwned>(this: &c::Collection<T>, id: &str) {
    let _: c::Result<Option<(T, u64)>> = c::Collection::get_with_rev(this, id).await;
}

async fn collection_replace<T: Serialize>(this: &c::Collection<T>, id: &str, document: &T, options: &c::WriteOptions) {
    let _: c::Result<u64> = c::Collection::replace(this, id, document, options).await;
}

fn database_type() {
    implements!(c::Database: Send + Sync + Unpin + Debug + Clone);
}

fn jettra_client_database(this: &JettraClient, name: impl Into<String>) {
    let _: c::Database = JettraClient::database(this, name);
}

fn database_name(this: &c::Database) {
    let _: &str = c::Database::name(this);
}

fn database_reading(this: c::Database, options: c::ReadOptions) {
    let _: c::Database = c::Database::reading(this, options);
}

fn database_collection<T>(this: &c::Database, name: impl Into<String>) {
    let _: c::Collection<T> = c::Database::collection(this, name);
}

async fn database_collection_names(this: &c::Database) {
    let _: c::Result<Vec<String>> = send(c::Database::collection_names(this)).await;
}

async fn database_create(this: &c::Database) {
    let _: c::Result<()> = send(c::Database::create(this)).await;
}

async fn database_create_with_model(this: &c::Database, model: wire::ValueModel) {
    let _: c::Result<()> = send(c::Database::create_with_model(this, model)).await;
}

async fn database_model(this: &c::Database) {
    let _: c::Result<Option<wire::ValueModel>> = send(c::Database::model(this)).await;
}

async fn database_drop(this: &c::Database) {
    let _: c::Result<()> = send(c::Database::drop(this)).await;
}

async fn database_command(this: &c::Database, statement: &str, params: &[serde_json::Value]) {
    let _: c::Result<c::CommandOutput> = send(c::Database::command(this, statement, params)).await;
}

async fn database_watch(this: &c::Database) {
    let _: c::Result<c::Watch> = send(c::Database::watch(this)).await;
}

async fn jettra_client_list_database_details(this: &JettraClient) {
    let _: c::Result<Vec<wire::DatabaseDetails>> = send(JettraClient::list_database_details(this)).await;
}

fn find_and_modify_options_type() {
    implements!(c::FindAndModifyOptions: Send + Sync + Unpin + Debug + Clone + Default);
}

fn find_and_modify_options_new() {
    let _: c::FindAndModifyOptions = c::FindAndModifyOptions::new();
}

fn find_and_modify_options_sort(this: c::FindAndModifyOptions, order: impl ToString) {
    let _: c::FindAndModifyOptions = c::FindAndModifyOptions::sort(this, order);
}

fn find_and_modify_options_projection(this: c::FindAndModifyOptions, fields: impl ToString) {
    let _: c::FindAndModifyOptions = c::FindAndModifyOptions::projection(this, fields);
}

fn find_and_modify_options_array_filters(this: c::FindAndModifyOptions, filters: impl ToString) {
    let _: c::FindAndModifyOptions = c::FindAndModifyOptions::array_filters(this, filters);
}

fn find_and_modify_options_upsert(this: c::FindAndModifyOptions) {
    let _: c::FindAndModifyOptions = c::FindAndModifyOptions::upsert(this);
}

fn find_and_modify_options_return_new(this: c::FindAndModifyOptions) {
    let _: c::FindAndModifyOptions = c::FindAndModifyOptions::return_new(this);
}

async fn collection_find_one_and_update<T: DeserializeOwned>(
    this: &c::Collection<T>,
    filter: impl ToString,
    update: impl ToString,
    options: &c::FindAndModifyOptions,
) {
    let _: c::Result<Option<T>> = c::Collection::find_one_and_update(this, filter, update, options).await;
}

async fn collection_find_one_and_replace<T: DeserializeOwned + Serialize>(
    this: &c::Collection<T>,
    filter: impl ToString,
    replacement: &T,
    options: &c::FindAndModifyOptions,
) {
    let _: c::Result<Option<T>> = c::Collection::find_one_and_replace(this, filter, replacement, options).await;
}

async fn collection_find_one_and_delete<T: DeserializeOwned>(
    this: &c::Collection<T>,
    filter: impl ToString,
    options: &c::FindAndModifyOptions,
) {
    let _: c::Result<Option<T>> = c::Collection::find_one_and_delete(this, filter, options).await;
}

async fn jettra_client_create_index_with_report(
    this: &JettraClient,
    database: &str,
    collection: &str,
    paths: &str,
    options: &c::IndexOptions,
) {
    let _: c::Result<wire::IndexReport> =
        send(JettraClient::create_index_with_report(this, database, collection, paths, options)).await;
}

async fn jettra_client_preview_index(
    this: &JettraClient,
    database: &str,
    collection: &str,
    paths: &str,
    options: &c::IndexOptions,
) {
    let _: c::Result<wire::IndexReport> =
        send(JettraClient::preview_index(this, database, collection, paths, options)).await;
}

fn find_into_stream<T: DeserializeOwned + Send + 'static>(this: c::Find<T>) {
    let _: BoxStream<'static, c::Result<T>> = c::Find::into_stream(this);
}

fn found_into_stream<T: DeserializeOwned + Send + 'static>(this: c::Found<T>) {
    let _: BoxStream<'static, c::Result<T>> = c::Found::into_stream(this);
}

fn watch_into_stream(this: c::Watch) {
    let _: BoxStream<'static, c::Result<c::Change>> = c::Watch::into_stream(this);
}

fn download_into_stream(this: c::Download) {
    let _: BoxStream<'static, c::Result<Bytes>> = c::Download::into_stream(this);
}

fn download_warning(this: &c::Download) {
    let _: Option<&str> = c::Download::warning(this);
}

async fn jettra_client_import_file_with_report(
    this: &JettraClient,
    database: &str,
    collection: &str,
    path: impl AsRef<Path>,
    parameters: &[(&str, &str)],
    progress: impl Fn(u64) + Clone + Send + Sync + 'static,
) {
    let _: c::Result<c::import::ImportReport> =
        JettraClient::import_file_with_report(this, database, collection, path, parameters, progress).await;
}

async fn jettra_client_add_user(this: &JettraClient, user: &c::NewUser) {
    let _: c::Result<()> = send(JettraClient::add_user(this, user)).await;
}

async fn jettra_client_update_user(this: &JettraClient, name: &str, update: &c::UserUpdate) {
    let _: c::Result<()> = send(JettraClient::update_user(this, name, update)).await;
}

fn document_bson_id(this: &c::Document) {
    let _: Option<&str> = c::Document::bson_id(this);
}

fn error_partial_result(this: &c::Error) {
    let _: Option<wire::BulkWriteResult> = c::Error::partial_result(this);
}

fn import_report_type(value: c::import::ImportReport) {
    implements!(c::import::ImportReport: Send + Sync + Unpin + Debug + Clone + Default + Serialize + DeserializeOwned);
    let _: String = value.status;
    let _: u64 = value.count;
    let _: u64 = value.inserted;
    let _: u64 = value.replaced;
    let _: u64 = value.skipped;
    let _: u64 = value.failed;
    let _: Vec<wire::ImportError> = value.errors;
    let _: u64 = value.existing;
    let _: Option<c::import::Detected> = value.detected;
    let _: Vec<String> = value.warnings;
    let _: Vec<Box<RawValue>> = value.sample;
}

fn detected_type(value: c::import::Detected) {
    implements!(c::import::Detected: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.format;
    let _: String = value.encoding;
    let _: Option<char> = value.delimiter;
    let _: Option<String> = value.decimal;
    let _: Option<u64> = value.header;
    let _: bool = value.typed;
    let _: Option<String> = value.key;
    let _: Vec<c::import::Column> = value.columns;
    let _: u64 = value.empty_rows;
}

fn column_type(value: c::import::Column) {
    implements!(c::import::Column: Send + Sync + Unpin + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.name;
    let _: String = value.kind;
}

fn import_mode_type() {
    implements!(c::ImportMode: Send + Sync + Unpin + Debug + Clone + Copy + Default + PartialEq + Eq);
    let _ = [c::ImportMode::Upsert, c::ImportMode::Insert, c::ImportMode::Merge];
}

fn column_type_type() {
    implements!(c::ColumnType: Send + Sync + Unpin + Debug + Clone + Copy + PartialEq + Eq);
    let _ = [
        c::ColumnType::String,
        c::ColumnType::Number,
        c::ColumnType::Boolean,
        c::ColumnType::Json,
        c::ColumnType::DayFirstDate,
        c::ColumnType::MonthFirstDate,
        c::ColumnType::Any,
    ];
}

fn compression_type() {
    implements!(c::Compression: Send + Sync + Unpin + Debug + Clone + Copy + PartialEq + Eq);
    let _ = [c::Compression::Gzip, c::Compression::Zstd];
}

fn csv_options_type() {
    implements!(c::CsvOptions: Send + Sync + Unpin + Debug + Clone + Default);
}

fn csv_options_new() {
    let _: c::CsvOptions = c::CsvOptions::new();
}

fn csv_options_delimiter(this: c::CsvOptions, delimiter: char) {
    let _: c::CsvOptions = c::CsvOptions::delimiter(this, delimiter);
}

fn csv_options_decimal_comma(this: c::CsvOptions, is_comma: bool) {
    let _: c::CsvOptions = c::CsvOptions::decimal_comma(this, is_comma);
}

fn csv_options_header_line(this: c::CsvOptions, line: u64) {
    let _: c::CsvOptions = c::CsvOptions::header_line(this, line);
}

fn csv_options_without_header(this: c::CsvOptions) {
    let _: c::CsvOptions = c::CsvOptions::without_header(this);
}

fn csv_options_key_column(this: c::CsvOptions, name: &str) {
    let _: c::CsvOptions = c::CsvOptions::key_column(this, name);
}

fn csv_options_generate_ids(this: c::CsvOptions) {
    let _: c::CsvOptions = c::CsvOptions::generate_ids(this);
}

fn csv_options_column(this: c::CsvOptions, name: &str, column_type: c::ColumnType) {
    let _: c::CsvOptions = c::CsvOptions::column(this, name, column_type);
}

fn csv_options_nest(this: c::CsvOptions, nest: bool) {
    let _: c::CsvOptions = c::CsvOptions::nest(this, nest);
}

fn csv_options_trim(this: c::CsvOptions, trim: bool) {
    let _: c::CsvOptions = c::CsvOptions::trim(this, trim);
}

fn csv_options_typed_header(this: c::CsvOptions, is_typed: bool) {
    let _: c::CsvOptions = c::CsvOptions::typed_header(this, is_typed);
}

fn csv_options_raw(this: c::CsvOptions) {
    let _: c::CsvOptions = c::CsvOptions::raw(this);
}

fn import_options_type() {
    implements!(c::ImportOptions: Send + Sync + Unpin + Debug + Clone);
}

fn import_options_json() {
    let _: c::ImportOptions = c::ImportOptions::json();
}

fn import_options_ndjson() {
    let _: c::ImportOptions = c::ImportOptions::ndjson();
}

fn import_options_csv(layout: c::CsvOptions) {
    let _: c::ImportOptions = c::ImportOptions::csv(layout);
}

fn import_options_mode(this: c::ImportOptions, mode: c::ImportMode) {
    let _: c::ImportOptions = c::ImportOptions::mode(this, mode);
}

fn import_options_skip_errors(this: c::ImportOptions) {
    let _: c::ImportOptions = c::ImportOptions::skip_errors(this);
}

fn import_options_dry_run(this: c::ImportOptions) {
    let _: c::ImportOptions = c::ImportOptions::dry_run(this);
}

fn import_options_encoding(this: c::ImportOptions, label: &str) {
    let _: c::ImportOptions = c::ImportOptions::encoding(this, label);
}

fn export_options_type() {
    implements!(c::ExportOptions: Send + Sync + Unpin + Debug + Clone);
}

fn export_options_json() {
    let _: c::ExportOptions = c::ExportOptions::json();
}

fn export_options_ndjson() {
    let _: c::ExportOptions = c::ExportOptions::ndjson();
}

fn export_options_csv() {
    let _: c::ExportOptions = c::ExportOptions::csv();
}

fn export_options_typed_csv() {
    let _: c::ExportOptions = c::ExportOptions::typed_csv();
}

fn export_options_filter(this: c::ExportOptions, filter: impl ToString) {
    let _: c::ExportOptions = c::ExportOptions::filter(this, filter);
}

fn export_options_sort(this: c::ExportOptions, order: impl ToString) {
    let _: c::ExportOptions = c::ExportOptions::sort(this, order);
}

fn export_options_fields(this: c::ExportOptions, fields: impl ToString) {
    let _: c::ExportOptions = c::ExportOptions::fields(this, fields);
}

fn export_options_raw(this: c::ExportOptions) {
    let _: c::ExportOptions = c::ExportOptions::raw(this);
}

fn export_options_compression(this: c::ExportOptions, compression: c::Compression) {
    let _: c::ExportOptions = c::ExportOptions::compression(this, compression);
}

fn index_spec_type() {
    implements!(c::IndexSpec: Send + Sync + Unpin + Debug + Clone);
}

fn index_spec_ascending(path: &str) {
    let _: c::IndexSpec = c::IndexSpec::ascending(path);
}

fn index_spec_descending(path: &str) {
    let _: c::IndexSpec = c::IndexSpec::descending(path);
}

fn index_spec_then_ascending(this: c::IndexSpec, path: &str) {
    let _: c::IndexSpec = c::IndexSpec::then_ascending(this, path);
}

fn index_spec_then_descending(this: c::IndexSpec, path: &str) {
    let _: c::IndexSpec = c::IndexSpec::then_descending(this, path);
}

fn index_spec_unique(this: c::IndexSpec) {
    let _: c::IndexSpec = c::IndexSpec::unique(this);
}

fn index_spec_sparse(this: c::IndexSpec) {
    let _: c::IndexSpec = c::IndexSpec::sparse(this);
}

fn index_spec_name(this: c::IndexSpec, name: impl Into<String>) {
    let _: c::IndexSpec = c::IndexSpec::name(this, name);
}

fn index_spec_filter(this: c::IndexSpec, filter: impl ToString) {
    let _: c::IndexSpec = c::IndexSpec::filter(this, filter);
}

fn index_spec_expire_after(this: c::IndexSpec, lifetime: Duration) {
    let _: c::IndexSpec = c::IndexSpec::expire_after(this, lifetime);
}

fn user_role_type() {
    implements!(c::UserRole: Send + Sync + Unpin + Debug + Clone + Copy + PartialEq + Eq + Hash + Serialize);
    let _ = [c::UserRole::Reader, c::UserRole::WriteReader, c::UserRole::Owner, c::UserRole::Admin];
}

fn new_user_type() {
    implements!(c::NewUser: Send + Sync + Unpin + Debug + Clone + Serialize);
}

fn new_user_new(name: impl Into<String>, password: impl Into<String>) {
    let _: c::NewUser = c::NewUser::new(name, password);
}

fn new_user_role(this: c::NewUser, role: c::UserRole) {
    let _: c::NewUser = c::NewUser::role(this, role);
}

fn new_user_databases(this: c::NewUser, names: impl IntoIterator<Item = impl Into<String>>) {
    let _: c::NewUser = c::NewUser::databases(this, names);
}

fn new_user_all_databases(this: c::NewUser) {
    let _: c::NewUser = c::NewUser::all_databases(this);
}

fn user_update_type() {
    implements!(c::UserUpdate: Send + Sync + Unpin + Debug + Clone + Default + Serialize);
}

fn user_update_new() {
    let _: c::UserUpdate = c::UserUpdate::new();
}

fn user_update_password(this: c::UserUpdate, password: impl Into<String>) {
    let _: c::UserUpdate = c::UserUpdate::password(this, password);
}

fn user_update_role(this: c::UserUpdate, role: c::UserRole) {
    let _: c::UserUpdate = c::UserUpdate::role(this, role);
}

fn user_update_databases(this: c::UserUpdate, names: impl IntoIterator<Item = impl Into<String>>) {
    let _: c::UserUpdate = c::UserUpdate::databases(this, names);
}

fn user_update_all_databases(this: c::UserUpdate) {
    let _: c::UserUpdate = c::UserUpdate::all_databases(this);
}

fn value_model_type() {
    implements!(wire::ValueModel: Send + Sync + Unpin + Debug + Clone + Copy + Default + PartialEq + Eq + Hash + Serialize + DeserializeOwned);
    let _ = [wire::ValueModel::Json, wire::ValueModel::Bson, wire::ValueModel::Unknown];
}

fn value_model_as_str(this: wire::ValueModel) {
    let _: &'static str = wire::ValueModel::as_str(this);
}

fn database_details_type(value: wire::DatabaseDetails) {
    implements!(wire::DatabaseDetails: Send + Sync + Unpin + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.name;
    let _: String = value.engine;
    let _: wire::ValueModel = value.model;
}

fn index_report_type(value: wire::IndexReport) {
    implements!(wire::IndexReport: Send + Sync + Unpin + Debug + Clone + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: String = value.status;
    let _: Option<String> = value.message;
    let _: Option<wire::TtlReport> = value.ttl;
}

fn ttl_report_type(value: wire::TtlReport) {
    implements!(wire::TtlReport: Send + Sync + Unpin + Debug + Clone + Default + PartialEq + Eq + Serialize + DeserializeOwned);
    let _: u64 = value.examined;
    let _: u64 = value.expire_now;
    let _: u64 = value.without_date;
    let _: bool = value.complete;
}

fn bulk_write_result_type(value: wire::BulkWriteResult) {
    implements!(wire::BulkWriteResult: Send + Sync + Unpin + Debug + Clone + PartialEq + Eq + Default + Serialize + DeserializeOwned);
    let _: u64 = value.inserted_count;
    let _: u64 = value.matched_count;
    let _: u64 = value.modified_count;
    let _: u64 = value.deleted_count;
    let _: u64 = value.upserted_count;
    let _: BTreeMap<usize, String> = value.inserted_ids;
    let _: BTreeMap<usize, String> = value.upserted_ids;
}
