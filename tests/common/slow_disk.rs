//! Slow disks: an `LD_PRELOAD` library that delays `fsync` and `fdatasync`.

use std::path::PathBuf;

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

/// Returns the path of the library, compiling it with `cc` on first use.
///
/// Set `LD_PRELOAD` to this path and `SLOW_FSYNC_FILE` to a file that contains a delay in milliseconds. The file is read
/// on every sync, so the delay can change while the process runs. A missing or empty file means no delay.
/// `SLOW_FSYNC_PATH` limits the delay to the files whose path contains its value.
pub fn slow_fsync_library() -> PathBuf {
    compile(SOURCE)
}
