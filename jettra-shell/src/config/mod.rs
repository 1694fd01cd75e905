//! Connection settings, from the command line and from `config.toml`.

mod connections;
pub mod migration;
mod options;
pub mod secrets;

pub use connections::{Connections, EXAMPLE};
pub use options::{ConnectionOptions, DEFAULT_URL, Password, TlsFiles};
