//! The UUIDs of collections, and the arguments that require one.

use bson::RawBsonRef;
use bson::spec::BinarySubtype;
use uuid::Uuid;

use crate::error::Result;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::request::{Request, qualified};
use crate::service::Namespace;
use crate::service::frame::Need;

/// The same on every node and after a rename, and new for a collection or an index that is created again.
pub fn catalog_uuid(cluster: &str, id: u64) -> Uuid {
    let hash = blake3::hash(format!("{cluster}/{id}").as_bytes());
    uuid::Builder::from_random_bytes(std::array::from_fn(|n| hash.as_bytes()[n])).into_uuid()
}

/// The UUID of a stored collection, as Extended JSON.
pub fn to_json(request: &Request<'_>, db: &str, col: &str) -> Option<serde_json::Value> {
    let consensus = request.service.cluster.running()?;
    let id = consensus.state().primary_index(db, col)?;
    Some(serde_json::json!({ "$uuid": catalog_uuid(consensus.cluster(), id).to_string() }))
}

/// Checks the argument `collectionUUID` before a command runs.
pub async fn check_argument(request: &Request<'_>, command: &str, expected: RawBsonRef<'_>) -> Result<()> {
    let namespace = match command {
        "renameCollection" => qualified(request.fields.first().and_then(|(_, name)| name.as_str()), command)?,
        _ => request.namespace()?,
    };
    check(request, &namespace, expected).await
}

/// Fails unless the collection exists and has this UUID.
pub async fn check(request: &Request<'_>, (db, col): &Namespace, expected: RawBsonRef<'_>) -> Result<()> {
    let binary = expected.as_binary().filter(|binary| binary.subtype == BinarySubtype::Uuid);
    let Some(expected) = binary.and_then(|binary| Uuid::from_slice(binary.bytes).ok()) else {
        return Err(fail(Cause::TYPE_MISMATCH, "the UUID of a collection must be 16 bytes of binary subtype 4"));
    };

    let catalog = request.service.read_catalog(&request.context, Need::Inspect(db, None)).await?;
    let consensus = request.service.cluster.consensus()?;
    let id = catalog.primary_index(db.as_str(), col.as_str());
    if id.map(|id| catalog_uuid(consensus.cluster(), id)) == Some(expected) {
        return Ok(());
    }
    Err(fail(Cause::UUID_MISMATCH, format!("{db}.{col} does not have the UUID {expected}: see listCollections")))
}
