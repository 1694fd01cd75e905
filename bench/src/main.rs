//! The load generator of `bench/run`. It runs on one thread, because it shares the machine with the nodes.
//!
//! # Layout
//!
//! - `workload`: the operations; `documents`: their data
//! - `drivers`: a minimal client for each protocol
//! - `prepare`: loads the data; `measure`: runs the closed loop
//! - `locks`: contenders for one lock
//! - `relay`: a proxy that delays traffic between nodes

// Shared with `jettra-shell bench`, so that both count in the same way.
#[path = "../../jettra-shell/src/bench/closed_loop/mod.rs"]
mod closed_loop;
mod documents;
mod drivers;
mod locks;
mod measure;
mod prepare;
mod relay;
mod workload;

use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Parser, ValueEnum};
use serde_json::Value;

use drivers::{Driver, Etcd, Http, Mongo, Postgres};
use workload::Workload;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The load generator of bench/run
#[derive(Debug, Parser)]
#[command(version)]
enum Command {
    /// Create the documents and indexes that a workload needs
    Prepare {
        #[command(flatten)]
        target: Target,
        /// Fill the queue up to this many new jobs
        #[arg(long, default_value_t = 10_000)]
        jobs: u64,
    },
    /// Run a workload, check every reply, and print the result as JSON
    Measure {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        load: measure::Load,
    },
    /// Pass one lock among contenders, and print the result as JSON
    Locks(locks::Contention),
    /// Send one MongoDB command to the admin database and print the reply as JSON
    Admin {
        address: SocketAddr,
        /// The command as a JSON object
        command: String,
    },
    /// Forward connections, with a delay in each direction
    Relay {
        listen: SocketAddr,
        destination: SocketAddr,
        /// The one-way delay in milliseconds
        delay_ms: u64,
    },
}

#[derive(Debug, Args)]
struct Target {
    protocol: Protocol,
    workload: Workload,
    /// The nodes as ip:port; connections are distributed among them in turn
    #[arg(required = true)]
    addresses: Vec<SocketAddr>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Protocol {
    Http,
    Mongo,
    Etcd,
    Postgres,
}

/// What to do once the protocol is known.
enum Action {
    Prepare { jobs: u64 },
    Measure(measure::Load),
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run(Command::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(command: Command) -> Result<()> {
    let (target, action) = match command {
        Command::Prepare { target, jobs } => (target, Action::Prepare { jobs }),
        Command::Measure { target, load } => (target, Action::Measure(load)),
        Command::Locks(contention) => {
            println!("{}", locks::run(contention).await?);
            return Ok(());
        }
        Command::Admin { address, command } => {
            let command: Value = serde_json::from_str(&command)?;
            println!("{}", Mongo::connect(address).await?.admin(&command).await?);
            return Ok(());
        }
        Command::Relay { listen, destination, delay_ms } => {
            return relay::serve(listen, destination, Duration::from_millis(delay_ms)).await;
        }
    };
    match target.protocol {
        Protocol::Http => act::<Http>(&target, action).await,
        Protocol::Mongo => act::<Mongo>(&target, action).await,
        Protocol::Etcd => act::<Etcd>(&target, action).await,
        Protocol::Postgres => act::<Postgres>(&target, action).await,
    }
}

async fn act<D: Driver>(target: &Target, action: Action) -> Result<()> {
    match action {
        Action::Prepare { jobs } => prepare::run(D::connect(target.addresses[0]).await?, target.workload, jobs).await,
        Action::Measure(load) => {
            println!("{}", measure::run::<D>(&target.addresses, target.workload, &load).await?);
            Ok(())
        }
    }
}
