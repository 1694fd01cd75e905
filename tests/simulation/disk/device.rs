//! The latency and the errors of a disk, and the access of one process to it.

use std::fmt::{self, Display};
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use jettra_server::environment::{InlineDelay, Inspect, Resource};
use nix::errno::Errno;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use tokio::sync::watch;

use super::restart;
use super::volume::{Inode, Node, Volume};
use crate::world::{Failure, Hardware, Rng};

pub const TOTAL_BYTES: u64 = 100 << 30;
/// The share of computations whose thread is scheduled late, so that other tasks overtake them.
const LATE_THREAD_PERCENT: u64 = 10;
const LATE_THREAD_MS: RangeInclusive<u64> = 1..=3;
/// The share of late computations while the threads are busy.
const BUSY_THREAD_PERCENT: u64 = 40;

pub struct Device {
    hardware: Hardware,
    sync_latency: RangeInclusive<u64>,
    pub rng: Rng,
    pub is_hung: watch::Sender<bool>,
    pub state: Mutex<DeviceState>,
}

#[derive(Default)]
pub struct DeviceState {
    pub volume: Volume,
    /// The number of the boot whose process is running.
    pub process: Option<u64>,
    boots: u64,
    pub extra_latency: Duration,
    pub max_thread_wait: Option<Duration>,
    /// The milliseconds that a batch of log entries takes to apply.
    pub apply_delay: Option<RangeInclusive<u64>>,
    /// The commands that contain this text take this long to apply.
    pub slow_commands: Option<(&'static str, Duration)>,
    pub free_bytes: Option<u64>,
    /// The writes that succeed before the device fails.
    pub writes_left: Option<u64>,
    pub has_failed: bool,
    /// The node of the current process, once it has started.
    pub node: Option<Weak<dyn Inspect>>,
}

impl Device {
    pub fn new(hardware: Hardware, sync_latency: RangeInclusive<u64>) -> Device {
        let rng = hardware.rng.fork("disk");
        Device { hardware, sync_latency, rng, is_hung: watch::Sender::new(false), state: Mutex::default() }
    }
}

/// The access of one process. Every operation fails after its end, so its destructors cannot change the disk.
#[derive(Clone)]
pub struct Handle {
    device: Arc<Device>,
    boot: u64,
}

type Access<'a> = io::Result<MappedMutexGuard<'a, Volume>>;

impl Handle {
    pub fn attach(device: &Arc<Device>) -> Handle {
        let mut state = device.state.lock();
        assert!(state.process.is_none(), "the previous process still has the disk");

        state.boots += 1;
        state.process = Some(state.boots);
        state.writes_left = None;
        state.has_failed = false;
        state.node = None;
        Handle { device: device.clone(), boot: state.boots }
    }

    fn state(&self) -> io::Result<MutexGuard<'_, DeviceState>> {
        let state = self.device.state.lock();
        if state.process == Some(self.boot) { Ok(state) } else { Err(io::Error::other("the process has ended")) }
    }

    /// The volume, for an operation that does not reach the device.
    pub fn cached(&self) -> Access<'_> {
        Ok(MutexGuard::map(self.state()?, |state| &mut state.volume))
    }

    /// The volume, for one write that needs no space.
    pub fn update(&self) -> Access<'_> {
        let mut state = self.state()?;
        self.check(|| restart::check(&state.volume));

        if state.writes_left == Some(0) {
            state.has_failed = true;
            return Err(Errno::EIO.into());
        }

        state.writes_left = state.writes_left.map(|left| left - 1);
        Ok(MutexGuard::map(state, |state| &mut state.volume))
    }

    /// The volume, for one write that needs space.
    pub fn allocate(&self) -> Access<'_> {
        if self.free_bytes() == 0 { Err(Errno::ENOSPC.into()) } else { self.update() }
    }

    /// Opens `path`, and creates it as `empty` if it is missing.
    pub fn open(&self, path: &Path, empty: Node) -> io::Result<Inode> {
        let found = self.cached()?.find(path);
        found.or_else(|_| self.allocate()?.create(path, empty))
    }

    pub fn set_node(&self, node: Weak<dyn Inspect>) {
        self.device.state.lock().node = Some(node);
    }

    pub fn free_bytes(&self) -> u64 {
        self.device.state.lock().free_bytes.unwrap_or(TOTAL_BYTES / 4 * 3)
    }

    /// Takes as long as one sync.
    pub async fn wait_for_sync(&self) {
        let device = &self.device;
        let latency = device.rng.millis(device.sync_latency.clone()) + device.state.lock().extra_latency;
        tokio::time::sleep(latency).await;

        let mut is_hung = device.is_hung.subscribe();
        is_hung.wait_for(|is_hung| !is_hung).await.unwrap();
    }

    /// How long a computation waits for its thread, if at all.
    fn draw_thread_wait(&self) -> Option<Duration> {
        let rng = self.rng();
        match self.device.state.lock().max_thread_wait {
            Some(max) => rng.percent(BUSY_THREAD_PERCENT).then(|| rng.millis(1..=max.as_millis() as u64)),
            None => rng.percent(LATE_THREAD_PERCENT).then(|| rng.millis(LATE_THREAD_MS)),
        }
    }

    pub fn rng(&self) -> &Rng {
        &self.device.rng
    }

    /// The machine, unless its history is not the cluster's.
    pub fn member(&self) -> Option<&Hardware> {
        Some(&self.device.hardware).filter(|hardware| !hardware.trace.is_diverged(hardware.id))
    }

    /// Fails the run if `verdict` is an error. Scenarios and finales may damage a disk, so only runs with a ledger are checked.
    pub fn check(&self, verdict: impl FnOnce() -> Result<(), Failure>) {
        if let Some(member) = self.member().filter(|member| member.ledger.is_started())
            && let Err(violation) = verdict()
        {
            member.trace.fail(violation.check, format!("{}: {}", member.name, violation.message));
        }
    }

    pub fn hardware(&self) -> &Hardware {
        &self.device.hardware
    }

    /// Adds an event to the trace. Faults can be aimed at it.
    pub fn record(&self, kind: &'static str, detail: impl Display) {
        let hardware = &self.device.hardware;
        hardware.trace.record(Some(hardware.id), kind, detail);
    }
}

impl InlineDelay for Handle {
    fn wait(&self, resource: Resource) -> BoxFuture<'static, ()> {
        match resource {
            Resource::Disk => {
                let handle = self.clone();
                async move { handle.wait_for_sync().await }.boxed()
            }
            Resource::Processor => match self.draw_thread_wait() {
                Some(delay) => async move { tokio::time::sleep(delay).await }.boxed(),
                None => std::future::ready(()).boxed(),
            },
        }
    }

    fn apply_delay(&self) -> Option<Duration> {
        let range = self.device.state.lock().apply_delay.clone()?;
        Some(self.rng().millis(range))
    }

    fn command_time(&self, command: &[u8]) -> Duration {
        match self.device.state.lock().slow_commands {
            Some((text, time)) if String::from_utf8_lossy(command).contains(text) => time,
            _ => Duration::ZERO,
        }
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "the disk of {}", self.device.hardware.name)
    }
}
