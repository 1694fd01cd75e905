//! The commands with which drivers and tools learn what the server is.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};

use crate::document::ValueModel;
use crate::document::names::STANDARD_COLLECTIONS;
use crate::error::{Error, Result};
use crate::mongo::failure::{Cause, fail, unsupported};
use crate::mongo::frame::MAX_DOCUMENTS;
use crate::mongo::recent_sessions::SESSION_MINUTES;
use crate::mongo::request::{Reply, Request, long};
use crate::service::admin;
use crate::sys::clock::now_ms;

/// The protocol of MongoDB 7.0. Drivers choose their commands by it, so it does not follow `MongoVersion`.
const WIRE_VERSION: u32 = 21;
/// The room that a reply needs for the error or the generated id of one statement.
const REPLY_BYTES_PER_WRITE: usize = 128;

fn now() -> Value {
    json!({ "$date": now_ms() })
}

pub async fn hello(request: &Request<'_>) -> Result<Reply> {
    if request.service.cluster.local.lifecycle.is_draining() {
        return Err(fail(Cause::SHUTTING_DOWN, "this node is shutting down: use another node"));
    }
    if request.fields.is_set("loadBalanced")? {
        request.client.is_load_balanced.store(true, Ordering::Relaxed);
    }
    let (version, mut role) = match request.client.replica_set(request.server) {
        Some(set) => {
            let (version, topology) = set.refresh()?;
            (version, super::replica_set::describe(request, set, &topology)?)
        }
        // A router's successful reply always describes the same role.
        None if request.server.has_leader() => (0, json!({ "isWritablePrimary": true, "msg": "isdbgrid" })),
        None => {
            return Err(Error::no_leader("this node has no leader or is catching up: use another node, or try again"));
        }
    };
    if request.fields.first().is_some_and(|(name, _)| !name.eq_ignore_ascii_case("hello")) {
        role["ismaster"] = role["isWritablePrimary"].clone();
    }
    let mut fields = json!({
        "helloOk": true,
        "readOnly": false,
        "topologyVersion": { "processId": { "$oid": request.server.process_id.to_hex() }, "counter": long(version.unsigned_abs()) },
        "maxBsonObjectSize": request.server.max_document_bytes(),
        "maxMessageSizeBytes": request.server.max_message_bytes(),
        "maxWriteBatchSize": MAX_DOCUMENTS.min(request.server.max_message_bytes() / REPLY_BYTES_PER_WRITE),
        "localTime": now(),
        "logicalSessionTimeoutMinutes": SESSION_MINUTES,
        "connectionId": request.client.id,
        "minWireVersion": 0,
        "maxWireVersion": WIRE_VERSION,
    });
    if request.client.is_load_balanced.load(Ordering::Relaxed) {
        // After an error, the driver closes only its connections with the same id.
        fields["serviceId"] = json!({ "$oid": request.server.process_id.to_hex() });
    }
    if request.fields.get("saslSupportedMechs").is_some() {
        fields["saslSupportedMechs"] = json!([super::login::MECHANISM]);
    }
    let mut reply = Reply::of(&role)?;
    reply.body.members(fields.to_string().as_bytes(), ValueModel::Bson)?;
    Ok(reply)
}

pub async fn ping(_: &Request<'_>) -> Result<Reply> {
    Ok(Reply::empty())
}

/// The legacy `mongo` shell does not start without it.
pub async fn client_address(request: &Request<'_>) -> Result<Reply> {
    Reply::of(&json!({ "you": request.client.origin.address.to_string() }))
}

pub async fn build_info(request: &Request<'_>) -> Result<Reply> {
    let version = request.service.config.mongo_version;
    Reply::of(&json!({
        "version": version,
        "versionArray": [version.major, version.minor, version.patch, 0],
        // Some tools require these two strings.
        "gitVersion": "unknown",
        "sysInfo": "deprecated",
        "debug": cfg!(debug_assertions),
        "jettradb": env!("CARGO_PKG_VERSION"),
        "modules": [],
        "bits": usize::BITS,
        "maxBsonObjectSize": request.server.max_document_bytes(),
    }))
}

pub async fn get_parameter(request: &Request<'_>) -> Result<Reply> {
    let wants_all = request.fields.first().is_some_and(|(_, selector)| selector.as_str() == Some("*"));
    let series = request.service.config.mongo_version.series();
    let parameters = [("featureCompatibilityVersion", json!({ "version": series })), ("authSchemaVersion", json!(5))];

    let mut wanted: Value =
        parameters.into_iter().filter(|(name, _)| wants_all || request.fields.get(name).is_some()).collect();
    if request.fields.get("catalogLimits").is_some() {
        wanted["catalogLimits"] = catalog_limits(request).await?;
    }
    if wanted == json!({}) {
        let message = "no option found to get: the parameters are catalogLimits, featureCompatibilityVersion and authSchemaVersion";
        return Err(fail(Cause::INVALID_OPTIONS, message));
    }
    Reply::of(&wanted)
}

/// Lets `jettra-shell migrate` check that a copy fits before it writes anything.
async fn catalog_limits(request: &Request<'_>) -> Result<Value> {
    let (settings, _) = admin::settings(request.service, &request.context).await?;
    let state = request.service.cluster.state()?;
    Ok(json!({
        "databases": state.database_count(),
        "maxDatabases": settings.max_databases,
        "collections": state.collection_count(),
        "maxCollections": settings.max_collections,
        "reservedCollectionsPerDatabase": STANDARD_COLLECTIONS.len(),
        "maxDocumentBytes": settings.max_document_bytes,
    }))
}

pub async fn get_log(request: &Request<'_>) -> Result<Reply> {
    match request.fields.first().and_then(|(_, name)| name.as_str()) {
        Some("*") => Reply::of(&json!({ "names": ["startupWarnings"] })),
        Some("startupWarnings") => Reply::of(&json!({ "totalLinesWritten": 0, "log": [] })),
        _ => Err(unsupported("a log other than startupWarnings")),
    }
}
