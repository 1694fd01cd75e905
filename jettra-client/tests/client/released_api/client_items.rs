//! The methods of `JettraClient`.

use super::*;

fn client_traits() {
    implements!(JettraClient: Clone + Send + Sync + Unpin + Debug);
}

async fn client_aggregate<R>(this: &JettraClient, database: &str, collection: &str, pipeline: impl ToString)
where
    R: DeserializeOwned,
{
    let _: c::Result<Vec<R>> = JettraClient::aggregate::<R>(this, database, collection, pipeline).await;
}

async fn client_aggregate_with<R>(
    this: &JettraClient,
    database: &str,
    collection: &str,
    pipeline: impl ToString,
    options: &c::ReadOptions,
) where
    R: DeserializeOwned,
{
    let _: c::Result<Vec<R>> = JettraClient::aggregate_with::<R>(this, database, collection, pipeline, options).await;
}

async fn client_login(this: &JettraClient) {
    let _: c::Result<wire::LoginAnswer> = send(JettraClient::login(this)).await;
}

async fn client_logout(this: &JettraClient) {
    let _: c::Result<()> = send(JettraClient::logout(this)).await;
}

async fn client_logins(this: &JettraClient) {
    let _: c::Result<Vec<wire::Login>> = send(JettraClient::logins(this)).await;
}

async fn client_end_login(this: &JettraClient, id: &str) {
    let _: c::Result<()> = send(JettraClient::end_login(this, id)).await;
}

async fn client_change_password(this: &JettraClient, old: &str, new: &str) {
    let _: c::Result<()> = send(JettraClient::change_password(this, old, new)).await;
}

async fn client_save_documents<T>(this: &JettraClient, database: &str, collection: &str, documents: &[T])
where
    T: Serialize,
{
    let _: c::Result<wire::BulkSaved> = JettraClient::save_documents::<T>(this, database, collection, documents).await;
}

async fn client_save_bulk(
    this: &JettraClient,
    database: &str,
    collection: &str,
    documents: impl Into<c::DocumentBody>,
) {
    let _: c::Result<wire::BulkSaved> = JettraClient::save_bulk(this, database, collection, documents).await;
}

async fn client_get_federated_nodes(this: &JettraClient) {
    let _: c::Result<Vec<wire::FederatedNode>> = send(JettraClient::get_federated_nodes(this)).await;
}

async fn client_get_node_leader(this: &JettraClient) {
    let _: c::Result<Option<wire::FederatedNode>> = send(JettraClient::get_node_leader(this)).await;
}

async fn client_get_federated_leader(this: &JettraClient) {
    let _: c::Result<Option<String>> = send(JettraClient::get_federated_leader(this)).await;
}

async fn client_get_federated_status(this: &JettraClient) {
    let _: c::Result<wire::FederatedView> = send(JettraClient::get_federated_status(this)).await;
}

async fn client_get_federated_servers(this: &JettraClient) {
    let _: c::Result<Vec<String>> = send(JettraClient::get_federated_servers(this)).await;
}

async fn client_get_cluster(this: &JettraClient) {
    let _: c::Result<wire::ClusterView> = send(JettraClient::get_cluster(this)).await;
}

async fn client_get_metrics(this: &JettraClient) {
    let _: c::Result<wire::MachineMetrics> = send(JettraClient::get_metrics(this)).await;
}

fn client_collection<T>(this: &JettraClient, database: impl Into<String>, collection: impl Into<String>) {
    let _: c::Collection<T> = JettraClient::collection::<T>(this, database, collection);
}

async fn client_command(this: &JettraClient, database: &str, command: &str) {
    let _: c::Result<c::CommandOutput> = send(JettraClient::command(this, database, command)).await;
}

async fn client_command_with(
    this: &JettraClient,
    database: &str,
    command: &str,
    params: &[serde_json::Value],
    options: &c::ReadOptions,
) {
    let _: c::Result<c::CommandOutput> =
        send(JettraClient::command_with(this, database, command, params, options)).await;
}

async fn client_list_databases(this: &JettraClient) {
    let _: c::Result<Vec<wire::DatabaseInfo>> = send(JettraClient::list_databases(this)).await;
}

async fn client_create_database(this: &JettraClient, name: &str) {
    let _: c::Result<()> = send(JettraClient::create_database(this, name)).await;
}

async fn client_create_database_with(this: &JettraClient, name: &str, engine: &str) {
    let _: c::Result<()> = send(JettraClient::create_database_with(this, name, engine)).await;
}

async fn client_delete_database(this: &JettraClient, name: &str) {
    let _: c::Result<()> = send(JettraClient::delete_database(this, name)).await;
}

async fn client_rename_database(this: &JettraClient, old: &str, new: &str) {
    let _: c::Result<()> = send(JettraClient::rename_database(this, old, new)).await;
}

async fn client_list_collections(this: &JettraClient, database: &str) {
    let _: c::Result<Vec<String>> = send(JettraClient::list_collections(this, database)).await;
}

async fn client_create_collection(this: &JettraClient, database: &str, collection: &str) {
    let _: c::Result<()> = send(JettraClient::create_collection(this, database, collection)).await;
}

async fn client_delete_collection(this: &JettraClient, database: &str, collection: &str) {
    let _: c::Result<()> = send(JettraClient::delete_collection(this, database, collection)).await;
}

async fn client_rename_collection(this: &JettraClient, database: &str, old: &str, new: &str) {
    let _: c::Result<()> = send(JettraClient::rename_collection(this, database, old, new)).await;
}

async fn client_save_document(
    this: &JettraClient,
    database: &str,
    collection: &str,
    document: impl Into<c::DocumentBody>,
) {
    let _: c::Result<wire::Saved> = JettraClient::save_document(this, database, collection, document).await;
}

async fn client_get_document(this: &JettraClient, database: &str, collection: &str, id: &str) {
    let _: c::Result<Option<c::Document>> = send(JettraClient::get_document(this, database, collection, id)).await;
}

async fn client_get_document_with(
    this: &JettraClient,
    database: &str,
    collection: &str,
    id: &str,
    options: &c::ReadOptions,
) {
    let _: c::Result<Option<c::Document>> =
        send(JettraClient::get_document_with(this, database, collection, id, options)).await;
}

async fn client_update(
    this: &JettraClient,
    database: &str,
    collection: &str,
    id: &str,
    document: impl Into<c::DocumentBody>,
) {
    let _: c::Result<u64> = JettraClient::update(this, database, collection, id, document).await;
}

async fn client_update_with(
    this: &JettraClient,
    database: &str,
    collection: &str,
    id: &str,
    document: impl Into<c::DocumentBody>,
    options: &c::WriteOptions,
) {
    let _: c::Result<u64> = JettraClient::update_with(this, database, collection, id, document, options).await;
}

async fn client_patch(
    this: &JettraClient,
    database: &str,
    collection: &str,
    id: &str,
    patch: impl Into<c::DocumentBody>,
) {
    let _: c::Result<u64> = JettraClient::patch(this, database, collection, id, patch).await;
}

async fn client_patch_with(
    this: &JettraClient,
    database: &str,
    collection: &str,
    id: &str,
    patch: impl Into<c::DocumentBody>,
    options: &c::WriteOptions,
) {
    let _: c::Result<u64> = JettraClient::patch_with(this, database, collection, id, patch, options).await;
}

async fn client_delete_document(this: &JettraClient, database: &str, collection: &str, id: &str) {
    let _: c::Result<()> = send(JettraClient::delete_document(this, database, collection, id)).await;
}

async fn client_delete_document_with(
    this: &JettraClient,
    database: &str,
    collection: &str,
    id: &str,
    options: &c::WriteOptions,
) {
    let _: c::Result<()> = send(JettraClient::delete_document_with(this, database, collection, id, options)).await;
}

async fn client_query_documents(this: &JettraClient, database: &str, collection: &str, options: &c::QueryOptions) {
    let _: c::Result<Vec<c::Document>> = send(JettraClient::query_documents(this, database, collection, options)).await;
}

async fn client_count(this: &JettraClient, database: &str, collection: &str) {
    let _: c::Result<u64> = send(JettraClient::count(this, database, collection)).await;
}

async fn client_count_with(
    this: &JettraClient,
    database: &str,
    collection: &str,
    filter: Option<&str>,
    options: &c::ReadOptions,
) {
    let _: c::Result<u64> = send(JettraClient::count_with(this, database, collection, filter, options)).await;
}

async fn client_explain(this: &JettraClient, database: &str, collection: &str, options: &c::QueryOptions) {
    let _: c::Result<wire::Explanation> = send(JettraClient::explain(this, database, collection, options)).await;
}

async fn client_get_cluster_events(this: &JettraClient, options: &c::EventOptions) {
    let _: c::Result<Vec<wire::ClusterEvent>> = send(JettraClient::get_cluster_events(this, options)).await;
}

async fn client_get_doctor(this: &JettraClient) {
    let _: c::Result<wire::Diagnosis> = send(JettraClient::get_doctor(this)).await;
}

async fn client_create_index(
    this: &JettraClient,
    database: &str,
    collection: &str,
    paths: &str,
    options: &c::IndexOptions,
) {
    let _: c::Result<wire::StatusAnswer> =
        send(JettraClient::create_index(this, database, collection, paths, options)).await;
}

async fn client_get_indexes(this: &JettraClient, database: &str, collection: &str) {
    let _: c::Result<Vec<wire::IndexView>> = send(JettraClient::get_indexes(this, database, collection)).await;
}

async fn client_delete_index(this: &JettraClient, database: &str, collection: &str, name: &str) {
    let _: c::Result<()> = send(JettraClient::delete_index(this, database, collection, name)).await;
}

async fn client_register(this: &JettraClient, url: &str) {
    let _: c::Result<wire::RegisterAnswer> = send(JettraClient::register(this, url)).await;
}

async fn client_register_as(this: &JettraClient, url: &str, description: Option<&str>) {
    let _: c::Result<wire::RegisterAnswer> = send(JettraClient::register_as(this, url, description)).await;
}

async fn client_register_replica(this: &JettraClient, url: &str, description: Option<&str>) {
    let _: c::Result<wire::RegisterAnswer> = send(JettraClient::register_replica(this, url, description)).await;
}

async fn client_promote(this: &JettraClient, node: &str) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::promote(this, node)).await;
}

async fn client_demote(this: &JettraClient, node: &str) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::demote(this, node)).await;
}

async fn client_deregister(this: &JettraClient, node: &str) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::deregister(this, node)).await;
}

async fn client_deregister_with(this: &JettraClient, node: &str, options: &c::MembershipOptions) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::deregister_with(this, node, options)).await;
}

async fn client_stop(this: &JettraClient, node: &str) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::stop(this, node)).await;
}

async fn client_stop_with(this: &JettraClient, node: &str, options: &c::MembershipOptions) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::stop_with(this, node, options)).await;
}

async fn client_pause(this: &JettraClient, node: &str) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::pause(this, node)).await;
}

async fn client_resume(this: &JettraClient, node: &str) {
    let _: c::Result<wire::StatusAnswer> = send(JettraClient::resume(this, node)).await;
}

async fn client_transfer(this: &JettraClient, node: &str) {
    let _: c::Result<wire::TransferAnswer> = send(JettraClient::transfer(this, node)).await;
}

async fn client_plan_deregister(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_deregister(this, node)).await;
}

async fn client_plan_stop(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_stop(this, node)).await;
}

async fn client_plan_pause(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_pause(this, node)).await;
}

async fn client_plan_resume(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_resume(this, node)).await;
}

async fn client_plan_transfer(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_transfer(this, node)).await;
}

async fn client_plan_promote(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_promote(this, node)).await;
}

async fn client_plan_demote(this: &JettraClient, node: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_demote(this, node)).await;
}

async fn client_plan_register_replica(this: &JettraClient, url: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_register_replica(this, url)).await;
}

async fn client_plan_register(this: &JettraClient, url: &str) {
    let _: c::Result<wire::ChangePlan> = send(JettraClient::plan_register(this, url)).await;
}

async fn client_check_rules(this: &JettraClient, database: &str, rules: Option<&str>) {
    let _: c::Result<wire::RulesChecked> = send(JettraClient::check_rules(this, database, rules)).await;
}

async fn client_batch(this: &JettraClient, operations: impl ToString) {
    let _: c::Result<wire::BatchWritten> = JettraClient::batch(this, operations).await;
}

async fn client_get_settings(this: &JettraClient) {
    let _: c::Result<serde_json::Map<String, serde_json::Value>> = send(JettraClient::get_settings(this)).await;
}

async fn client_change_settings(this: &JettraClient, changes: &serde_json::Map<String, serde_json::Value>) {
    let _: c::Result<serde_json::Map<String, serde_json::Value>> =
        send(JettraClient::change_settings(this, changes)).await;
}

async fn client_upgrade(this: &JettraClient, level: Option<u64>) {
    let _: c::Result<wire::UpgradeAnswer> = send(JettraClient::upgrade(this, level)).await;
}

async fn client_begin(this: &JettraClient) {
    let _: c::Result<c::Transaction> = send(JettraClient::begin(this)).await;
}

async fn client_transaction<T>(this: &JettraClient, work: impl AsyncFn(&JettraClient) -> c::Result<T>) {
    let _: c::Result<T> = JettraClient::transaction::<T>(this, work).await;
}

async fn client_import_file(
    this: &JettraClient,
    database: &str,
    collection: &str,
    path: impl AsRef<std::path::Path>,
    parameters: &[(&str, &str)],
    tell: impl Fn(u64) + Clone + Send + Sync + 'static,
) {
    let _: c::Result<wire::Imported> =
        JettraClient::import_file(this, database, collection, path, parameters, tell).await;
}

async fn client_export(this: &JettraClient, database: &str, collection: &str, parameters: &[(&str, &str)]) {
    let _: c::Result<c::Download> = send(JettraClient::export(this, database, collection, parameters)).await;
}

async fn client_backup(this: &JettraClient, database: Option<&str>) {
    let _: c::Result<wire::BackupMade> = send(JettraClient::backup(this, database)).await;
}

async fn client_backups(this: &JettraClient) {
    let _: c::Result<Vec<wire::BackupFile>> = send(JettraClient::backups(this)).await;
}

async fn client_backup_schedule(this: &JettraClient) {
    let _: c::Result<wire::BackupSchedule> = send(JettraClient::backup_schedule(this)).await;
}

async fn client_set_backup_schedule(this: &JettraClient, every: Option<&str>, keep: Option<u64>, to: Option<&str>) {
    let _: c::Result<wire::BackupSchedule> = send(JettraClient::set_backup_schedule(this, every, keep, to)).await;
}

async fn client_download_backup(this: &JettraClient, file: &str) {
    let _: c::Result<c::Download> = send(JettraClient::download_backup(this, file)).await;
}

async fn client_download_backup_from(this: &JettraClient, file: &str, byte: u64) {
    let _: c::Result<c::Download> = send(JettraClient::download_backup_from(this, file, byte)).await;
}

async fn client_restore(this: &JettraClient, file: &str, wanted: &c::Restore) {
    let _: c::Result<wire::Restored> = send(JettraClient::restore(this, file, wanted)).await;
}

async fn client_restoring(this: &JettraClient) {
    let _: c::Result<Vec<u64>> = send(JettraClient::restoring(this)).await;
}

async fn client_restore_file(
    this: &JettraClient,
    path: impl AsRef<std::path::Path>,
    wanted: &c::Restore,
    tell: impl Fn(u64) + Clone + Send + Sync + 'static,
) {
    let _: c::Result<wire::Restored> = JettraClient::restore_file(this, path, wanted, tell).await;
}

async fn client_verify_backup(this: &JettraClient, file: &str) {
    let _: c::Result<wire::BackupVerified> = send(JettraClient::verify_backup(this, file)).await;
}

async fn client_delete_backup(this: &JettraClient, file: &str) {
    let _: c::Result<()> = send(JettraClient::delete_backup(this, file)).await;
}

async fn client_save<T>(this: &JettraClient, database: &str, collection: &str, value: &T)
where
    T: Serialize + ?Sized,
{
    let _: c::Result<wire::Saved> = JettraClient::save::<T>(this, database, collection, value).await;
}

async fn client_get<T>(this: &JettraClient, database: &str, collection: &str, id: &str)
where
    T: DeserializeOwned,
{
    let _: c::Result<Option<T>> = JettraClient::get::<T>(this, database, collection, id).await;
}

async fn client_query<T>(this: &JettraClient, database: &str, collection: &str, options: &c::QueryOptions)
where
    T: DeserializeOwned,
{
    let _: c::Result<Vec<T>> = JettraClient::query::<T>(this, database, collection, options).await;
}

async fn client_whoami(this: &JettraClient) {
    let _: c::Result<wire::WhoAmI> = send(JettraClient::whoami(this)).await;
}

async fn client_users(this: &JettraClient) {
    let _: c::Result<Vec<wire::UserInfo>> = send(JettraClient::users(this)).await;
}

async fn client_create_user(this: &JettraClient, name: &str, password: &str, role: &str, databases: &[&str]) {
    let _: c::Result<()> = send(JettraClient::create_user(this, name, password, role, databases)).await;
}

async fn client_change_user(this: &JettraClient, name: &str, change: impl ToString) {
    let _: c::Result<()> = JettraClient::change_user(this, name, change).await;
}

async fn client_delete_user(this: &JettraClient, name: &str) {
    let _: c::Result<()> = send(JettraClient::delete_user(this, name)).await;
}

async fn client_versions(this: &JettraClient, database: &str, collection: &str, id: &str) {
    let _: c::Result<Vec<String>> = send(JettraClient::versions(this, database, collection, id)).await;
}

async fn client_version(this: &JettraClient, database: &str, collection: &str, id: &str, version: &str) {
    let _: c::Result<Option<c::Document>> = send(JettraClient::version(this, database, collection, id, version)).await;
}

async fn client_restore_version(this: &JettraClient, database: &str, collection: &str, id: &str, version: &str) {
    let _: c::Result<()> = send(JettraClient::restore_version(this, database, collection, id, version)).await;
}

async fn client_watch(this: &JettraClient, database: &str, collection: &str) {
    let _: c::Result<c::Watch> = send(JettraClient::watch(this, database, collection)).await;
}

async fn client_watch_with(this: &JettraClient, database: &str, options: &c::WatchOptions) {
    let _: c::Result<c::Watch> = send(JettraClient::watch_with(this, database, options)).await;
}

fn client_new(host: &str, port: u16, user: &str, password: &str) {
    let _: JettraClient = JettraClient::new(host, port, user, password);
}

fn client_builder() {
    let _: c::JettraClientBuilder = JettraClient::builder();
}

fn client_urls(this: &JettraClient) {
    let _: Vec<String> = JettraClient::urls(this);
}

fn client_node(this: &JettraClient) {
    let _: Option<String> = JettraClient::node(this);
}

fn client_last_index(this: &JettraClient) {
    let _: u64 = JettraClient::last_index(this);
}
