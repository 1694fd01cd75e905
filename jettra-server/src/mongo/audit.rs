//! Records the denials and exports of the MongoDB port in the audit log.
//!
//! The protocol has no export command, so a `find` counts as an export if its client has named itself a dump tool.

use std::sync::atomic::Ordering;

use bson::RawBsonRef;

use super::client::Client;
use super::failure::Cause;
use super::fields::Fields;
use crate::cluster::{Actor, Cluster, Protocol};
use crate::error::Error;
use crate::state::Audit;

/// The application names of the tools that copy whole collections.
const EXPORT_TOOLS: [&str; 3] = ["mongodump", "mongoexport", "jettra-shell migrate"];

pub fn actor<'a>(client: &Client, user: &'a str) -> Actor<'a> {
    Actor { user, address: Some(client.origin.address), protocol: Protocol::Mongo }
}

/// Inspects a finished command of `user`, which is empty without a login.
pub fn command(cluster: &Cluster, client: &Client, user: &str, fields: &Fields<'_>, error: Option<&Error>) {
    let Some((name, _)) = fields.first() else { return };
    if let Some(error) = error.filter(|error| Cause::of(error) == Cause::UNAUTHORIZED) {
        return cluster.record_access(actor(client, user).denial(&format!("{name} {}", target(fields)), error));
    }

    match name {
        "hello" | "isMaster" | "ismaster" if application(fields).is_some_and(|name| EXPORT_TOOLS.contains(&name)) => {
            client.is_export_tool.store(true, Ordering::Relaxed);
        }
        "find" if client.is_export_tool.load(Ordering::Relaxed) && !user.is_empty() => {
            let outcome = error.map_or(Audit::OK, |error| error.code().as_str());
            cluster.record_access(actor(client, user).export("export", &target(fields), outcome));
        }
        _ => {}
    }
}

fn application<'a>(handshake: &Fields<'a>) -> Option<&'a str> {
    handshake.get("client")?.as_document()?.get_document("application").ok()?.get_str("name").ok()
}

/// The database of a command, and the collection or user that it names.
fn target(fields: &Fields<'_>) -> String {
    let parts = [fields.get("$db"), fields.first().map(|(_, value)| value)];
    parts.into_iter().flatten().filter_map(RawBsonRef::as_str).collect::<Vec<_>>().join("/")
}
