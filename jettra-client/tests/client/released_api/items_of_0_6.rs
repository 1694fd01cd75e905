//! The items that 0.6.0 added.

use std::fmt::Display;
use std::hash::Hash;
use std::io::Read;
use std::ops::Deref;
use std::path::Path;
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use c::{bson, values};
use futures_util::stream::BoxStream;
use serde::{Deserializer, Serializer};

use super::*;

async fn jettra_client_result_columns<P: Serialize + Sync>(
    this: &JettraClient,
    database: &str,
    command: &str,
    params: &[P],
) {
    let _: c::Result<Option<Vec<c::ResultColumn>>> =
        send(JettraClient::result_columns(this, database, command, params)).await;
}

async fn jettra_client_stream_command_with<P: Serialize + Sync>(
    this: &JettraClient,
    database: &str,
    command: &str,
    params: &[P],
    options: &c::ReadOptions,
) {
    let _: c::Result<c::StatementOutput> =
        send(JettraClient::stream_command_with(this, database, command, params, options)).await;
}

async fn jettra_client_import_reader(
    this: &JettraClient,
    database: &str,
    collection: &str,
    reader: impl Read + Send + 'static,
    parameters: &[(&str, &str)],
    progress: impl Fn(u64) + Clone + Send + Sync + 'static,
) {
    let _: c::Result<c::import::ImportReport> =
        send(JettraClient::import_reader(this, database, collection, reader, parameters, progress)).await;
}

async fn jettra_client_run_transaction<T, E: From<c::Error>, F: Future<Output = Result<T, E>>>(
    this: &JettraClient,
    work: impl FnMut(JettraClient) -> F,
) {
    let _: Result<T, E> = JettraClient::run_transaction(this, work).await;
}

fn jettra_client_builder_max_concurrent_requests(this: c::JettraClientBuilder, limit: usize) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::max_concurrent_requests(this, limit);
}

fn jettra_client_builder_reject_lossy_values(this: c::JettraClientBuilder, rejects: bool) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::reject_lossy_values(this, rejects);
}

fn read_options_strict(this: c::ReadOptions) {
    let _: c::ReadOptions = c::ReadOptions::strict(this);
}

fn watch_options_undecided(this: c::WatchOptions) {
    let _: c::WatchOptions = c::WatchOptions::undecided(this);
}

fn csv_options_null(this: c::CsvOptions, cells: &str) {
    let _: c::CsvOptions = c::CsvOptions::null(this, cells);
}

fn error_is_duplicate_key(this: &c::Error) {
    let _: bool = c::Error::is_duplicate_key(this);
}

fn error_is_lock_lost(this: &c::Error) {
    let _: bool = c::Error::is_lock_lost(this);
}

fn error_warnings(this: &c::Error) {
    let _: Vec<&str> = c::Error::warnings(this);
}

fn database_client(this: &c::Database) {
    let _: &JettraClient = c::Database::client(this);
}

fn database_lock(this: &c::Database, name: impl Into<String>) {
    let _: c::Lock = c::Database::lock(this, name);
}

async fn database_locks(this: &c::Database) {
    let _: c::Result<Vec<c::LockStatus>> = send(c::Database::locks(this)).await;
}

async fn collection_insert_one<T: Serialize>(this: &c::Collection<T>, document: &T) {
    let _: c::Result<wire::Saved> = c::Collection::insert_one(this, document).await;
}

async fn collection_upsert_one<T>(this: &c::Collection<T>, filter: impl ToString, update: impl ToString) {
    let _: c::Result<c::Upserted> = c::Collection::upsert_one(this, filter, update).await;
}

async fn collection_changes<T>(this: &c::Collection<T>, options: &c::WatchOptions) {
    let _: c::Result<c::Changes<T>> = send(c::Collection::changes(this, options)).await;
}

async fn bson_collection_upsert_one<T>(
    this: &c::BsonCollection<T>,
    filter: bson::Document,
    update: impl Into<bson::Bson>,
) {
    let _: c::Result<c::Upserted> = c::BsonCollection::upsert_one(this, filter, update).await;
}

fn change_undecided(this: &c::Change) {
    let _: Option<&str> = c::Change::undecided(this);
}

fn changes_position<T>(this: &c::Changes<T>) {
    let _: wire::Position = c::Changes::position(this);
}

async fn changes_next<T: DeserializeOwned>(this: &mut c::Changes<T>) {
    let _: c::Result<c::TypedChange<T>> = c::Changes::next(this).await;
}

fn changes_into_stream<T: DeserializeOwned + Send + 'static>(this: c::Changes<T>) {
    let _: BoxStream<'static, c::Result<c::TypedChange<T>>> = c::Changes::into_stream(this);
}

fn lock_period(this: c::Lock, period: Duration) {
    let _: c::Lock = c::Lock::period(this, period);
}

fn lock_holder_name(this: c::Lock, name: impl Into<String>) {
    let _: c::Lock = c::Lock::holder_name(this, name);
}

async fn lock_acquire(this: &c::Lock) {
    let _: c::Result<c::LockGuard> = send(c::Lock::acquire(this)).await;
}

async fn lock_try_acquire(this: &c::Lock) {
    let _: c::Result<Option<c::LockGuard>> = send(c::Lock::try_acquire(this)).await;
}

async fn lock_holder(this: &c::Lock) {
    let _: c::Result<Option<c::LockHolder>> = send(c::Lock::holder(this)).await;
}

fn lock_check(this: &c::Lock, token: u64) {
    let _: c::BatchOperation = c::Lock::check(this, token);
}

fn lock_guard_token(this: &c::LockGuard) {
    let _: u64 = c::LockGuard::token(this);
}

fn lock_guard_is_lost(this: &c::LockGuard) {
    let _: bool = c::LockGuard::is_lost(this);
}

fn lock_guard_check(this: &c::LockGuard) {
    let _: c::BatchOperation = c::LockGuard::check(this);
}

async fn lock_guard_lost(this: &c::LockGuard) {
    let _: () = send(c::LockGuard::lost(this)).await;
}

async fn lock_guard_run_transaction<T, E: From<c::Error>, F: Future<Output = Result<T, E>>>(
    this: &c::LockGuard,
    work: impl FnMut(JettraClient) -> F,
) {
    let _: Result<T, E> = c::LockGuard::run_transaction(this, work).await;
}

async fn lock_guard_release(this: c::LockGuard) {
    let _: c::Result<()> = send(c::LockGuard::release(this)).await;
}

async fn test_database_start() {
    let _: c::Result<c::TestDatabase> = send(c::TestDatabase::start()).await;
}

async fn test_database_with_cluster(builder: c::JettraClientBuilder) {
    let _: c::Result<c::TestDatabase> = send(c::TestDatabase::with_cluster(builder)).await;
}

async fn test_database_with_binary(program: impl AsRef<Path>) {
    let _: c::Result<c::TestDatabase> = c::TestDatabase::with_binary(program).await;
}

fn new_id() {
    let _: String = values::new_id();
}

fn date_now() {
    let _: values::Date = values::Date::now();
}

fn date_serialize<T: Clone + Into<SystemTime>, S: Serializer>(time: &T, serializer: S) {
    let _: Result<S::Ok, S::Error> = values::date::serialize(time, serializer);
}

fn date_deserialize<'de, T: From<SystemTime>, D: Deserializer<'de>>(deserializer: D) {
    let _: Result<T, D::Error> = values::date::deserialize(deserializer);
}

fn string_id_serialize<T: Display, S: Serializer>(id: &T, serializer: S) {
    let _: Result<S::Ok, S::Error> = values::string_id::serialize(id, serializer);
}

fn string_id_deserialize<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(deserializer: D) {
    let _: Result<T, D::Error> = values::string_id::deserialize(deserializer);
}

/// These futures can be spawned even if the iterator is not `Send`.
async fn batches_of_any_iterator<T>(
    client: &JettraClient,
    collection: &c::Collection<T>,
    batch: impl IntoIterator<Item = c::BatchOperation>,
    bulk: impl IntoIterator<Item = c::BulkOperation<T>> + Clone,
) where
    T: Serialize,
{
    let _: c::Result<wire::BatchWritten> = send(client.write_batch(batch)).await;
    let _: c::Result<wire::BulkWriteResult> = send(collection.bulk_write(bulk.clone())).await;
    let _: c::Result<wire::BulkWriteResult> = send(collection.bulk_write_unordered(bulk)).await;
}

async fn pipeline_of_any_iterator<T, R: DeserializeOwned>(
    this: &c::BsonCollection<T>,
    pipeline: impl IntoIterator<Item = bson::Document>,
) {
    let _: c::Result<Vec<R>> = send(this.aggregate(pipeline)).await;
}

/// The generic functions can be spawned if their arguments are `Send`.
async fn generic_futures_are_send(
    client: &JettraClient,
    guard: &c::LockGuard,
    collection: &c::Collection<String>,
    bson_collection: &c::BsonCollection<String>,
    changes: &mut c::Changes<String>,
) {
    let work = |client: JettraClient| async move { client.begin().await };
    let _ = send(client.run_transaction(work)).await;
    let _ = send(guard.run_transaction(work)).await;

    let _ = send(collection.insert_one(&String::new())).await;
    let _ = send(collection.upsert_one("{}", "{}")).await;
    let _ = send(bson_collection.upsert_one(bson::Document::new(), bson::Document::new())).await;
    let _ = send(changes.next()).await;
    let _ = send(c::TestDatabase::with_binary("jettra-server")).await;
}

fn bson_change_undecided<T>(value: c::BsonChange<T>) {
    let _: Option<String> = value.undecided;
}

fn result_column_type(value: c::ResultColumn) {
    implements!(c::ResultColumn: Send + Sync + Debug + Clone + PartialEq + Eq + DeserializeOwned);
    let _: String = value.name;
    let _: Option<String> = value.type_name;
}

fn upserted_type(value: c::Upserted) {
    implements!(c::Upserted: Send + Sync + Debug + Clone + PartialEq + Eq + DeserializeOwned);
    let _: Option<String> = value.inserted_id;
    let _: u64 = value.modified;
}

fn typed_change_type<T>(value: c::TypedChange<T>) {
    implements!(c::TypedChange<String>: Send + Sync + Debug + Clone);
    let _: wire::Position = value.position;
    let _: wire::ChangeOp = value.op;
    let _: Option<String> = value.id;
    let _: Option<T> = value.document;
    let _: Option<T> = value.before;
    let _: Option<wire::CollectionPath> = value.renamed_to;
    let _: Option<String> = value.undecided;
}

fn lock_holder_type(value: c::LockHolder) {
    implements!(c::LockHolder: Send + Sync + Debug + Clone + PartialEq + Eq);
    let _: String = value.name;
    let _: u64 = value.token;
    let _: SystemTime = value.since;
}

fn lock_status_type(value: c::LockStatus) {
    implements!(c::LockStatus: Send + Sync + Debug + Clone + PartialEq + Eq);
    let _: String = value.name;
    let _: c::LockHolder = value.holder;
    let _: Duration = value.period;
    let _: Option<SystemTime> = value.renewed;
}

fn date_type(time: SystemTime) {
    implements!(values::Date: Send + Sync + Debug + Copy + Ord + Hash + Serialize + DeserializeOwned);
    let _: SystemTime = values::Date(time).0;
}

fn handle_types() {
    implements!(c::Changes<String>: Send + Debug);
    implements!(c::Lock: Send + Sync + Debug + Clone);
    implements!(c::LockGuard: Send + Sync + Debug);
    implements!(c::TestDatabase: Send + Sync + Debug + Deref<Target = c::Database>);
}
