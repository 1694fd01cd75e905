//! The harness in namespaces of its own.
//!
//! What it makes (network devices, small disks, processes that may be frozen at the moment) must be gone when it ends,
//! however it ends, and must be in nobody's way meanwhile. So a test runs its own program again in new namespaces for
//! network, mounts and processes: the kernel takes all that with the process that they were made for. Without root it
//! tries to be root in a user namespace. If that is not allowed either, the test fails.

use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Command, Stdio};

/// Set for the program inside.
const INSIDE: &str = "JETTRA_FAULTS_APART";

/// What makes the namespaces. Frozen nodes die with the first process of theirs, which is the harness.
const NAMESPACES: [&str; 6] = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// What makes 127.0.0.1 of a new namespace work, as arguments of `ip`.
const LOOPBACK: [&str; 4] = ["link", "set", "lo", "up"];

/// Whether this process has namespaces of its own, in which it is root.
fn is_apart() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// Runs `body`, which is the test `test` (its whole path), in namespaces of their own.
pub fn run(test: &str, body: impl AsyncFnOnce()) {
    if is_apart() {
        end_with_who_began_this();
        // Clocks that are wrong leave files there when their process is killed.
        mount_shared_memory();
        Command::new("ip").args(LOOPBACK).status().expect("ip is needed for this test: install iproute2");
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

/// Ends this process, and so all in its namespaces, once the process outside is gone.
fn end_with_who_began_this() {
    std::thread::spawn(|| {
        std::io::stdin().read_to_end(&mut Vec::new()).ok();
        std::process::exit(1);
    });
}

fn mount_shared_memory() {
    let mounted = Command::new("mount").args(["-t", "tmpfs", "tmpfs", "/dev/shm"]).status();
    assert!(mounted.is_ok_and(|status| status.success()), "cannot mount a tmpfs on /dev/shm");
}
