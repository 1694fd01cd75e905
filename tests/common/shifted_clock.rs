//! A wall clock that a test sets: an `LD_PRELOAD` library that adds the seconds in a shared file.

use std::os::unix::fs::FileExt as _;

use super::node::Node;
use super::preload::{self, compile};
use super::process;
use super::programs::program;

const SOURCE: &str = r#"
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static volatile long long *shift;

__attribute__((constructor)) static void map_shift(void) {
    shift = mmap(0, sizeof *shift, PROT_READ, MAP_SHARED, open(getenv("CLOCK_SHIFT_FILE"), O_RDONLY), 0);
    if (shift == MAP_FAILED) abort();
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_REALTIME && shift) time->tv_sec += *shift;
    return result;
}
"#;

/// The common wall clock of some nodes.
pub struct ShiftedClock(tempfile::NamedTempFile);

impl ShiftedClock {
    /// Restarts the nodes with a clock that is correct at first.
    pub async fn install(nodes: &mut [Node]) -> ShiftedClock {
        let clock = ShiftedClock(tempfile::NamedTempFile::new().unwrap());
        clock.shift(0);

        for node in nodes {
            node.preload(compile(SOURCE));
            node.set_env("CLOCK_SHIFT_FILE", clock.0.path().to_str().unwrap());
            node.restart().await;
        }
        clock
    }

    /// The server program under this clock, for an offline command.
    pub fn command(&self) -> tokio::process::Command {
        let mut command = process::async_command(program());
        command.envs(preload::variables(&[compile(SOURCE)])).env("CLOCK_SHIFT_FILE", self.0.path());
        command
    }

    /// Sets the offset from the true time.
    pub fn shift(&self, seconds: i64) {
        self.0.as_file().write_all_at(&seconds.to_ne_bytes(), 0).unwrap();
    }
}
