//! Everything that a node takes from the machine on which it runs.
//!
//! A node receives its [`Environment`] as an argument, so the simulator can run the same code with a simulated clock,
//! network and disk. The monotonic clock and the timers are those of the node's tokio runtime.

mod blocking;
mod clock;
mod disk;
mod host;
mod inspection;
mod network;
mod random;
mod tunables;

use std::sync::Arc;

pub use self::blocking::{Blocking, InlineDelay, Resource};
pub use self::clock::WallClock;
pub use self::disk::{DirectoryLease, DirectoryLock, Disk, InPlaceFile, SystemDisk};
pub use self::host::{Host, SystemHost};
pub use self::inspection::{Amounts, Inspect};
pub use self::network::{BoxSocket, ListeningSocket, Network, Socket, SocketOptions, SystemNetwork};
pub use self::random::Random;
pub use self::tunables::{SharedTunables, Tunables};

/// The machine of one node. Clones share it.
#[derive(Clone)]
pub struct Environment {
    pub clock: WallClock,
    pub random: Random,
    pub blocking: Blocking,
    pub network: Arc<dyn Network>,
    pub disk: Arc<dyn Disk>,
    pub host: Arc<dyn Host>,
    /// The highest feature level that the node supports.
    pub feature_level: u64,
    pub tunables: Tunables,
}

impl Environment {
    /// The machine on which this process runs.
    pub fn system() -> Self {
        Environment {
            clock: WallClock::system(),
            random: Random::system(),
            blocking: Blocking::Threads,
            network: Arc::new(SystemNetwork),
            disk: Arc::new(SystemDisk),
            host: Arc::new(SystemHost::default()),
            feature_level: crate::feature::supported(),
            tunables: Tunables::default(),
        }
    }
}

impl std::fmt::Debug for Environment {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Environment").finish_non_exhaustive()
    }
}
