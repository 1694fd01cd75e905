//! Authentication, authorization, TLS and calls between nodes.

mod auth;
mod legacy_restore;
mod peers;
mod rotation;
mod tls;
mod tls_failures;
mod users;
