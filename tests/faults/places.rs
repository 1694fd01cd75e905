//! The special disks and clocks of individual nodes: small disks, slow disks, and a clock that can jump.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::common::{Node, SlowDisk, faketime, process};
use crate::environment::{Environment, TIGHT_RESERVE_MIB};
use crate::workload::seed::Seed;

/// The size of the small disk in MiB, and how much is added for each minute of a run because the state grows.
const SMALL_MIB: u64 = 384;
const SMALL_GROWTH_MIB: u64 = 32;

/// The free space above the reserve in `tight-disks`, in MiB, and how much is added for each minute of a run.
const HEADROOM_MIB: u64 = 64;
const HEADROOM_GROWTH_MIB: u64 = 2;

pub struct Places {
    environment: Environment,
    disk_mebibytes: u64,
    /// The node whose disk a fault can fill.
    pub small_disk: usize,
    /// The node whose clock a fault can set.
    pub clock: Option<usize>,
    mounts: Vec<PathBuf>,
}

impl Places {
    /// Half of all runs have a clock that can be set, because it makes its node slow.
    pub fn choose(environment: Environment, nodes: usize, length: Duration, seed: &Seed) -> Places {
        let mut seed = seed.fork("places");
        let minutes = length.as_secs() / 60;
        let disk_mebibytes = match environment {
            Environment::TightDisks => TIGHT_RESERVE_MIB + HEADROOM_MIB + minutes * HEADROOM_GROWTH_MIB,
            _ => SMALL_MIB + minutes * SMALL_GROWTH_MIB,
        };
        let (small_disk, clock, with_clock) = (seed.below(nodes), seed.below(nodes), seed.chance(50));
        // The retention check compares the times of backups with the harness's clock.
        let with_clock = with_clock && environment != Environment::Bucket;
        Places { environment, disk_mebibytes, small_disk, clock: with_clock.then_some(clock), mounts: Vec::new() }
    }

    /// Equips a node that has not started yet.
    pub fn prepare(&mut self, place: usize, node: &mut Node) {
        if place == self.small_disk || self.environment == Environment::TightDisks {
            let disk = node.dir().join("data");
            mount(&disk, self.disk_mebibytes);
            self.mounts.push(disk);
        }
        if self.environment == Environment::SlowDisks {
            SlowDisk::install(node);
        }
        if self.clock == Some(place) {
            node.preload(faketime());
            let clock = clock_file(node.dir());
            std::fs::write(&clock, "+0").unwrap();
            node.set_env("FAKETIME_TIMESTAMP_FILE", clock.to_str().unwrap());
            // Without a cache, every look at the clock reads the file.
            let caching = if self.environment.is_paced() { "FAKETIME_CACHE_DURATION" } else { "FAKETIME_NO_CACHE" };
            // Monotonic clocks never jump.
            for name in [caching, "FAKETIME_DONT_FAKE_MONOTONIC", "DONT_FAKE_MONOTONIC"] {
                node.set_env(name, "1");
            }
        }
    }
}

impl Drop for Places {
    fn drop(&mut self) {
        // The run's directory cannot be removed while it contains a mount point.
        for disk in &self.mounts {
            drop(process::command("umount").arg("-l").arg(disk).status());
        }
    }
}

/// The file that holds the clock offset of the node in `dir`.
pub fn clock_file(dir: &Path) -> PathBuf {
    dir.join("clock")
}

fn mount(path: &Path, mebibytes: u64) {
    std::fs::create_dir_all(path).unwrap();
    let size = format!("size={mebibytes}m,mode=0700");
    let output = process::command("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(path).output().unwrap();
    assert!(output.status.success(), "cannot mount a tmpfs: {}", String::from_utf8_lossy(&output.stderr));
}
