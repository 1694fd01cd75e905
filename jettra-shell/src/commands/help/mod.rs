//! `help [--all] [topic]`

mod examples;
mod pages;

pub use examples::group_names;

use super::command::flags;
use super::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;

/// Describes commands and statements.
pub const COMMAND: Command = Command {
    name: "help",
    aliases: &["?", r"\?", r"\h"],
    usage: "help [--all] [topic]",
    help: "show an overview, or describe a group, a command, an SQL statement or a method; --all describes every \
           matching command",
    arguments: &[Argument::Command],
    run: |_, arguments| Box::pin(std::future::ready(run(arguments))),
};

/// The columns of a line.
const WIDTH: usize = 80;

fn run(arguments: &[&str]) -> Result<Report, Failure> {
    let (words, [is_all]) = flags(arguments, ["--all"]);
    let topic = words.join(" ").to_lowercase();

    let page = pages::page(&topic, is_all).or_else(|| pages::search(&topic));
    page.ok_or_else(|| Failure::Message(super::unknown(&words)))
}

/// The result of `db.<path>.help()`: the page of the method that the path ends in, or else of all methods.
pub fn of_method(path: &str) -> Report {
    let method = path.rsplit('.').next().unwrap_or_default().to_lowercase();
    let is_method = examples::all().iter().any(|example| example.group == "mongosh" && example.shows(&method));
    pages::page(if is_method { &method } else { "mongosh" }, false).unwrap_or(Report::Nothing)
}

/// Whether a topic begins at any word of a name, so that `index` finds `create index`.
fn is_mentioned(topic: &str, name: &str) -> bool {
    format!(" {name}").contains(&format!(" {topic}"))
}

/// A usage on lines that break at no space in brackets.
fn wrapped_usage(usage: &str) -> String {
    const KEPT: char = '\u{a0}';
    let mut depth = 0;
    let keep = |c| {
        depth += i32::from(matches!(c, '[' | '<')) - i32::from(matches!(c, ']' | '>'));
        if c == ' ' && depth > 0 { KEPT } else { c }
    };
    crate::text::wrapped(&usage.chars().map(keep).collect::<String>(), WIDTH, 4).replace(KEPT, " ")
}
