//! Facilities of the machine that some tests need. Each one panics if it is unavailable, so a test that uses it is
//! marked `#[ignore = "needs …"]`.

use std::path::{Path, PathBuf};

use super::{Node, process};

/// A tmpfs of a fixed size. Mounting it needs root.
pub struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    pub fn new(mebibytes: u32) -> SmallDisk {
        let dir = tempfile::tempdir().unwrap();
        let options = format!("size={mebibytes}m,mode=0700");
        let output =
            process::command("mount").args(["-t", "tmpfs", "-o", &options, "tmpfs"]).arg(dir.path()).output().unwrap();
        assert!(output.status.success(), "cannot mount a tmpfs: {}", String::from_utf8_lossy(&output.stderr));
        SmallDisk(dir)
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Free space in bytes.
    #[allow(clippy::useless_conversion, reason = "the number of blocks has 32 bits on macOS")]
    pub fn free(&self) -> u64 {
        let disk = nix::sys::statvfs::statvfs(self.path()).unwrap();
        u64::from(disk.blocks_available()) * disk.fragment_size()
    }

    /// Writes a filler file that leaves `left` KiB free.
    pub fn fill(&self, left: u64) {
        let filler = vec![0; usize::try_from(self.free().saturating_sub(left << 10)).unwrap()];
        std::fs::write(self.path().join("filler"), filler).unwrap();
    }

    /// Removes the filler file.
    pub fn empty(&self) {
        std::fs::remove_file(self.path().join("filler")).unwrap();
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Unmount lazily, because a node that is being killed may still have open files.
        drop(process::command("umount").arg("-l").arg(self.path()).status());
    }
}

/// The path of libfaketime, which gives a process a different clock.
pub fn faketime() -> PathBuf {
    ["x86_64-linux-gnu", "aarch64-linux-gnu", "faketime", "."]
        .map(|arch| Path::new("/usr/lib").join(arch).join("faketime/libfaketimeMT.so.1"))
        .into_iter()
        .find(|path| path.exists())
        .expect("libfaketime is missing: install the package libfaketime")
}

/// Shifts a node's wall clock, from its next start, by the offset in `file`, such as `+1d`. It may change at any time.
pub fn follow_clock_file(node: &mut Node, file: &Path) {
    node.preload(faketime());
    node.set_env("FAKETIME_TIMESTAMP_FILE", file.to_str().unwrap());
    for name in ["FAKETIME_NO_CACHE", "FAKETIME_DONT_FAKE_MONOTONIC", "DONT_FAKE_MONOTONIC"] {
        node.set_env(name, "1");
    }
}

/// Panics unless the test runs as root.
pub fn require_root() {
    assert!(nix::unistd::geteuid().is_root(), "this test must run as root");
}
