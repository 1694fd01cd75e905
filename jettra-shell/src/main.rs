//! The JettraDB shell: an interactive prompt, a script runner and a load generator.
//!
//! # Layout
//!
//! Each module uses only the modules below it.
//!
//! | module | contents |
//! |---|---|
//! | `cli` | the command line |
//! | `migrate` | `jettra-shell migrate`, with the Cargo feature `migrate` |
//! | `bench` | `jettra-shell bench`, the load generator |
//! | `lock` | `jettra-shell lock`, which runs a program under a lock |
//! | `terminal`, `script` | the two sources of statements: an interactive terminal; arguments, files and pipes |
//! | `repeat` | runs a statement at intervals |
//! | `dispatch` | runs a statement, and tracks whether it fails a transaction |
//! | `results` | prints the results and errors of a script |
//! | `parameters` | binds the values of `--arg` and `--argjson` |
//! | `parse` | splits input into statements and words |
//! | `commands` | the command table, with one file per command: usage, help, completion and implementation |
//! | `shell` | the session state: the client, the current database and the transaction |
//! | `cursor` | the result of a query, in pages or as a stream |
//! | `read_ahead` | receives a result while the output is blocked |
//! | `language` | the structure and the words of SQL and mongosh text, for completion and suggestions |
//! | `config` | connection options and `config.toml` |
//! | `output` | results as tables, JSON or CSV; errors, notes and progress |
//! | `signals` | Ctrl-C and SIGTERM |
//! | `platform` | the directories and the command interpreter of Unix and Windows |
//! | `failure` | the error type and its exit codes |
//! | `text` | terminal-safe text, error carets, timestamps and file encodings |

mod bench;
mod cli;
mod commands;
mod config;
mod cursor;
mod dispatch;
mod failure;
mod language;
mod lock;
#[cfg(feature = "migrate")]
mod migrate;
mod output;
mod parameters;
mod parse;
mod platform;
mod read_ahead;
mod remedies;
mod repeat;
mod results;
mod script;
mod shell;
mod signals;
mod terminal;
mod text;

use std::io::Write;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use tokio::runtime::Runtime;

use cli::{Cli, Task, hide_password};
use failure::{Class, Failure};
use parameters::Parameters;
use script::{Script, first};
use shell::{Interruption, Shell};
use signals::Signal;

/// The exit code for a closed output pipe. By shell convention, it is 128 plus the number of SIGPIPE.
const BROKEN_PIPE_EXIT_CODE: u8 = 141;

fn main() -> ExitCode {
    let matches = match cli::matches() {
        Ok(matches) => matches,
        Err(told) => return tell(&told),
    };
    if hide_password::is_on_command_line(&matches) {
        output::note(&hide_password::restart());
    }
    let cli = match Cli::from_arg_matches(&matches) {
        Ok(cli) => cli,
        Err(told) => return tell(&told),
    };
    if let Some(Task::Migrate(options)) = &cli.task
        && let Some(warning) = hide_password::restart_migration(options)
    {
        output::note(&warning);
    }
    let parameters = match cli.scripts.parameters() {
        Ok(parameters) => parameters,
        Err(message) => return tell(&Cli::command().error(ErrorKind::ValueValidation, message)),
    };

    let format = cli.format();
    match run(cli, &matches, parameters) {
        Ok(code) => code.into(),
        Err(failure) if failure.is_hang_up() => BROKEN_PIPE_EXIT_CODE.into(),
        Err(failure) => {
            output::print_error(&failure, format);

            // The other codes describe a statement. After `lock`, they would pass for those of a script under the lock.
            match failure.class() {
                class @ (Class::Unreachable | Class::Denied) => class.exit_code().into(),
                _ => ExitCode::FAILURE,
            }
        }
    }
}

/// Prints clap's output, which is the help, the version or an argument error, and returns the exit code.
fn tell(told: &clap::Error) -> ExitCode {
    // The message may quote a misplaced connection string.
    if told.use_stderr() && text::has_credentials(&told.to_string()) {
        output::print_progress(text::without_credentials(&told.to_string()).trim_end());
        return u8::try_from(told.exit_code()).unwrap_or(1).into();
    }
    match told.print().and_then(|()| std::io::stdout().flush()).map_err(Failure::Output) {
        Ok(()) => u8::try_from(told.exit_code()).unwrap_or(1).into(),
        Err(failure) if failure.is_hang_up() => BROKEN_PIPE_EXIT_CODE.into(),
        Err(failure) => {
            output::print_error(&failure, output::Format::Table);
            ExitCode::FAILURE
        }
    }
}

/// The exit code.
fn run(mut cli: Cli, matches: &ArgMatches, parameters: Parameters) -> Result<u8, Failure> {
    match cli.task.take() {
        Some(Task::Bench(options)) => {
            // Use one thread, to leave as much CPU as possible to nodes on the same machine.
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            return runtime.block_on(bench::run(&options)).map(|succeeded| u8::from(!succeeded));
        }
        Some(Task::Lock(options)) => {
            let settings = cli::settings(&options.connection, options.connection.url.as_deref())?;
            lock::block_job_control()?;
            return runtime()?.block_on(lock::run(&options, settings));
        }
        #[cfg(feature = "migrate")]
        Some(Task::Migrate(options)) => return migrate::run(&options.with_secret_files()?),
        #[cfg(not(feature = "migrate"))]
        Some(Task::Migrate(_)) => {
            let install = "RUSTFLAGS= cargo install --locked --path jettra-shell --features migrate";
            return Err(Failure::Message(format!(
                "this build lacks migrate; in JettraDB's repository, run: {install}"
            )));
        }
        Some(Task::Completions { shell }) => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "jettra-shell", &mut text);
            return output::print_line(String::from_utf8_lossy(&text).trim_end()).map(|()| 0);
        }
        Some(Task::Man) => {
            let mut text = Vec::new();
            clap_mangen::Man::new(Cli::command()).render(&mut text)?;
            return output::print_line(String::from_utf8_lossy(&text).trim_end()).map(|()| 0);
        }
        Some(Task::Config) => return output::print_line(config::EXAMPLE.trim_end()).map(|()| 0),
        Some(Task::Import { from_url, url, database }) => {
            let words = [Some(from_url), database].into_iter().flatten().map(|word| format!(" '{word}'"));
            cli.run(url, format!("import --from-url{}", words.collect::<String>()));
        }
        None => {}
    }

    let runtime = runtime()?;
    let mut shell = Shell::new(cli.settings()?)?;
    shell.database.clone_from(&cli.db);
    shell.parameters = parameters.into();

    let mut scripts = cli.scripts.scripts(matches);
    let is_interactive =
        scripts.is_empty() && terminal::at_terminal() && !cli.scripts.script && !cli.scripts.is_atomic();
    if scripts.is_empty() {
        scripts.push(Script::StandardInput);
    }
    shell.reads_standard_input = scripts.iter().any(Script::reads_standard_input);

    let context = runtime.enter();
    let fatal: &[Signal] = if is_interactive { &[Signal::Terminate] } else { &[Signal::Terminate, Signal::Interrupt] };
    for signal in fatal.iter().filter(|signal| !signal.is_ignored()) {
        shell.signals.end_on(*signal)?;
    }
    drop(context);

    let code = match is_interactive {
        true => terminal::run(&runtime, shell, cli.url().is_some()).map(|()| 0),
        false => runtime.block_on(run_scripts(&cli, &mut shell, &scripts)),
    };

    // A thread may still wait for input.
    runtime.shutdown_background();
    code
}

fn runtime() -> std::io::Result<Runtime> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()
}

/// Returns the exit code, unless a signal ends the process.
async fn run_scripts(cli: &Cli, shell: &mut Shell, scripts: &[Script]) -> Result<u8, Failure> {
    let result = if cli.scripts.is_atomic() {
        let fence = cli.scripts.fenced.then(lock::inherited_fence).transpose()?;
        script::run_atomically(shell, scripts, fence.as_ref()).await.map(|()| 0)
    } else {
        script::run(shell, scripts, cli.scripts.keep_going).await
    };

    let code = match result {
        Err(failure) if failure.is_hang_up() => BROKEN_PIPE_EXIT_CODE,
        Err(failure) => shell.report(&failure),
        Ok(code) => code,
    };
    let code = first(code, script::end(shell).await);

    match shell.signals.received() {
        Some(signal) if shell.interruption != Some(Interruption::EndOfWatch) => signal.end_process(),
        _ => Ok(code),
    }
}
