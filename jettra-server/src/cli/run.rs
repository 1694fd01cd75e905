//! The entry point of `jettra-server`: parses the arguments and runs the subcommand.
//!
//! The exit code is 0 after a requested stop, 1 after a failure at run time, 2 if the program could not start, and 130 if
//! a second signal forced the exit.

use std::io::Read;
use std::os::unix::process::CommandExt as _;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use crate::cli::args::{Cli, RunArgs, Task};
use crate::cli::reload::Reloader;
use crate::cli::{demo, import_legacy, telemetry};
use crate::cluster::identity;
use crate::config::{Config, ConfigError, Loaded};
use crate::offline::{recover, repair, replay, salvage};
use crate::raft::SystemBackend;
use crate::sys::environment::Environment;
use crate::sys::signals::Signals;
use crate::sys::{fd_limit, permissions, platform, stdio};
use crate::{legacy, limits};
use crate::{node, planted, raft, tls};
use clap::{CommandFactory, Parser};
use tokio::sync::oneshot;

/// The time limit for flushing standard error before the process exits.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(200);

/// The conventional exit code after an interrupt: 128 + SIGINT.
const INTERRUPTED: u8 = 130;

/// Runs the program with the arguments of this process. It exits the process instead of returning.
pub fn main() -> ExitCode {
    permissions::set_private_umask();
    stdio::install_panic_hook();
    // Huge pages add 34 MiB to the memory of an idle node, without making it faster.
    if let Err(error) = platform::disable_huge_pages() {
        stdio::complain(format_args!("jettra-server: warning: cannot disable transparent huge pages: {error}"));
    }
    if let Err(error) = fd_limit::raise() {
        stdio::complain(format_args!("jettra-server: warning: cannot raise the open file limit: {error}"));
    }
    let task = Cli::parse().into_task();
    // The data directory that an offline command writes to. Its owner must be able to open the new files.
    let dir = match &task {
        Task::Repair(args) => Some(args.data_dir.clone()),
        Task::Salvage(args) => Some(args.into.clone()),
        Task::Recover(args) => args.apply.clone(),
        Task::Clone(args) => Some(args.dir.clone()),
        Task::ImportOld(args) => args.data_dir.clone(),
        Task::Restore(args) => Some(args.data_dir.clone()),
        _ => None,
    };
    let code = match task {
        Task::Run(args) => run(args),
        Task::Demo(args) => on_runtime(demo::run(args)).unwrap_or_else(|failed| failed),
        Task::Repair(args) => repair::run(&args),
        Task::Salvage(args) => salvage::run(&args),
        Task::Recover(args) => recover::run(&args),
        Task::Clone(args) => recover::run_clone(&args),
        Task::ReplayWorker(args) => replay::worker::run(args),
        Task::ImportOld(args) => on_runtime(import_legacy::run(args)).unwrap_or_else(|failed| failed),
        Task::Backup(task) => recover::backup::run(&task),
        Task::Completions { shell } => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "jettra-server", &mut text);
            print_text(&text)
        }
        Task::Man => {
            let mut text = Vec::new();
            // Writing to memory cannot fail.
            clap_mangen::Man::new(Cli::command()).render(&mut text).unwrap_or_default();
            print_text(&text)
        }
        Task::Certs(args) => tls::certs::run(&args),
        Task::Restore(args) => recover::backup::restore(&args),
    };
    // Leave the directory alone after exit code 2: the command was rejected, and the directory may be another user's.
    if let Some(dir) = dir.filter(|dir| code != 2 && identity::path(dir).exists())
        && let Err(e) = permissions::keep_owner(&dir)
    {
        let dir = dir.display();
        stdio::complain(format_args!("jettra-server: warning: {dir} has files that its owner cannot open: {e}"));
    }
    // Exit without waiting for threads that are still blocked, such as the one that reads standard input.
    exit_now(code)
}

fn print_text(text: &[u8]) -> u8 {
    stdio::say!("{}", String::from_utf8_lossy(text).trim_end());
    0
}

fn run(args: RunArgs) -> u8 {
    let named_file = args.config.or(args.config_file);
    let mut loaded = match Config::load(named_file.as_deref(), &args.flags) {
        Ok(loaded) => loaded,
        Err(error) => return refuse(&error),
    };
    let initial = loaded.config.clone();
    if let Some(engine) = raft::state_engine(&loaded.config.data_dir.join("state")) {
        loaded.adapt_to(engine);
    }
    if args.print_config {
        let complain = |text: &String| stdio::complain(format_args!("jettra-server: warning: {text}"));
        loaded.warnings.iter().for_each(complain);
        return match stdio::print(loaded.config.masked_json_pretty()) {
            Ok(()) => 0,
            Err(error) => {
                stdio::complain(format_args!("jettra-server: the configuration could not be written: {error}"));
                1
            }
        };
    }
    let Loaded { config, warnings, note, file, .. } = loaded;
    if let Some(document) = legacy::example_in(&config.data_dir)
        && !args.new
        && !identity::path(&config.data_dir).exists()
    {
        return refuse(&format!(
            "{0} contains JettraDBVM data ({1}), which cannot be opened in place; nothing was changed: migrate it \
             with jettra-server import-jettradbvm, choose another directory with --data-dir, or pass --new to create \
             an empty database alongside that data",
            config.data_dir.display(),
            document.display()
        ));
    }

    let log = match telemetry::start(config.log_format, &config.log_level) {
        Ok(log) => Arc::new(log),
        Err(error) => return refuse(&ConfigError::Surroundings(format!("cannot set up logging: {error}"))),
    };
    match file {
        Some(path) => tracing::info!(path = %path.display(), "configuration read"),
        None => tracing::info!("no config.json found: using the defaults, the environment and the flags"),
    }
    warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    if let Some(warning) = planted::warning() {
        tracing::warn!("{warning}");
    }
    note.iter().for_each(|note| tracing::info!("{note}"));

    let reloader = Reloader { file: named_file, flags: args.flags, initial, log };
    on_runtime(serve(config, reloader, args.exit_with_stdin)).unwrap_or_else(|failed| failed)
}

/// Listens for the signals that stop the node. With `ReloadOnSighup`, `reloader` receives SIGHUP instead.
fn listen_for_signals(reloader: Reloader) -> std::io::Result<Signals> {
    let mut signals = Signals::listen()?;
    if reloader.initial.reload_on_sighup {
        crate::sys::task::spawn(reloader.run(signals.take_hangup()?));
    }
    Ok(signals)
}

/// Runs the node until it stops or is asked to stop, and returns the exit code.
async fn serve(config: Config, reloader: Reloader, exit_with_stdin: bool) -> u8 {
    let log = reloader.log.clone();
    let mut signals = match listen_for_signals(reloader) {
        Ok(signals) => signals,
        Err(error) => return refuse(&format!("cannot listen for signals: {error}")),
    };
    let stdin_ended = exit_with_stdin.then(stdin_ended);
    let exit_limit = config.drain + limits::EXIT;
    let (stop, stopped) = oneshot::channel();
    let shutdown = async { stopped.await.unwrap_or(node::Shutdown::Now) };
    let node = node::run_until(config, Environment::system(), Arc::new(SystemBackend), Some(log), shutdown);
    tokio::pin!(node);

    let shutdown = tokio::select! {
        outcome = &mut node => {
            if matches!(outcome, Ok(node::Exit::NeedsRestart(_))) {
                restart();
            }
            return exit_code(outcome);
        }
        signal = signals.next() => {
            tracing::info!(signal, "stopping; a second signal forces an immediate exit");
            node::Shutdown::AfterDrain
        }
        () = forever_unless(stdin_ended) => {
            // The parent process, such as the demo, is stopping all of its nodes, so clients have nowhere to go.
            tracing::info!("stopping: standard input was closed");
            node::Shutdown::Now
        }
    };
    // The node may already be stopping for another reason.
    stop.send(shutdown).ok();
    tokio::select! {
        outcome = &mut node => exit_code(outcome),
        () = tokio::time::sleep(exit_limit) => {
            // Exiting is safe because acknowledged writes are on disk. Only pending responses are lost.
            tracing::warn!(after = ?exit_limit, "stopped without finishing every request");
            exit_now(0)
        }
        signal = signals.next() => {
            tracing::warn!(signal, "stopped immediately by a second signal");
            exit_now(INTERRUPTED)
        }
    }
}

/// Exits without dropping the node, because closing its stores can be slow. The next start recovers them as after a crash.
fn exit_now(code: u8) -> ! {
    stdio::flush(FLUSH_TIMEOUT);
    std::process::exit(code.into())
}

/// Replaces this process with a new run of the same command. The process id stays, so no supervisor is needed. Returns only
/// if that fails.
fn restart() {
    tracing::warn!("restarting to replace the state, or to get past a log entry");
    stdio::flush(FLUSH_TIMEOUT);
    // An upgrade may have replaced the file.
    let program = platform::running_program();
    let mut arguments = std::env::args_os();
    let error = std::process::Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec();
    tracing::error!(%error, "failed to restart");
}

fn exit_code(outcome: Result<node::Exit, node::StartError>) -> u8 {
    match outcome {
        Ok(node::Exit::Stopped) => 0,
        Ok(node::Exit::NeedsRestart(error)) | Err(error) => {
            stdio::final_error(format_args!("jettra-server: {error}"));
            error.exit_code()
        }
    }
}

fn refuse(error: &dyn std::fmt::Display) -> u8 {
    stdio::complain(format_args!("jettra-server: {error}"));
    2
}

/// Runs the last task of the process. Other tasks continue until the process exits.
fn on_runtime(task: impl Future<Output = u8>) -> Result<u8, u8> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime
        .map_err(|error| refuse(&format!("cannot start threads: {error}: raise the process limit (ulimit -u)")))?;
    let code = runtime.block_on(task);

    // A shutdown would panic each thread that still waits on one of the runtime's timers, such as a restore's.
    std::mem::forget(runtime);
    Ok(code)
}

/// Returns a receiver that completes at the end of standard input. The reading thread is never joined.
fn stdin_ended() -> oneshot::Receiver<()> {
    let (sender, receiver) = oneshot::channel();
    std::thread::spawn(move || {
        let mut buffer = [0; 256];
        while matches!(std::io::stdin().read(&mut buffer), Ok(1..)) {}
        drop(sender);
    });
    receiver
}

async fn forever_unless(ended: Option<oneshot::Receiver<()>>) {
    match ended {
        Some(ended) => {
            ended.await.ok();
        }
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_thread_can_wait_on_a_timer_after_the_last_task_has_ended() {
        let mut handle = None;
        let task = async {
            handle = Some(tokio::runtime::Handle::current());
            7
        };
        assert_eq!(on_runtime(task), Ok(7));

        handle.unwrap().block_on(async { tokio::time::sleep(Duration::from_millis(100)).await });
    }
}
