//! The other items of the crate root, and the modules `tls` and `testing`.

use super::*;

fn testing_mishap_variants(value: testing::Mishap) {
    match value {
        testing::Mishap::Refuse(field0) => {
            let _: wire::ErrorCode = field0;
        }
        testing::Mishap::RefuseFor(field0, field1) => {
            let _: wire::ErrorCode = field0;
            let _: u64 = field1;
        }
        testing::Mishap::LeaderIsAt(field0) => {
            let _: String = field0;
        }
        testing::Mishap::LoseRequest | testing::Mishap::LoseAnswer | testing::Mishap::Silence => {}
    }
}

fn testing_mishap_traits() {
    implements!(testing::Mishap: Clone + Send + Sync + Unpin + Debug);
}

fn testing_received_fields(value: testing::Received) {
    let testing::Received { method, path, query, session, authorization, body } = value;
    let _: String = method;
    let _: String = path;
    let _: String = query;
    let _: Option<String> = session;
    let _: Option<String> = authorization;
    let _: String = body;
}

fn testing_received_traits() {
    implements!(testing::Received: Clone + Send + Sync + Unpin + Debug);
}

fn testing_fake_node_traits() {
    implements!(testing::FakeNode: Send + Sync + Unpin + Debug);
}

fn testing_fake_node_start() {
    let _: std::io::Result<testing::FakeNode> = testing::FakeNode::start();
}

fn testing_fake_node_port(this: &testing::FakeNode) {
    let _: u16 = testing::FakeNode::port(this);
}

fn testing_fake_node_url(this: &testing::FakeNode) {
    let _: String = testing::FakeNode::url(this);
}

fn testing_fake_node_client(this: &testing::FakeNode) {
    let _: JettraClient = testing::FakeNode::client(this);
}

fn testing_fake_node_next(this: &testing::FakeNode, mishap: testing::Mishap) {
    testing::FakeNode::next(this, mishap);
}

fn testing_fake_node_received(this: &testing::FakeNode) {
    let _: Vec<testing::Received> = testing::FakeNode::received(this);
}

fn testing_fake_node_require_login(this: &testing::FakeNode) {
    testing::FakeNode::require_login(this);
}

fn testing_fake_node_expire_tokens(this: &testing::FakeNode) {
    testing::FakeNode::expire_tokens(this);
}

fn testing_fake_node_stop(this: &testing::FakeNode) {
    testing::FakeNode::stop(this);
}

fn testing_fake_cluster_traits() {
    implements!(testing::FakeCluster: Send + Sync + Unpin + Debug);
}

fn testing_fake_cluster_start(size: usize) {
    let _: std::io::Result<testing::FakeCluster> = testing::FakeCluster::start(size);
}

fn testing_fake_cluster_node(this: &testing::FakeCluster, place: usize) {
    let _: &testing::FakeNode = testing::FakeCluster::node(this, place);
}

fn testing_fake_cluster_urls(this: &testing::FakeCluster) {
    let _: Vec<String> = testing::FakeCluster::urls(this);
}

fn testing_fake_cluster_client(this: &testing::FakeCluster) {
    let _: JettraClient = testing::FakeCluster::client(this);
}

fn tls_tls_traits() {
    implements!(tls::Tls: Clone + Default + Send + Sync + Unpin + Debug);
}

fn tls_tls_authority(this: tls::Tls, pem: &[u8]) {
    let _: std::result::Result<tls::Tls, tls::TlsError> = tls::Tls::authority(this, pem);
}

fn tls_tls_identity(this: tls::Tls, certificate: &[u8], key: &[u8]) {
    let _: std::result::Result<tls::Tls, tls::TlsError> = tls::Tls::identity(this, certificate, key);
}

fn tls_tls_client_config(this: &tls::Tls) {
    let _: std::result::Result<rustls::ClientConfig, tls::TlsError> = tls::Tls::client_config(this);
}

fn tls_tls_error_traits() {
    implements!(tls::TlsError: Send + Sync + Unpin + std::error::Error + Debug + std::fmt::Display);
}

fn tls_certificates(pem: &[u8]) {
    let _: std::result::Result<Vec<rustls::pki_types::CertificateDer<'static>>, tls::TlsError> = tls::certificates(pem);
}

fn tls_private_key(pem: &[u8]) {
    let _: std::result::Result<rustls::pki_types::PrivateKeyDer<'static>, tls::TlsError> = tls::private_key(pem);
}

fn nearest<'a>(word: &str, known: impl Iterator<Item = &'a str>) {
    let _: Option<&'a str> = c::nearest(word, known);
}

fn change_fields(value: c::Change) {
    let c::Change { position, op, database, collection, id, document, renamed_to, .. } = value;
    let _: wire::Position = position;
    let _: wire::ChangeOp = op;
    let _: String = database;
    let _: String = collection;
    let _: Option<String> = id;
    let _: Option<c::Document> = document;
    let _: Option<wire::CollectionPath> = renamed_to;
}

fn change_traits() {
    implements!(c::Change: Clone + Send + Sync + Unpin + Debug);
}

fn change_rev(this: &c::Change) {
    let _: u64 = c::Change::rev(this);
}

fn collection_traits_auto() {
    implements!(c::Collection<serde_json::Value>: Send + Sync + Unpin);
}

fn collection_traits<T>(value: c::Collection<T>) -> impl Clone + Debug {
    value
}

fn collection_reading<T>(this: c::Collection<T>, options: c::ReadOptions) {
    let _: c::Collection<T> = c::Collection::<T>::reading(this, options);
}

fn collection_find<T>(this: &c::Collection<T>, filter: impl ToString) {
    let _: c::Find<T> = c::Collection::<T>::find(this, filter);
}

async fn collection_count<T>(this: &c::Collection<T>, filter: impl ToString) {
    let _: c::Result<u64> = c::Collection::<T>::count(this, filter).await;
}

async fn collection_distinct<T, V>(this: &c::Collection<T>, path: &str, filter: impl ToString)
where
    V: DeserializeOwned,
{
    let _: c::Result<Vec<V>> = c::Collection::<T>::distinct::<V>(this, path, filter).await;
}

async fn collection_aggregate<T, R>(this: &c::Collection<T>, pipeline: impl ToString)
where
    R: DeserializeOwned,
{
    let _: c::Result<Vec<R>> = c::Collection::<T>::aggregate::<R>(this, pipeline).await;
}

async fn collection_update_many<T>(this: &c::Collection<T>, filter: impl ToString, update: impl ToString) {
    let _: c::Result<wire::CommandAnswer> = c::Collection::<T>::update_many(this, filter, update).await;
}

async fn collection_update_one<T>(this: &c::Collection<T>, filter: impl ToString, update: impl ToString) {
    let _: c::Result<wire::CommandAnswer> = c::Collection::<T>::update_one(this, filter, update).await;
}

async fn collection_delete_many<T>(this: &c::Collection<T>, filter: impl ToString) {
    let _: c::Result<wire::CommandAnswer> = c::Collection::<T>::delete_many(this, filter).await;
}

async fn collection_delete<T>(this: &c::Collection<T>, id: &str) {
    let _: c::Result<()> = c::Collection::<T>::delete(this, id).await;
}

async fn collection_create_index<T>(this: &c::Collection<T>, paths: &str, options: &c::IndexOptions) {
    let _: c::Result<wire::StatusAnswer> = c::Collection::<T>::create_index(this, paths, options).await;
}

async fn collection_indexes<T>(this: &c::Collection<T>) {
    let _: c::Result<Vec<wire::IndexView>> = c::Collection::<T>::indexes(this).await;
}

async fn collection_drop_index<T>(this: &c::Collection<T>, name: &str) {
    let _: c::Result<()> = c::Collection::<T>::drop_index(this, name).await;
}

async fn collection_get<T>(this: &c::Collection<T>, id: &str)
where
    T: DeserializeOwned,
{
    let _: c::Result<Option<T>> = c::Collection::<T>::get(this, id).await;
}

async fn collection_find_one<T>(this: &c::Collection<T>, filter: impl ToString)
where
    T: DeserializeOwned,
{
    let _: c::Result<Option<T>> = c::Collection::<T>::find_one(this, filter).await;
}

async fn collection_save<T>(this: &c::Collection<T>, document: &T)
where
    T: Serialize,
{
    let _: c::Result<wire::Saved> = c::Collection::<T>::save(this, document).await;
}

async fn collection_save_many<T>(this: &c::Collection<T>, documents: &[T])
where
    T: Serialize,
{
    let _: c::Result<wire::BulkSaved> = c::Collection::<T>::save_many(this, documents).await;
}

async fn collection_insert_many<T>(this: &c::Collection<T>, documents: &[T])
where
    T: Serialize,
{
    let _: c::Result<wire::CommandAnswer> = c::Collection::<T>::insert_many(this, documents).await;
}

fn command_output_traits() {
    implements!(c::CommandOutput: Clone + Send + Sync + Unpin + Debug);
}

fn command_output_as_str(this: &c::CommandOutput) {
    let _: &str = c::CommandOutput::as_str(this);
}

fn command_output_parse<T>(this: &c::CommandOutput)
where
    T: DeserializeOwned,
{
    let _: c::Result<T> = c::CommandOutput::parse::<T>(this);
}

fn command_output_answer(this: &c::CommandOutput) {
    let _: Option<wire::CommandAnswer> = c::CommandOutput::answer(this);
}

fn download_traits() {
    implements!(c::Download: Send + Sync + Unpin + Debug);
}

async fn download_next(this: &mut c::Download) {
    let _: c::Result<Option<bytes::Bytes>> = send(c::Download::next(this)).await;
}

fn find_traits_auto() {
    implements!(c::Find<serde_json::Value>: Send + Sync + Unpin);
}

fn find_traits_1<T>(value: c::Find<T>) -> impl Debug
where
    T: Debug,
{
    value
}

fn find_traits_2<T>(value: c::Find<T>) -> impl Clone
where
    T: Clone,
{
    value
}

fn find_sort<T>(this: c::Find<T>, order: impl ToString) {
    let _: c::Find<T> = c::Find::<T>::sort(this, order);
}

fn find_limit<T>(this: c::Find<T>, limit: u64) {
    let _: c::Find<T> = c::Find::<T>::limit(this, limit);
}

fn find_offset<T>(this: c::Find<T>, offset: u64) {
    let _: c::Find<T> = c::Find::<T>::offset(this, offset);
}

fn find_fields<T>(this: c::Find<T>, fields: impl ToString) {
    let _: c::Find<T> = c::Find::<T>::fields(this, fields);
}

fn find_hint<T>(this: c::Find<T>, index: impl Into<String>) {
    let _: c::Find<T> = c::Find::<T>::hint(this, index);
}

fn find_snapshot<T>(this: c::Find<T>) {
    let _: c::Find<T> = c::Find::<T>::snapshot(this);
}

fn find_page<T>(this: c::Find<T>, documents: u64) {
    let _: c::Find<T> = c::Find::<T>::page(this, documents);
}

async fn find_explain<T>(this: c::Find<T>) {
    let _: c::Result<wire::Explanation> = c::Find::<T>::explain(this).await;
}

fn find_stream<T>(this: c::Find<T>) {
    let _: c::Found<T> = c::Find::<T>::stream(this);
}

async fn find_all<T>(this: c::Find<T>)
where
    T: DeserializeOwned,
{
    let _: c::Result<Vec<T>> = c::Find::<T>::all(this).await;
}

fn found_traits_auto() {
    implements!(c::Found<serde_json::Value>: Send + Sync + Unpin);
}

fn found_traits_1<T>(value: c::Found<T>) -> impl Debug
where
    T: Debug,
{
    value
}

async fn found_next<T>(this: &mut c::Found<T>)
where
    T: DeserializeOwned,
{
    let _: c::Result<Option<T>> = c::Found::<T>::next(this).await;
}

fn transaction_traits() {
    implements!(c::Transaction: Clone + Send + Sync + Unpin + Debug);
}

fn transaction_client(this: &c::Transaction) {
    let _: &JettraClient = c::Transaction::client(this);
}

fn transaction_rev(this: &c::Transaction) {
    let _: u64 = c::Transaction::rev(this);
}

async fn transaction_commit(this: &c::Transaction) {
    let _: c::Result<u64> = send(c::Transaction::commit(this)).await;
}

async fn transaction_rollback(this: &c::Transaction) {
    let _: c::Result<()> = send(c::Transaction::rollback(this)).await;
}

fn watch_traits() {
    implements!(c::Watch: Send + Sync + Unpin + Debug);
}

async fn watch_next(this: &mut c::Watch) {
    let _: c::Result<c::Change> = send(c::Watch::next(this)).await;
}

async fn watch_next_or_progress(this: &mut c::Watch) {
    let _: c::Result<Option<c::Change>> = send(c::Watch::next_or_progress(this)).await;
}

fn watch_position(this: &c::Watch) {
    let _: wire::Position = c::Watch::position(this);
}

fn client_builder_traits() {
    implements!(c::JettraClientBuilder: Clone + Default + Send + Sync + Unpin + Debug);
}

fn client_builder_url(this: c::JettraClientBuilder, url: impl Into<String>) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::url(this, url);
}

fn client_builder_urls<U>(this: c::JettraClientBuilder, urls: impl IntoIterator<Item = U>)
where
    U: Into<String>,
{
    let _: c::JettraClientBuilder = c::JettraClientBuilder::urls::<U>(this, urls);
}

fn client_builder_credentials(this: c::JettraClientBuilder, user: impl Into<String>, password: impl Into<String>) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::credentials(this, user, password);
}

fn client_builder_token(this: c::JettraClientBuilder, token: impl Into<String>) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::token(this, token);
}

fn client_builder_deadline(this: c::JettraClientBuilder, deadline: std::time::Duration) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::deadline(this, deadline);
}

fn client_builder_attempt_timeout(this: c::JettraClientBuilder, timeout: std::time::Duration) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::attempt_timeout(this, timeout);
}

fn client_builder_connect_timeout(this: c::JettraClientBuilder, timeout: std::time::Duration) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::connect_timeout(this, timeout);
}

fn client_builder_tls(this: c::JettraClientBuilder, tls: tls::Tls) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::tls(this, tls);
}

fn client_builder_max_response_bytes(this: c::JettraClientBuilder, bytes: usize) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::max_response_bytes(this, bytes);
}

fn client_builder_discover(this: c::JettraClientBuilder, discover: bool) {
    let _: c::JettraClientBuilder = c::JettraClientBuilder::discover(this, discover);
}

fn client_builder_build(this: c::JettraClientBuilder) {
    let _: c::Result<JettraClient> = c::JettraClientBuilder::build(this);
}

fn document_traits() {
    implements!(c::Document:
        Clone + Send + Sync + Unpin + Serialize + DeserializeOwned + Debug + std::fmt::Display
        + std::str::FromStr<Err = c::Error>);
}

fn document_traits_1() {
    implements!(c::DocumentBody: for<'a> From<&'a c::Document>);
}

fn document_id(this: &c::Document) {
    let _: Option<&str> = c::Document::id(this);
}

fn document_rev(this: &c::Document) {
    let _: Option<u64> = c::Document::rev(this);
}

fn document_as_str(this: &c::Document) {
    let _: &str = c::Document::as_str(this);
}

fn document_as_raw(this: &c::Document) {
    let _: &serde_json::value::RawValue = c::Document::as_raw(this);
}

fn document_parse<T>(this: &c::Document)
where
    T: DeserializeOwned,
{
    let _: c::Result<T> = c::Document::parse::<T>(this);
}

fn document_body_traits() {
    implements!(c::DocumentBody:
        Clone + for<'a> From<&'a String> + for<'a> From<&'a c::Document> + for<'a> From<&'a serde_json::Value>
        + for<'a> From<&'a serde_json::value::RawValue> + for<'a> From<&'a str> + From<String> + Send + Sync
        + Unpin + Debug);
}

fn document_body_of<T>(value: &T)
where
    T: Serialize + ?Sized,
{
    let _: c::Result<c::DocumentBody> = c::DocumentBody::of::<T>(value);
}

fn document_body_as_bytes(this: &c::DocumentBody) {
    let _: &[u8] = c::DocumentBody::as_bytes(this);
}

fn error_variants(value: c::Error) {
    match value {
        c::Error::Server { code, status, message, details, outcome_unknown } => {
            let _: wire::ErrorCode = code;
            let _: u16 = status;
            let _: String = message;
            let _: serde_json::Map<String, serde_json::Value> = details;
            let _: bool = outcome_unknown;
        }
        c::Error::Connect { message } => {
            let _: String = message;
        }
        c::Error::Disconnected { url, message, written } => {
            let _: String = url;
            let _: String = message;
            let _: bool = written;
        }
        c::Error::Timeout { outcome_unknown, waited, message } => {
            let _: bool = outcome_unknown;
            let _: std::time::Duration = waited;
            let _: String = message;
        }
        c::Error::Decode { call, message, written } => {
            let _: String = call;
            let _: String = message;
            let _: bool = written;
        }
        c::Error::AnswerTooLarge { limit, written } => {
            let _: usize = limit;
            let _: bool = written;
        }
        c::Error::InvalidInput { message } => {
            let _: String = message;
        }
        _ => {}
    }
}

fn error_traits() {
    implements!(c::Error: Clone + Send + Sync + Unpin + std::error::Error + Debug + std::fmt::Display);
}

fn error_code(this: &c::Error) {
    let _: Option<wire::ErrorCode> = c::Error::code(this);
}

fn error_outcome_unknown(this: &c::Error) {
    let _: bool = c::Error::outcome_unknown(this);
}

fn result<T>(value: c::Result<T>) -> std::result::Result<T, c::Error> {
    value
}

fn consistency_variants(value: c::Consistency) {
    match value {
        c::Consistency::Linearizable | c::Consistency::Lease | c::Consistency::Local => {}
    }
}

fn consistency_traits() {
    implements!(c::Consistency: Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + Debug);
}

fn consistency_as_str(this: c::Consistency) {
    let _: &'static str = c::Consistency::as_str(this);
}

fn event_options_traits() {
    implements!(c::EventOptions: Clone + Copy + Default + Send + Sync + Unpin + Debug);
}

fn event_options_new() {
    let _: c::EventOptions = c::EventOptions::new();
}

fn event_options_after(this: c::EventOptions, after: u64) {
    let _: c::EventOptions = c::EventOptions::after(this, after);
}

fn event_options_limit(this: c::EventOptions, limit: u64) {
    let _: c::EventOptions = c::EventOptions::limit(this, limit);
}

fn event_options_offset(this: c::EventOptions, offset: u64) {
    let _: c::EventOptions = c::EventOptions::offset(this, offset);
}

fn event_options_newest_first(this: c::EventOptions) {
    let _: c::EventOptions = c::EventOptions::newest_first(this);
}

fn index_options_traits() {
    implements!(c::IndexOptions: Clone + Default + Send + Sync + Unpin + Debug);
}

fn index_options_new() {
    let _: c::IndexOptions = c::IndexOptions::new();
}

fn index_options_unique(this: c::IndexOptions) {
    let _: c::IndexOptions = c::IndexOptions::unique(this);
}

fn index_options_sparse(this: c::IndexOptions) {
    let _: c::IndexOptions = c::IndexOptions::sparse(this);
}

fn index_options_name(this: c::IndexOptions, name: impl Into<String>) {
    let _: c::IndexOptions = c::IndexOptions::name(this, name);
}

fn index_options_filter(this: c::IndexOptions, filter: impl Into<String>) {
    let _: c::IndexOptions = c::IndexOptions::filter(this, filter);
}

fn index_options_expire_after(this: c::IndexOptions, expire_after: std::time::Duration) {
    let _: c::IndexOptions = c::IndexOptions::expire_after(this, expire_after);
}

fn membership_options_traits() {
    implements!(c::MembershipOptions: Clone + Copy + Default + Send + Sync + Unpin + Debug);
}

fn membership_options_new() {
    let _: c::MembershipOptions = c::MembershipOptions::new();
}

fn membership_options_force(this: c::MembershipOptions) {
    let _: c::MembershipOptions = c::MembershipOptions::force(this);
}

fn query_options_traits() {
    implements!(c::QueryOptions: Clone + Default + Send + Sync + Unpin + Debug);
}

fn query_options_new() {
    let _: c::QueryOptions = c::QueryOptions::new();
}

fn query_options_limit(this: c::QueryOptions, limit: u64) {
    let _: c::QueryOptions = c::QueryOptions::limit(this, limit);
}

fn query_options_offset(this: c::QueryOptions, offset: u64) {
    let _: c::QueryOptions = c::QueryOptions::offset(this, offset);
}

fn query_options_filter(this: c::QueryOptions, filter: impl Into<String>) {
    let _: c::QueryOptions = c::QueryOptions::filter(this, filter);
}

fn query_options_sort(this: c::QueryOptions, sort: impl Into<String>) {
    let _: c::QueryOptions = c::QueryOptions::sort(this, sort);
}

fn query_options_fields(this: c::QueryOptions, fields: impl Into<String>) {
    let _: c::QueryOptions = c::QueryOptions::fields(this, fields);
}

fn query_options_after(this: c::QueryOptions, after: impl Into<String>) {
    let _: c::QueryOptions = c::QueryOptions::after(this, after);
}

fn query_options_hint(this: c::QueryOptions, hint: impl Into<String>) {
    let _: c::QueryOptions = c::QueryOptions::hint(this, hint);
}

fn query_options_at(this: c::QueryOptions, at: u64) {
    let _: c::QueryOptions = c::QueryOptions::at(this, at);
}

fn query_options_read(this: c::QueryOptions, read: c::ReadOptions) {
    let _: c::QueryOptions = c::QueryOptions::read(this, read);
}

fn read_options_traits() {
    implements!(c::ReadOptions: Clone + Default + Send + Sync + Unpin + Debug);
}

fn read_options_new() {
    let _: c::ReadOptions = c::ReadOptions::new();
}

fn read_options_consistency(this: c::ReadOptions, consistency: c::Consistency) {
    let _: c::ReadOptions = c::ReadOptions::consistency(this, consistency);
}

fn read_options_min_index(this: c::ReadOptions, min_index: u64) {
    let _: c::ReadOptions = c::ReadOptions::min_index(this, min_index);
}

fn read_options_max_lag(this: c::ReadOptions, max_lag: u64) {
    let _: c::ReadOptions = c::ReadOptions::max_lag(this, max_lag);
}

fn read_options_timeout(this: c::ReadOptions, timeout: std::time::Duration) {
    let _: c::ReadOptions = c::ReadOptions::timeout(this, timeout);
}

fn restore_traits() {
    implements!(c::Restore: Clone + Default + Send + Sync + Unpin + Debug);
}

fn restore_new(database: impl Into<String>) {
    let _: c::Restore = c::Restore::new(database);
}

fn restore_from(this: c::Restore, from: impl Into<String>) {
    let _: c::Restore = c::Restore::from(this, from);
}

fn restore_collection(this: c::Restore, collection: impl Into<String>) {
    let _: c::Restore = c::Restore::collection(this, collection);
}

fn restore_named(this: c::Restore, named: impl Into<String>) {
    let _: c::Restore = c::Restore::named(this, named);
}

fn restore_at(this: c::Restore, at: impl Into<String>) {
    let _: c::Restore = c::Restore::at(this, at);
}

fn watch_options_traits() {
    implements!(c::WatchOptions: Clone + Default + Send + Sync + Unpin + Debug);
}

fn watch_options_new() {
    let _: c::WatchOptions = c::WatchOptions::new();
}

fn watch_options_collection(this: c::WatchOptions, collection: impl Into<String>) {
    let _: c::WatchOptions = c::WatchOptions::collection(this, collection);
}

fn watch_options_after(this: c::WatchOptions, after: wire::Position) {
    let _: c::WatchOptions = c::WatchOptions::after(this, after);
}

fn write_options_traits() {
    implements!(c::WriteOptions: Clone + Default + Send + Sync + Unpin + Debug);
}

fn write_options_new() {
    let _: c::WriteOptions = c::WriteOptions::new();
}

fn write_options_if_match(this: c::WriteOptions, rev: u64) {
    let _: c::WriteOptions = c::WriteOptions::if_match(this, rev);
}

fn write_options_if_none_match(this: c::WriteOptions) {
    let _: c::WriteOptions = c::WriteOptions::if_none_match(this);
}

fn write_options_timeout(this: c::WriteOptions, timeout: std::time::Duration) {
    let _: c::WriteOptions = c::WriteOptions::timeout(this, timeout);
}

fn tls_path(value: c::Tls) -> tls::Tls {
    value
}

fn tls_error_path(value: c::TlsError) -> tls::TlsError {
    value
}

fn error_code_path(value: c::ErrorCode) -> wire::ErrorCode {
    value
}
