//! A `jettra-server` with bugs in `apply`: it dies on each command that contains one of the words below. The tests of
//! fatal log entries run it.

fn main() -> std::process::ExitCode {
    #[cfg(debug_assertions)]
    jettra_server::set_apply_hook(bugs::die_on_request);
    jettra_server::program::main()
}

#[cfg(debug_assertions)]
mod bugs {
    use std::fmt::Debug;
    use std::hint::black_box;
    use std::path::Path;
    use std::time::Duration;

    use nix::sys::signal::{Signal, raise};

    pub fn die_on_request(step: &str, command: &dyn Debug) {
        let text = format!("{command:?}");
        let die: fn() = match step {
            "decode" if text.contains("FATAL-decode") => || panic!("a bug in the decoder"),
            "execute" if text.contains("FATAL-panic") => || panic!("a bug in apply"),
            "execute" if text.contains("FATAL-overflow") => || recurse(0),
            // The kernel ends a process that is out of memory in the same way.
            "execute" if text.contains("FATAL-kill") => || assert!(raise(Signal::SIGKILL).is_ok()),
            _ => return,
        };
        tokio::task::block_in_place(wait_for_release);
        die();
    }

    /// While the working directory has the file `hold`, a test can append entries behind the fatal one.
    fn wait_for_release() {
        while Path::new("hold").exists() {
            assert!(std::fs::write("reached", "").is_ok());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn recurse(depth: u64) {
        let frame = black_box([depth; 64]);
        if black_box(true) {
            recurse(depth + 1);
        }
        black_box(frame);
    }
}
