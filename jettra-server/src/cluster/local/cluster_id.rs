//! Cluster ids. An id is a version 7 UUID, so every handshake carries the creation time of the caller's cluster.

use std::cmp::Ordering;

use uuid::{Builder, Uuid, Version};

use crate::sys::environment::Environment;

/// The id for a cluster that is created now.
pub fn generate(environment: &Environment) -> String {
    Builder::from_unix_timestamp_millis(environment.clock.now_ms(), &environment.random.bytes()).into_uuid().to_string()
}

/// Orders two clusters by creation, if their ids show it. Releases up to 0.2 generated random ids, which count as earlier.
pub fn creation_order(a: &str, b: &str) -> Option<Ordering> {
    let (a, b) = (Uuid::parse_str(a).ok()?, Uuid::parse_str(b).ok()?);
    match (a.get_version()?, b.get_version()?) {
        (Version::SortRand, Version::SortRand) => Some(a.cmp(&b)),
        (Version::Random, Version::SortRand) => Some(Ordering::Less),
        (Version::SortRand, Version::Random) => Some(Ordering::Greater),
        _ => None,
    }
}
