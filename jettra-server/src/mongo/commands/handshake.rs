//! The commands with which drivers and tools learn what the server is.

use serde_json::{Value, json};

use crate::error::{Error, Result};
use crate::mongo::failure::{Cause, fail, unsupported};
use crate::mongo::frame::MAX_DOCUMENTS;
use crate::mongo::request::{Reply, Request};
use crate::sys::clock::now_ms;

/// The version of MongoDB whose protocol the node speaks.
pub const VERSION: &str = "7.0.0";
const WIRE_VERSION: u32 = 21;
const SESSION_MINUTES: u32 = 30;
/// The room that a reply needs for the error or the generated id of one statement.
const REPLY_BYTES_PER_WRITE: usize = 128;

fn now() -> Value {
    json!({ "$date": now_ms() })
}

pub async fn hello(request: &Request<'_>) -> Result<Reply> {
    if request.service.cluster.is_draining() {
        return Err(fail(Cause::SHUTTING_DOWN, "this node is shutting down: use another node"));
    }
    if !request.server.has_leader() {
        return Err(Error::no_leader("this node has no leader or is catching up: use another node, or try again"));
    }
    let is_legacy = request.fields.first().is_some_and(|(name, _)| !name.eq_ignore_ascii_case("hello"));
    let mut fields = json!({
        if is_legacy { "ismaster" } else { "isWritablePrimary" }: true,
        "helloOk": true,
        "msg": "isdbgrid",
        // A successful reply always describes the same role, so the counter never changes.
        "topologyVersion": { "processId": { "$oid": request.server.process_id.to_hex() }, "counter": { "$numberLong": "0" } },
        "maxBsonObjectSize": request.server.max_document_bytes(),
        "maxMessageSizeBytes": request.server.max_message_bytes(),
        "maxWriteBatchSize": MAX_DOCUMENTS.min(request.server.max_message_bytes() / REPLY_BYTES_PER_WRITE),
        "localTime": now(),
        "logicalSessionTimeoutMinutes": SESSION_MINUTES,
        "connectionId": request.client.id,
        "minWireVersion": 0,
        "maxWireVersion": WIRE_VERSION,
    });
    if request.fields.get("saslSupportedMechs").is_some() {
        fields["saslSupportedMechs"] = json!([super::login::MECHANISM]);
    }
    Reply::of(&fields)
}

pub async fn ping(_: &Request<'_>) -> Result<Reply> {
    Ok(Reply::empty())
}

pub async fn build_info(request: &Request<'_>) -> Result<Reply> {
    Reply::of(&json!({
        "version": VERSION,
        "versionArray": [7, 0, 0, 0],
        "jettradb": env!("CARGO_PKG_VERSION"),
        "modules": [],
        "bits": usize::BITS,
        "maxBsonObjectSize": request.server.max_document_bytes(),
    }))
}

pub async fn server_status(request: &Request<'_>) -> Result<Reply> {
    let (host, uptime) = (request.service.cluster.url(), request.server.started.elapsed().as_secs());
    Reply::of(
        &json!({ "host": host, "version": VERSION, "process": "jettra-server", "uptime": uptime, "localTime": now() }),
    )
}

pub async fn host_info(request: &Request<'_>) -> Result<Reply> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let system = json!({ "currentTime": now(), "hostname": request.service.cluster.url(), "cpuArch": std::env::consts::ARCH, "numCores": cores });
    Reply::of(&json!({ "system": system, "os": { "type": std::env::consts::OS }, "extra": {} }))
}

pub async fn get_parameter(request: &Request<'_>) -> Result<Reply> {
    if request.fields.get("featureCompatibilityVersion").is_none() {
        return Err(fail(Cause::INVALID_OPTIONS, "the only parameter is featureCompatibilityVersion"));
    }
    Reply::of(&json!({ "featureCompatibilityVersion": { "version": "7.0" } }))
}

pub async fn get_log(request: &Request<'_>) -> Result<Reply> {
    match request.fields.first().and_then(|(_, name)| name.as_str()) {
        Some("startupWarnings") => Reply::of(&json!({ "totalLinesWritten": 0, "log": [] })),
        _ => Err(unsupported("a log other than startupWarnings")),
    }
}
