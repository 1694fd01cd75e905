//! `repeat [--every SECONDS] [--count N] [command]`

use std::time::Duration;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{Repetition, Request, Shell};

/// Repeats a statement.
pub const COMMAND: Command = Command {
    name: "repeat",
    aliases: &[],
    usage: "repeat [--every SECONDS] [--count N] [command]",
    help: "run a command or statement (default: the previous one) every second until Ctrl-C; it keeps going while \
           nodes are unreachable",
    arguments: &[Argument::Command],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let mut repetition = Repetition { length: 0, interval: Duration::from_secs(1), count: None };
    let mut rest = arguments;
    while let [option, after @ ..] = rest
        && option.starts_with("--")
    {
        match (*option, after) {
            ("--every", [value, ..]) => repetition.interval = interval(value)?,
            ("--count", [value, ..]) => repetition.count = Some(count(value)?),
            _ => return Err(Failure::Usage(COMMAND.usage)),
        }
        rest = &after[1..];
    }

    let previous: Vec<&str> = shell.previous.iter().map(|word| word.text.as_str()).collect();
    let words = if rest.is_empty() { &previous } else { rest };
    if words.first().is_none_or(|word| word.starts_with(|c: char| c.is_ascii_digit())) {
        return Err(Failure::Usage(COMMAND.usage));
    }
    if let Some((command, _)) = crate::commands::find(words)
        && matches!(command.name, "repeat" | "source" | "edit" | "exit" | "login" | "steps")
    {
        return Err(Failure::Message(format!("{} cannot be repeated", command.name)));
    }

    repetition.length = rest.len();
    shell.request = Some(Request::Repeat(repetition));
    Ok(Report::Nothing)
}

fn interval(text: &str) -> Result<Duration, Failure> {
    match text.strip_suffix('s').unwrap_or(text).parse() {
        Ok(seconds @ 0.01..=86_400.0) => Ok(Duration::from_secs_f64(seconds)),
        _ => Err(Failure::Message(format!("invalid interval {text:?}: expected 0.01 to 86400 seconds"))),
    }
}

fn count(text: &str) -> Result<u64, Failure> {
    let count = text.parse().ok().filter(|count| *count > 0);
    count.ok_or_else(|| Failure::Message(format!("invalid count {text:?}: expected a positive integer")))
}
