//! `help [command]`

use serde_json::json;

use super::{Argument, Command, TABLE};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Lists the commands.
pub const COMMAND: Command = Command {
    name: "help",
    aliases: &["?"],
    usage: "help [command]",
    help: "list all commands, or describe one",
    arguments: &[Argument::Command],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// Characters of a line.
const WIDTH: usize = 80;
/// Where the help of a command begins, characters.
const USAGE: usize = 32;

async fn run(_shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let wanted = arguments.join(" ").to_lowercase();
    // Any word of a name may come first: `help index`.
    let is_wanted = |name: &str| format!(" {name}").contains(&format!(" {wanted}"));
    let chosen: Vec<&Command> = TABLE.iter().filter(|command| command.names().any(is_wanted)).collect();
    if chosen.is_empty() {
        return Err(Failure::Message(super::unknown(arguments)));
    }
    let line = |command: &&Command| {
        let also = match command.aliases {
            [] => String::new(),
            aliases => format!("; also: {}", aliases.join(", ")),
        };
        let help = text::wrapped(&format!("{}{also}", command.help), WIDTH, USAGE);
        // A longer usage has a line of its own.
        match command.usage.chars().count() + 2 > USAGE {
            true => format!("{}\n{:USAGE$}{help}", in_whole_options(command.usage), ""),
            false => format!("{:USAGE$}{help}", command.usage),
        }
    };
    let json = |command: &&Command| {
        json!({
            "name": command.name, "aliases": command.aliases, "usage": command.usage, "help": command.help,
        })
    };
    let said = chosen.iter().map(line).collect::<Vec<_>>().join("\n");
    Ok(Report::Message(said, chosen.iter().map(json).collect()))
}

/// A usage on lines that break at no blank in brackets.
fn in_whole_options(usage: &str) -> String {
    const KEPT: char = '\u{a0}';
    let mut depth = 0;
    let keep = |c| {
        depth += i32::from(matches!(c, '[' | '<')) - i32::from(matches!(c, ']' | '>'));
        if c == ' ' && depth > 0 { KEPT } else { c }
    };
    text::wrapped(&usage.chars().map(keep).collect::<String>(), WIDTH, 4).replace(KEPT, " ")
}
