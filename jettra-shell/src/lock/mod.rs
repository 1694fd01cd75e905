//! `jettra-shell lock NAME -- COMMAND`: runs a program while this process holds a lock.

#[cfg(unix)]
mod descendants;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod program;
#[cfg(unix)]
mod relay;
#[cfg(unix)]
mod watchdog;

use std::ffi::OsString;
use std::io::ErrorKind;
use std::pin::pin;
use std::time::Duration;

use clap::Args;
use jettra_client::{Error, ErrorCode, Lock, LockGuard, ValueModel};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub use program::block_job_control;
use program::{Program, Relay};

use crate::config::ConnectionOptions;
use crate::failure::{Class, Failure};
use crate::output::{self, Format};
use crate::script::Fence;
use crate::shell::{self, Settings};

const DATABASE_VARIABLE: &str = "JETTRA_LOCK_DB";
const NAME_VARIABLE: &str = "JETTRA_LOCK_NAME";
const TOKEN_VARIABLE: &str = "JETTRA_LOCK_TOKEN";

/// `EX_TEMPFAIL` of `sysexits.h`.
const NOT_ACQUIRED: u8 = 75;
const LOST: u8 = 76;
/// The codes of a POSIX shell.
const NOT_EXECUTABLE: u8 = 126;
const NO_SUCH_PROGRAM: u8 = 127;

const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// A waiter outlasts an outage of the cluster for this long.
const MAX_OUTAGE: Duration = Duration::from_secs(60);
/// After a signal, a waiter takes at most this long to leave the queue.
const MAX_LEAVING_TIME: Duration = Duration::from_secs(2);

const AFTER_HELP: &str = "\
The program gets JETTRA_LOCK_TOKEN, JETTRA_LOCK_NAME and JETTRA_LOCK_DB. Only writes that check the token are fenced,
as those of jettra-shell --fenced are.

Exit codes:
  the program's code, or 128 plus the signal that ended it
  1-4  the lock could not be requested: 2 invalid arguments, 3 no node reachable, 4 access denied, 1 otherwise
  75   another process holds the lock, and the wait is over
  76   the lock was lost, and the program was ended
  126  the program could not be started
  127  the program was not found";

/// The arguments of `jettra-shell lock`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct LockOptions {
    /// Name of the lock
    name: String,

    #[command(flatten)]
    pub connection: ConnectionOptions,

    /// Database that stores the lock; any but the default must exist, or needs --model
    #[arg(long, default_value = Lock::DEFAULT_DATABASE)]
    db: String,

    /// Create the database with this value model, json or bson, and fail if it has another
    #[arg(long, value_parser = value_model)]
    model: Option<ValueModel>,

    /// Wait in a queue, so that processes get the lock in the order of their arrival (the default)
    #[arg(long, overrides_with = "no_fair")]
    fair: bool,

    /// Ignore the queue, and race for the lock after each release
    #[arg(long, overrides_with = "fair")]
    no_fair: bool,

    /// Hold the lock until the program's descendants have ended too, and kill all if this process is killed (the default)
    #[arg(long, overrides_with = "no_supervise")]
    supervise: bool,

    /// Let the program and its descendants outlive the lock; required on Windows
    #[arg(long, overrides_with = "supervise")]
    no_supervise: bool,

    /// Give up after this many seconds; 0 gives up at once if the holder is alive [default: no limit]
    #[arg(short, long, value_name = "SECONDS", value_parser = |text: &str| seconds(text, 0.0))]
    wait: Option<Duration>,

    /// Seconds without a renewal after which another process may take the lock
    #[arg(long, value_name = "SECONDS", default_value = "15", value_parser = |text: &str| seconds(text, 0.1))]
    period: Duration,

    /// Name under which `show locks` lists this process [default: the host name and the process id]
    #[arg(long, value_name = "NAME")]
    holder: Option<String>,

    /// The program and its arguments
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

impl LockOptions {
    fn is_fair(&self) -> bool {
        self.fair || !self.no_fair
    }

    fn extent(&self) -> Extent {
        if self.supervise || !self.no_supervise {
            Extent::Group
        } else {
            Extent::FirstProcess { group_limit: self.period }
        }
    }
}

/// A signal for this process.
pub enum Event<Signal> {
    End(Signal),
    #[cfg_attr(windows, allow(dead_code, reason = "Windows has no job control"))]
    Stop(Signal),
}

/// The processes for which the lock is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// After a signal, its descendants also get a limited time to end.
    FirstProcess { group_limit: Duration },
    /// The program and its descendants, which also end with this process.
    Group,
}

fn value_model(name: &str) -> Result<ValueModel, &'static str> {
    let models = [ValueModel::Json, ValueModel::Bson];
    models.into_iter().find(|model| model.as_str().eq_ignore_ascii_case(name)).ok_or("expected json or bson")
}

fn seconds(text: &str, min: f64) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(seconds) if (min..=86_400.0).contains(&seconds) => Ok(Duration::from_secs_f64(seconds)),
        _ => Err(format!("expected a number of seconds from {min} to 86400")),
    }
}

/// The lock of the `jettra-shell lock` that has started this process.
///
/// # Errors
/// If there is none.
pub fn inherited_fence() -> Result<Fence, Failure> {
    let variable = |name: &str| std::env::var(name).ok();
    let fence = || {
        let token = variable(TOKEN_VARIABLE)?.parse().ok()?;
        Some(Fence { database: variable(DATABASE_VARIABLE)?, name: variable(NAME_VARIABLE)?, token })
    };
    fence().ok_or_else(|| {
        Failure::Message(format!(
            "--fenced needs {TOKEN_VARIABLE}, {NAME_VARIABLE} and {DATABASE_VARIABLE}; run this command under jettra-shell lock"
        ))
    })
}

/// Returns the exit code. [`block_job_control`] must have been called.
///
/// # Errors
/// If the options cannot be used, or the program cannot be waited for.
pub async fn run(options: &LockOptions, mut settings: Settings) -> Result<u8, Failure> {
    if cfg!(windows) && options.extent() == Extent::Group {
        let message = "on Windows, the program keeps running without the lock if jettra-shell is killed, and so do its \
                       descendants when it ends; pass --no-supervise to accept that";
        return Err(Failure::Message(message.into()));
    }

    settings.url = shell::full_urls(&settings.url);
    let client = shell::client(&settings, settings.timeout)?;
    let holder = options
        .holder
        .clone()
        .unwrap_or_else(|| format!("{} pid {}", program::host_name().display(), std::process::id()));
    let mut lock = client.database(&options.db).lock(&options.name).period(options.period).holder_name(holder);
    if !options.is_fair() {
        lock = lock.no_fair();
    }
    if let Some(model) = options.model {
        lock = lock.model(model);
    }

    let mut relay = Relay::new()?;
    let stop = CancellationToken::new();
    let mut acquiring = pin!(acquire(&lock, options.wait, &stop));
    let acquired = loop {
        tokio::select! {
            acquired = &mut acquiring => break acquired,
            event = relay.next() => match event {
                Event::Stop(signal) => relay.stop(signal),
                Event::End(signal) => {
                    // A ticket that stayed in the queue would delay the next waiter.
                    stop.cancel();
                    tokio::time::timeout(MAX_LEAVING_TIME, abandon(acquiring)).await.ok();
                    return Ok(program::signal_code(signal));
                }
            },
        }
    };
    let guard = match acquired {
        Ok(Some(guard)) => guard,
        Ok(None) => return Ok(report_holder(&lock, options).await),
        Err(error) => return Ok(report_failure(error, options)),
    };

    let code = supervise(options, &guard, &mut relay).await;
    if let Err(error) = guard.release().await {
        output::note(&format!("cannot release the lock, which stays taken for its period: {error}"));
    }
    code
}

/// Waits for an acquisition that has been told to stop. After a failure, a contender takes over.
async fn abandon(acquiring: impl Future<Output = jettra_client::Result<Option<LockGuard>>>) {
    if let Ok(Some(guard)) = acquiring.await {
        guard.release().await.ok();
    }
}

/// Returns `None` if the lock is still taken at the end of the `wait`, or after a `stop`.
async fn acquire(
    lock: &Lock,
    wait: Option<Duration>,
    stop: &CancellationToken,
) -> jettra_client::Result<Option<LockGuard>> {
    let deadline = wait.map(|wait| Instant::now() + wait);

    // A cluster that has never responded is not waited for, because its URL may be wrong.
    let mut attempt = lock.holder().await.map(|_| None);
    if matches!(attempt, Err(Error::Connect { .. })) {
        return attempt;
    }

    let mut outage = None;
    loop {
        let is_over = stop.is_cancelled() || deadline.is_some_and(|deadline| deadline <= Instant::now());
        match attempt {
            Ok(guard) if guard.is_some() || stop.is_cancelled() => return Ok(guard),
            // Even the shortest wait gets a free or abandoned lock. This attempt passes the queue, so it comes last.
            Ok(_) if is_over => return lock.try_acquire().await,
            Ok(_) => {}
            Err(error) => {
                if is_over || !is_transient(&error) || outage.get_or_insert_with(Instant::now).elapsed() > MAX_OUTAGE {
                    return Err(error);
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }

        let started = Instant::now();
        let limit = deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(started));
        attempt = lock.acquire_until(async { tokio::time::timeout(limit, stop.cancelled()).await.unwrap_or(()) }).await;

        // A long wait has had successful reads.
        outage = outage.filter(|_| started.elapsed() < MAX_OUTAGE);
    }
}

fn is_transient(error: &Error) -> bool {
    let class = Failure::Client(error.clone()).class();
    matches!(class, Class::Unreachable | Class::NotApplied | Class::UnknownOutcome)
}

/// Reports a wait that has ended without the lock, and returns the exit code.
async fn report_holder(lock: &Lock, options: &LockOptions) -> u8 {
    let holder = match lock.holder().await {
        Ok(holder) => holder.map_or_else(|| "another process".into(), |holder| holder.name),
        // A script must not take an outage for a running job.
        Err(error) => return report_failure(error, options),
    };
    print_error(format!("the lock {:?} is held by {holder}, so the program was not run", options.name));
    NOT_ACQUIRED
}

/// Reports why the lock could not be requested, and returns the exit code. There are few such codes, because the program's
/// own code must be told apart from them.
fn report_failure(error: Error, options: &LockOptions) -> u8 {
    let class = match &error {
        Error::Connect { .. } => Class::Unreachable,
        Error::Server { code: ErrorCode::Unauthorized | ErrorCode::Forbidden, .. } => Class::Denied,
        _ => Class::Other,
    };

    let database = &options.db;
    let message = match &error {
        Error::Server { details, .. } if details.contains_key("missingDatabase") => format!(
            "the database {database:?} does not exist, and a lock does not choose a value model; create the database \
             first, or pass --model json or --model bson"
        ),
        // The second code means that the user may not create the database.
        Error::Server { code: ErrorCode::Forbidden | ErrorCode::NotFound, .. } => format!(
            "cannot store the lock in the database {database:?}: {}; pass --db with an existing database that you may \
             read and write",
            Failure::Client(error)
        ),
        _ => Failure::Client(error).to_string(),
    };
    print_error(message);
    class.exit_code()
}

async fn supervise(options: &LockOptions, guard: &LockGuard, relay: &mut Relay) -> Result<u8, Failure> {
    let token = guard.token().to_string();
    let mut environment =
        vec![(DATABASE_VARIABLE, &*options.db), (NAME_VARIABLE, &*options.name), (TOKEN_VARIABLE, &*token)];
    environment.extend(options.connection.url.as_deref().map(|url| ("JETTRA_URL", url)));

    let mut program = match Program::start(&options.command, &environment, options.extent()) {
        Ok(program) => program,
        Err(error) => {
            print_error(format!("cannot run {:?}: {error}", options.command[0]));
            return Ok(if error.kind() == ErrorKind::NotFound { NO_SUCH_PROGRAM } else { NOT_EXECUTABLE });
        }
    };

    let grace = loop {
        tokio::select! {
            biased;
            code = program.wait() => {
                if guard.is_lost() {
                    output::note("the lock may have been lost before the program ended");
                }
                return Ok(code?);
            }
            // The holder gives up a fifth of the period before a contender may take over.
            () = guard.lost() => break options.period / 10,
            event = relay.next() => match event {
                // The lock stays held until the program has reacted.
                Event::End(signal) => program.forward(signal),
                Event::Stop(signal) => {
                    program.suspend(signal, relay).await;
                    // The next holder may be running already.
                    if guard.is_lost() {
                        break Duration::ZERO;
                    }
                    program.resume();
                }
            },
        }
    };

    program.terminate(grace).await;
    print_error(format!("the lock {:?} was lost, so the program was ended", options.name));
    Ok(LOST)
}

fn print_error(message: String) {
    output::print_error(&Failure::Message(message), Format::Table);
}
