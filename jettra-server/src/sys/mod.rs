//! Operating system services and small utilities with no knowledge of the database.

pub mod age_key;
pub mod blocking;
pub mod checksummed;
pub mod clock;
pub mod environment;
pub mod fatal;
pub mod fd_limit;
pub mod files;
pub mod host_metrics;
pub mod latencies;
pub mod linux;
pub mod log_level;
pub mod log_limiter;
pub mod opaque;
pub mod permissions;
pub(crate) mod plural;
pub mod random;
pub mod s3;
pub mod scheduler;
pub mod secret_file;
pub mod signals;
pub mod stdio;
pub mod supervise;
pub mod task;
pub(crate) mod text_file;
pub mod window_counter;
