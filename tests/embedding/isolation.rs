//! Runs a test in a process of its own, and finds the resources that it leaks.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use crate::common::{LIMIT, TimedChild, eventually, process};

/// Set in the process that runs the body of a test.
const CHILD_VARIABLE: &str = "EMBEDDING_TEST_CHILD";

pub fn is_child() -> bool {
    std::env::var_os(CHILD_VARIABLE).is_some()
}

/// A command that runs only the current test, in which [`is_child`] is true.
pub fn child_command() -> Command {
    let mut command = process::command(std::env::current_exe().unwrap());
    command.args(["--exact", std::thread::current().name().unwrap(), "--nocapture", "--quiet"]);
    command.env(CHILD_VARIABLE, "1");
    command
}

/// Runs `test` in a new process, on a runtime with one thread. Nothing may print there, or panic on any thread.
pub fn in_own_process(test: impl Future<Output = ()>) {
    if is_child() {
        return tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(test);
    }

    // A node must ignore the variables of `jettra-server`, and those of the program's runtime.
    let variables = [("JETTRA_PORT", "not a port"), ("TOKIO_WORKER_THREADS", "0")];
    let output = TimedChild::spawn(child_command().envs(variables)).output();
    let report = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && errors.is_empty(), "{report}\n{errors}");
    assert!(report.trim_start().starts_with("running 1 test\n.\ntest result: ok. 1 passed"), "{report}");
}

/// The threads and descriptors of this process.
#[derive(Debug)]
pub struct Resources {
    /// Names by thread id.
    threads: BTreeMap<String, String>,
    /// Targets by descriptor.
    descriptors: BTreeMap<String, String>,
}

impl Resources {
    pub fn now() -> Resources {
        let threads = list("/proc/self/task", |path| std::fs::read_to_string(path.join("comm")).ok());
        let descriptors = list("/proc/self/fd", |path| Some(path.read_link().ok()?.display().to_string()));
        Resources { threads, descriptors }
    }

    /// The number of threads that have started since `earlier` and still run.
    pub fn threads_since(&self, earlier: &Resources) -> usize {
        self.threads.keys().filter(|id| !earlier.threads.contains_key(*id)).count()
    }

    pub fn has_descriptors_of(&self, other: &Resources) -> bool {
        self.descriptors == other.descriptors
    }

    /// Waits until the process has no other threads or descriptors than these. The kernel lists a thread for a moment after
    /// it was joined, and a client closes its connections when its runtime next runs.
    pub async fn assert_restored(&self) {
        eventually(LIMIT, "the node's threads and descriptors are free", async || {
            let now = Resources::now();
            let is_restored = now.threads_since(self) == 0 && now.has_descriptors_of(self);
            if is_restored { Ok(()) } else { Err(format!("{now:#?} instead of {self:#?}")) }
        })
        .await;
    }
}

/// Describes each entry of `dir`. The listing is closed first, so that its own descriptor is not among the results.
fn list(dir: &str, describe: impl Fn(&Path) -> Option<String>) -> BTreeMap<String, String> {
    let paths: Vec<_> = std::fs::read_dir(dir).unwrap().filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.iter().filter_map(|path| Some((path.display().to_string(), describe(path)?))).collect()
}

/// Asserts, without waiting, that `dir` is unlocked and that the ports can be bound.
pub fn assert_free(dir: &Path, ports: &[u16]) {
    File::open(dir.join("lock")).unwrap().try_lock().unwrap();
    for port in ports {
        TcpListener::bind(("127.0.0.1", *port)).unwrap();
    }
}
