//! Runs a test in its own Linux namespaces.
//!
//! The harness creates network devices, small file systems and processes that may be frozen. They must not disturb the
//! host, and must disappear however the test ends. A test therefore runs its own binary again in new network, mount and PID
//! namespaces, which the kernel destroys when that process exits. Without root, it also creates a user namespace. If that
//! is not allowed either, the test fails.

use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Command, Stdio};

use crate::common::process;

/// The environment variable that marks the process inside the namespaces.
const INSIDE: &str = "JETTRA_FAULTS_APART";

/// The arguments of `unshare`. The harness becomes PID 1, so its exit kills all nodes, even frozen ones.
const NAMESPACES: [&str; 6] = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// The arguments of `ip` that enable 127.0.0.1 in a new network namespace.
const LOOPBACK: [&str; 4] = ["link", "set", "lo", "up"];

/// Whether this process is the one inside the namespaces.
fn is_apart() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// Runs `body` in new namespaces. `test` must be the full path of the calling test.
pub fn run(test: &str, body: impl AsyncFnOnce()) {
    if is_apart() {
        end_with_who_began_this();
        // libfaketime leaves files in /dev/shm when its process is killed.
        mount_shared_memory();
        process::command("ip").args(LOOPBACK).status().expect("ip is needed for this test: install iproute2");
        on_a_runtime(body);
        return;
    }
    let (output, input) = std::io::pipe().unwrap();
    let mut inside = unshare()
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", test, "--include-ignored", "--nocapture", "--test-threads=1"])
        .env(INSIDE, "1")
        .stdin(Stdio::piped())
        .stdout(input.try_clone().unwrap())
        .stderr(input)
        .spawn()
        .expect("unshare is needed for this test: install util-linux");
    let mut has_run = false;
    for line in BufReader::new(output).lines() {
        let line = line.unwrap();
        has_run |= line.contains("1 passed");
        println!("{line}");
    }
    let status = inside.wait().unwrap();
    assert!(status.success(), "the test failed or could not create its namespaces, see above: {status}");
    assert!(has_run, "there is no test named {test}");
}

fn unshare() -> Command {
    let user: &[&str] = if nix::unistd::geteuid().is_root() { &[] } else { &["--user", "--map-root-user"] };
    let mut command = Command::new("unshare");
    command.args(user).args(NAMESPACES);
    command
}

fn on_a_runtime(body: impl AsyncFnOnce()) {
    tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap().block_on(body());
}

/// Exits this process, and with it the namespaces, when the outer process dies and thereby closes standard input.
fn end_with_who_began_this() {
    std::thread::spawn(|| {
        std::io::stdin().read_to_end(&mut Vec::new()).ok();
        std::process::exit(1);
    });
}

fn mount_shared_memory() {
    let mounted = process::command("mount").args(["-t", "tmpfs", "tmpfs", "/dev/shm"]).status();
    assert!(mounted.is_ok_and(|status| status.success()), "cannot mount a tmpfs on /dev/shm");
}
