//! Time limits for tests that wait with blocking calls.

use std::io::Read;
use std::process::{Child, ChildStderr, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

use super::process::EXIT_LIMIT;

/// A process that is killed when it is dropped, or after [`EXIT_LIMIT`]. That closes its pipes, which ends every read.
pub struct TimedChild {
    pub stdout: Option<ChildStdout>,
    stderr: Option<ChildStderr>,
    child: Arc<Mutex<Child>>,
    /// Ends the timer's thread when it is dropped.
    _timer: mpsc::Sender<()>,
}

impl TimedChild {
    /// Starts `command` with pipes for both outputs.
    pub fn spawn(command: &mut Command) -> TimedChild {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        let child = Arc::new(Mutex::new(child));

        let (timer, dropped) = mpsc::channel();
        let watched = child.clone();
        std::thread::spawn(move || {
            dropped.recv_timeout(EXIT_LIMIT).ok();
            watched.lock().unwrap().kill().ok();
        });
        TimedChild { stdout, stderr, child, _timer: timer }
    }

    pub fn id(&self) -> u32 {
        self.child.lock().unwrap().id()
    }

    pub fn wait(&self) -> ExitStatus {
        block_until(EXIT_LIMIT, "the process exits", || self.child.lock().unwrap().try_wait().unwrap().is_some());
        self.child.lock().unwrap().wait().unwrap()
    }

    /// Reads the rest of both outputs, and waits for the exit.
    pub fn output(mut self) -> Output {
        let stderr = self.stderr.take();
        let errors = std::thread::spawn(move || read_rest(stderr));
        let stdout = read_rest(self.stdout.take());
        Output { status: self.wait(), stdout, stderr: errors.join().unwrap() }
    }
}

impl Drop for TimedChild {
    fn drop(&mut self) {
        let mut child = self.child.lock().unwrap();
        child.kill().and_then(|()| child.wait()).ok();
    }
}

fn read_rest(pipe: Option<impl Read>) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        pipe.read_to_end(&mut bytes).unwrap();
    }
    bytes
}

/// Blocks the thread until `condition` holds, and panics after `limit`.
#[track_caller]
pub fn block_until(limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
    let end = Instant::now() + limit;
    while !condition() {
        assert!(Instant::now() < end, "after {limit:?} it is not so that {what}");
        std::thread::sleep(Duration::from_millis(2));
    }
}
