//! The HTTP protocol: parses a request, calls [`crate::service`], and renders the result.
//!
//! - `conn`: the listener, connections and TLS
//! - `router`, `middleware`: find a request's route; check its origin, authenticate it and read its body
//! - `route`, `routes`: the route table, with one file of handlers per area
//! - `request`, `request_bodies`, `body`, `body_fields`, `upload`, `response`, `sse`: parsing and rendering
//! - `proxy`: requests that another node must serve
//! - `probes`: the separate port for probes
//! - `rpc`: calls from other nodes
//! - `request_ids`, `span`, `meter`: logging and metrics; `audit`: denials, logins and exports
//! - `cluster_feed`: the cluster status that the web UI follows
//! - `openapi`: the description of the API

mod app;
mod audit;
mod body;
mod body_fields;
mod cluster_feed;
mod conn;
mod fingerprint;
mod header_names;
mod meter;
mod middleware;
mod openapi;
mod probes;
mod proxy;
mod queued;
mod request;
mod request_bodies;
mod request_ids;
mod response;
mod route;
mod router;
mod routes;
mod rpc;
mod span;
mod sse;
mod upload;

pub use self::app::App;
pub use self::conn::server::serve;
pub use self::probes::serve_probes;
use self::route::{Access, Database};
