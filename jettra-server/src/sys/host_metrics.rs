//! Metrics of the node's machine: CPU, memory and the disk that holds the data directory.

#![allow(clippy::disallowed_methods, reason = "a node reaches the system calls here through its environment")]

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use jettra_client::wire::MachineMetrics;
use nix::sys::resource::{Resource, UsageWho, getrlimit, getrusage};
use parking_lot::Mutex;
use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate, System};

/// How long a sample is cached. CPU usage is the average between two samples.
const SAMPLE_TTL: Duration = Duration::from_secs(1);

/// Samples the machine's metrics at most once per second.
pub struct HostMetrics {
    /// The directory whose disk is measured, with symbolic links resolved.
    data_dir: PathBuf,
    /// Locked during sampling, so that concurrent callers share one sample.
    state: Mutex<State>,
}

struct State {
    /// Only CPU and memory data is loaded, because the process list would take megabytes. `None` if the system provides
    /// no data.
    system: Option<System>,
    /// The latest sample and its time.
    last: Option<(Instant, MachineMetrics)>,
}

impl HostMetrics {
    /// A sampler for the machine and for the disk that holds `data_dir`.
    pub fn new(data_dir: &Path) -> Self {
        let data_dir = data_dir.canonicalize().unwrap_or_else(|_| data_dir.to_owned());
        HostMetrics { data_dir, state: Mutex::new(State { system: System::new().ok(), last: None }) }
    }

    /// Returns a sample that is at most a second old. `latency` is left at 0 for the caller to fill in.
    ///
    /// This reads system files and may wait for the disk, so call it from a thread that may block.
    pub fn sample(&self) -> MachineMetrics {
        let mut state = self.state.lock();
        if let Some((taken, metrics)) = &state.last
            && taken.elapsed() < SAMPLE_TTL
        {
            return metrics.clone();
        }
        let metrics = self.measure(state.system.as_mut());
        state.last = Some((Instant::now(), metrics.clone()));
        metrics
    }

    fn measure(&self, system: Option<&mut System>) -> MachineMetrics {
        let (disk_total, disk_free) = disk_space(&self.data_dir).unwrap_or_default();
        let mut metrics = MachineMetrics {
            disk_total,
            disk_free,
            disk_used: disk_total.saturating_sub(disk_free),
            available_processors: std::thread::available_parallelism().map_or(1, |count| count.get() as u64),
            os_name: System::name().unwrap_or_else(|_| std::env::consts::OS.to_owned()),
            os_version: System::os_version().unwrap_or_default(),
            ..MachineMetrics::default()
        };
        if let Some(system) = system {
            system.refresh_memory();
            system.refresh_cpu_usage();
            metrics.cpu_usage = one_decimal(f64::from(system.global_cpu_usage()));
            metrics.ram_total = system.total_memory();
            metrics.ram_free = system.available_memory();
            metrics.ram_used = metrics.ram_total.saturating_sub(metrics.ram_free);
        }
        metrics.ram_usage = percent(metrics.ram_used, metrics.ram_total);
        metrics.disk_usage = percent(metrics.disk_used, metrics.disk_total);
        metrics.ram_total_str = format_size(metrics.ram_total);
        metrics.ram_used_str = format_size(metrics.ram_used);
        metrics.ram_free_str = format_size(metrics.ram_free);
        metrics.disk_total_str = format_size(metrics.disk_total);
        metrics.disk_used_str = format_size(metrics.disk_used);
        metrics.disk_free_str = format_size(metrics.disk_free);
        metrics
    }
}

/// The total size of the disk that holds `dir` and the space available to this user, in bytes. Returns `None` if the
/// system does not report them. May block.
pub fn disk_space(dir: &Path) -> Option<(u64, u64)> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some((disk.f_blocks.saturating_mul(disk.f_frsize), disk.f_bavail.saturating_mul(disk.f_frsize)))
}

/// The memory that this process may use: the least of the machine's, its control group's and its `RLIMIT_DATA`.
pub fn memory_limit() -> Option<usize> {
    let (mut system, pid) = (System::new().ok()?, Pid::from_u32(std::process::id()));
    system.refresh_memory();
    system.refresh_processes_specifics(
        ProcessesToUpdate::Some(&[pid]),
        false,
        ProcessRefreshKind::nothing().without_tasks(),
    );
    let group = system.process(pid).and_then(|process| process.cgroup_limits()).map(|limits| limits.total_memory);
    let data = getrlimit(Resource::RLIMIT_DATA).ok().map(|(soft, _)| soft);
    group.into_iter().chain(data).fold(system.total_memory(), u64::min).try_into().ok()
}

/// The page faults of this process that have needed I/O.
pub fn major_page_faults() -> Option<u64> {
    getrusage(UsageWho::RUSAGE_SELF).ok()?.major_page_faults().try_into().ok()
}

fn percent(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { one_decimal(part as f64 * 100.0 / whole as f64) }
}

fn one_decimal(number: f64) -> f64 {
    (number * 10.0).round() / 10.0
}

/// Formats a size as JettraDBVM's clients expect it, such as `5.3 GB`. The units are powers of 1024.
fn format_size(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["KB", "MB", "GB", "TB", "PB"];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let mut size = bytes as f64 / 1024.0;
    let mut unit = 0;
    // A value that would round to 1024.0 moves to the next unit.
    while size >= 1023.95 && unit + 1 < UNITS.len() {
        size /= 1024.0;
        unit += 1;
    }
    format!("{size:.1} {}", UNITS[unit])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_has_plausible_figures() {
        let metrics = HostMetrics::new(&std::env::temp_dir()).sample();
        assert!(metrics.ram_total > 0 && metrics.ram_used <= metrics.ram_total);
        assert!(metrics.disk_used <= metrics.disk_total);
        assert!((0.0..=100.0).contains(&metrics.ram_usage) && (0.0..=100.0).contains(&metrics.disk_usage));
        assert!(metrics.available_processors >= 1);
    }

    #[test]
    fn sizes_and_percentages_are_short() {
        let said =
            [(0, "0 B"), (1023, "1023 B"), (1024, "1.0 KB"), (5_690_831_668, "5.3 GB"), ((1 << 30) - 1, "1.0 GB")];
        for (bytes, text) in said {
            assert_eq!(format_size(bytes), text);
        }
        assert!(format_size(u64::MAX).ends_with(" PB"));
        assert_eq!((percent(1, 3), percent(2, 3), percent(1, 0)), (33.3, 66.7, 0.0));
    }

    #[test]
    fn within_a_second_the_same_sample_is_given() {
        let machine = HostMetrics::new(Path::new("."));
        assert_eq!(machine.sample(), machine.sample());
    }
}
