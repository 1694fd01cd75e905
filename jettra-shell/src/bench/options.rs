//! The command line of `jettra-shell bench`.

use clap::{Args, ValueEnum};

use crate::config::{DEFAULT_URL, Password, TlsFiles};
use crate::output::Format;

use super::closed_loop::Mode;

/// The arguments of `bench`.
#[derive(Debug, Clone, Args)]
pub struct BenchOptions {
    /// Node URLs, repeated or comma-separated; clients are assigned to them round-robin
    #[arg(long, value_delimiter = ',', default_value = DEFAULT_URL)]
    pub url: Vec<String>,

    /// Numbers of concurrent clients; each number is a separate measurement
    #[arg(long, value_delimiter = ',', default_value = "1,16,64", value_parser = clap::value_parser!(u16).range(1..=4096))]
    pub clients: Vec<u16>,

    /// Duration of each measurement in seconds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub seconds: u64,

    /// Unmeasured warm-up before each measurement, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    pub warm_up: u64,

    /// Approximate document size in bytes
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(64..=1_048_576))]
    pub size: u32,

    /// Operations to measure [default: put, then get]
    #[arg(long, value_enum)]
    pub mode: Option<Mode>,

    /// Read consistency: confirmed by a majority (linearizable) or by the leader's lease, or the node's local state
    #[arg(long, value_parser = ["linearizable", "lease", "local"], default_value = "linearizable")]
    pub consistency: String,

    /// Number of distinct documents
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub keys: u32,

    /// Run bulk writes instead, and periodically report each node's memory and disk usage
    #[arg(long, value_enum, conflicts_with_all = ["mode", "seconds", "warm_up", "consistency"])]
    pub workload: Option<Workload>,

    /// With --workload: number of documents to write
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub documents: u64,

    /// With --workload: documents per request
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub batch: u64,

    /// With --workload: seconds between reports
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub every: u64,

    /// With --workload load: write ids in random instead of ascending order
    #[arg(long, requires = "workload")]
    pub scattered: bool,

    /// Do not delete the documents afterwards
    #[arg(long)]
    pub keep: bool,

    /// Reuse the collection of an earlier run that had --keep and the same --keys
    #[arg(long, value_name = "COLLECTION", value_parser = own_collection, requires = "keep", conflicts_with = "workload")]
    pub again: Option<String>,

    /// Database for the benchmark's collection, which is deleted afterwards unless --keep is given
    #[arg(long, default_value = "bench")]
    pub db: String,

    /// User to log in as
    #[arg(short, long, env = "JETTRA_USER")]
    pub user: Option<String>,

    /// The source of the user's password.
    #[command(flatten)]
    pub password: Password,

    /// The certificate files for `https` URLs.
    #[command(flatten)]
    pub tls: TlsFiles,

    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    pub format: Format,
}

/// The name prefix of the collections that the benchmark creates.
pub const COLLECTION_PREFIX: &str = "load-";

/// Accepts only a benchmark collection, so that a typo cannot overwrite real documents.
fn own_collection(name: &str) -> Result<String, String> {
    if name.starts_with(COLLECTION_PREFIX) {
        return Ok(name.to_owned());
    }
    Err(format!("expected the collection of an earlier run, whose name starts with {COLLECTION_PREFIX}"))
}

/// The kind of write in a bulk benchmark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Workload {
    /// Insert new documents
    Load,
    /// Repeatedly overwrite the same --keys documents
    Overwrite,
}
