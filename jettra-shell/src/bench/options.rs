//! The command line of `jettra-shell bench`.

use clap::{Args, ValueEnum};

use crate::config::{DEFAULT_URL, Password, TlsFiles};
use crate::output::Format;

use super::closed_loop::Mode;

/// What to measure, and how.
#[derive(Debug, Clone, Args)]
pub struct BenchOptions {
    /// Nodes to ask, several times or separated by ','; the clients are dealt out to them in turn
    #[arg(long, value_delimiter = ',', default_value = DEFAULT_URL)]
    pub url: Vec<String>,

    /// How many clients at once; one measurement for each number
    #[arg(long, value_delimiter = ',', default_value = "1,16,64", value_parser = clap::value_parser!(u16).range(1..=4096))]
    pub clients: Vec<u16>,

    /// How long each measurement lasts, in seconds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub seconds: u64,

    /// How long the load runs before each measurement without being counted, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    pub warm_up: u64,

    /// How large each document is, about, in bytes
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(64..=1_048_576))]
    pub size: u32,

    /// What the clients do [default: puts, then gets]
    #[arg(long, value_enum)]
    pub mode: Option<Mode>,

    /// What gets promise: the newest that was acknowledged, as a majority or the leader's lease confirms, or what the
    /// asked node has
    #[arg(long, value_parser = ["linearizable", "lease", "local"], default_value = "linearizable")]
    pub consistency: String,

    /// How many different documents there are
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub keys: u32,

    /// A stream of bulk writes instead, with a row every few seconds of each node's memory and disk
    #[arg(long, value_enum, conflicts_with_all = ["mode", "seconds", "warm_up", "consistency"])]
    pub workload: Option<Workload>,

    /// With --workload: how many documents to write
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub documents: u64,

    /// With --workload: how many documents a request has
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub batch: u64,

    /// With --workload: seconds between rows
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub every: u64,

    /// With --workload load: ids in no order, instead of ascending
    #[arg(long, requires = "workload")]
    pub scattered: bool,

    /// Leave the documents there
    #[arg(long)]
    pub keep: bool,

    /// Use the documents that an earlier run with --keep and as many --keys has left in this collection
    #[arg(long, value_name = "COLLECTION", value_parser = own_collection, requires = "keep", conflicts_with = "workload")]
    pub again: Option<String>,

    /// The database to use; a collection is made in it, and deleted at the end unless --keep is given
    #[arg(long, default_value = "bench")]
    pub db: String,

    /// The user to connect as
    #[arg(short, long, env = "JETTRA_USER")]
    pub user: Option<String>,

    /// Where the user's password comes from.
    #[command(flatten)]
    pub password: Password,

    /// Whom to believe by https.
    #[command(flatten)]
    pub tls: TlsFiles,

    /// How to print results
    #[arg(short, long, value_enum, default_value_t)]
    pub format: Format,
}

/// What the names of the collections begin with that are made here.
pub const OWN: &str = "load-";

/// Nobody's real documents are written over by a slip.
fn own_collection(name: &str) -> Result<String, String> {
    if name.starts_with(OWN) {
        return Ok(name.to_owned());
    }
    Err(format!("name the collection of an earlier run, which begins with {OWN}"))
}

/// What a stream of bulk writes writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Workload {
    /// Each document is new
    Load,
    /// The same few (--keys) over and over, in turn
    Overwrite,
}
