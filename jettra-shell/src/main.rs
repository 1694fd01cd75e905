//! The shell of JettraDB: interactive, scripted, and a load generator.
//!
//! # Layout
//!
//! | module | holds |
//! |---|---|
//! | `cli`, `conceal`, `connections` | the command line, how a password is taken off it, and clusters by name |
//! | `repl`, `complete`, `vocabulary`, `paint`, `history`, `script` | where lines come from: a terminal, with completion, colours and history; arguments and pipes |
//! | `encoding`, `line/`, `language/`, `relaxed` | bytes → lines → statements → words; where queries start and end; JSON as people type it |
//! | `dispatch`, `missing` | statements → commands; the notice about a collection that does not exist |
//! | `commands/` | the table of commands, one file each: usage, help, completion, what it does |
//! | `shell`, `failure` | what commands work on: the client, the database in use; why they fail |
//! | `report`, `rows`, `pointer`, `text`, `utc` | what commands return, as tables or JSON, with nothing in it that drives a terminal; where in a text something is wrong |
//! | `pager`, `progress` | results longer than the terminal; how far long work is |
//! | `bench/` | `jettra-shell bench` |
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod bench;
mod cli;
mod commands;
mod complete;
mod conceal;
mod connections;
mod dispatch;
mod encoding;
mod failure;
mod history;
mod language;
mod line;
mod missing;
mod pager;
mod paint;
mod pointer;
mod progress;
mod relaxed;
mod repl;
mod report;
mod rows;
mod script;
mod shell;
mod text;
mod utc;
mod vocabulary;

use std::io::Write;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};

use cli::{Cli, Task};
use failure::Failure;
use script::first;
use shell::Shell;

/// The exit code of a program whose reader went away, as shells count it: 128 and the number of SIGPIPE.
const HUNG_UP: u8 = 141;

fn main() -> ExitCode {
    let matches = match Cli::command().try_get_matches() {
        Ok(matches) => matches,
        Err(told) => return tell(&told),
    };
    if conceal::is_on_command_line(&matches) {
        report::hint(&conceal::start_anew());
    }
    let cli = match Cli::from_arg_matches(&matches) {
        Ok(cli) => cli.with_short_f_resolved(),
        Err(told) => return tell(&told),
    };
    let format = cli.format();
    match run(cli) {
        Ok(code) => code.into(),
        Err(failure) if failure.is_hang_up() => HUNG_UP.into(),
        Err(failure) => {
            report::complain(&failure, format);
            failure.exit_code().into()
        }
    }
}

/// Prints what was asked for instead of a run (help, the version), or what is wrong with the arguments.
fn tell(told: &clap::Error) -> ExitCode {
    match told.print().and_then(|()| std::io::stdout().flush()).map_err(Failure::Output) {
        Ok(()) => u8::try_from(told.exit_code()).unwrap_or(1).into(),
        Err(failure) if failure.is_hang_up() => HUNG_UP.into(),
        Err(failure) => {
            report::complain(&failure, report::Format::Table);
            ExitCode::FAILURE
        }
    }
}

/// The exit code.
fn run(mut cli: Cli) -> Result<u8, Failure> {
    match cli.task.take() {
        Some(Task::Bench(options)) => {
            // One thread: the load is to take as little as it can from the nodes beside it.
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            return runtime.block_on(bench::run(&options)).map(|succeeded| u8::from(!succeeded));
        }
        Some(Task::Completions { shell }) => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "jettra-shell", &mut text);
            return report::print_line(String::from_utf8_lossy(&text).trim_end()).map(|()| 0);
        }
        Some(Task::Man) => {
            let mut text = Vec::new();
            clap_mangen::Man::new(Cli::command()).render(&mut text)?;
            return report::print_line(String::from_utf8_lossy(&text).trim_end()).map(|()| 0);
        }
        Some(Task::Config) => return report::print_line(connections::EXAMPLE.trim_end()).map(|()| 0),
        Some(Task::Import { from_url, url, database }) => {
            let words = [Some(from_url), database].into_iter().flatten().map(|word| format!(" '{word}'"));
            cli.run(url, format!("import --from-url{}", words.collect::<String>()));
        }
        None => {}
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let mut shell = Shell::new(cli.settings()?)?;
    if cli.command.is_empty() && cli.file.is_none() && repl::at_terminal() {
        return repl::run(&runtime, shell, cli.url().is_some()).map(|()| 0);
    }
    runtime.block_on(async {
        let code = run_scripts(&cli, &mut shell).await?;
        Ok(first(code, script::end(&shell).await))
    })
}

/// The commands of `-c`, then those of `-f`; with neither, those of the input.
async fn run_scripts(cli: &Cli, shell: &mut Shell) -> Result<u8, Failure> {
    let mut code = 0;
    for commands in &cli.command {
        code = first(code, script::run_text(shell, commands, cli.keep_going).await?);
        if shell.finished || (code != 0 && !cli.keep_going) {
            return Ok(code);
        }
    }
    let next = match &cli.file {
        Some(file) if file.as_os_str() != "-" => script::run_file(shell, file, cli.keep_going).await?,
        None if !cli.command.is_empty() => 0,
        _ => script::run(shell, std::io::stdin().lock(), cli.keep_going).await?,
    };
    Ok(first(code, next))
}
