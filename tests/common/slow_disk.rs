//! Slow disks: an `LD_PRELOAD` library that delays `fsync` and `fdatasync`.

use std::path::{Path, PathBuf};

use super::node::Node;
use super::preload::compile;

const SOURCE: &str = r#"
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int is_slow(int fd) {
    const char *part = getenv("SLOW_FSYNC_PATH");
    char link[32], path[4096] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return !part || (readlink(link, path, sizeof path - 1) > 0 && strstr(path, part));
}

static void delay(void) {
    const char *path = getenv("SLOW_FSYNC_FILE");
    char text[16] = {0};
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) return;
    long ms = read(file, text, sizeof text - 1) > 0 ? atol(text) : 0;
    close(file);
    struct timespec left = {ms / 1000, ms % 1000 * 1000000};
    while (ms > 0 && nanosleep(&left, &left) != 0 && errno == EINTR) {}
}

int fsync(int fd) { if (is_slow(fd)) delay(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { if (is_slow(fd)) delay(); return syscall(SYS_fdatasync, fd); }
"#;

/// Controls the duration of a node's syncs, also while the node runs.
///
/// The node's variable `SLOW_FSYNC_PATH` limits the delay to the files whose path contains its value.
pub struct SlowDisk {
    /// Holds the delay in milliseconds, and is read on every sync. A missing or empty file means no delay.
    delay_file: PathBuf,
}

impl SlowDisk {
    /// Gives a node such a disk from its next start, at first without a delay.
    pub fn install(node: &mut Node) -> SlowDisk {
        let disk = SlowDisk::in_dir(node.dir());
        node.preload(compile(SOURCE));
        node.set_env("SLOW_FSYNC_FILE", disk.delay_file.to_str().unwrap());
        disk
    }

    /// The disk that was installed for the node with this directory.
    pub fn in_dir(dir: &Path) -> SlowDisk {
        SlowDisk { delay_file: dir.join("fsync-ms") }
    }

    pub fn set_delay_ms(&self, milliseconds: u64) {
        std::fs::write(&self.delay_file, milliseconds.to_string()).unwrap();
    }

    /// Makes each further sync outlast the test.
    pub fn hang(&self) {
        self.set_delay_ms(600_000);
    }
}
