//! The groups and examples of `examples.txt`.

use crate::commands;
use crate::language::inspect;

const TEXT: &str = include_str!("examples.txt");
/// The groups whose examples are statements of a query language.
const LANGUAGES: [&str; 2] = ["sql", "mongosh"];

/// A line that can be typed.
pub struct Example {
    pub group: &'static str,
    pub text: &'static str,
    /// The description of a statement, or nothing.
    pub comment: &'static str,
    /// The commands, methods or SQL keyword that it shows, in lower case.
    pub topics: Vec<String>,
}

impl Example {
    pub fn is_statement(&self) -> bool {
        LANGUAGES.contains(&self.group)
    }

    pub fn shows(&self, topic: &str) -> bool {
        self.topics.iter().any(|shown| shown == topic)
    }

    /// Whether it is an example of a shell command. The command `sql` runs every statement.
    pub fn is_of(&self, command: &str) -> bool {
        if self.is_statement() { command == "sql" } else { self.shows(command) }
    }
}

/// The name and the summary of each group.
pub fn groups() -> impl Iterator<Item = (&'static str, &'static str)> {
    TEXT.lines().filter_map(heading)
}

/// The groups that `help` takes as topics.
pub fn group_names() -> impl Iterator<Item = &'static str> {
    groups().map(|(name, _)| name)
}

fn heading(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix('[')?.split_once("] ")
}

/// All examples, in an order in which they can run.
pub fn all() -> Vec<Example> {
    let mut examples = Vec::new();
    let mut group = "";
    for line in TEXT.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some((name, _)) = heading(line) {
            group = name;
            continue;
        }

        let (text, comment) = line.split_once(" // ").or_else(|| line.split_once(" -- ")).unwrap_or((line, ""));
        examples.push(Example { group, text, comment, topics: topics(group, text) });
    }
    examples
}

fn topics(group: &str, text: &str) -> Vec<String> {
    let command = |statement: &str| {
        let words: Vec<&str> = statement.split_whitespace().collect();
        commands::find(&words).map(|(command, _)| command.name.to_owned())
    };
    match group {
        "mongosh" => inspect::methods(text).iter().map(|method| method.to_lowercase()).collect(),
        "sql" => [inspect::first_word(text)].into_iter().chain(command(text)).collect(),
        _ => text.split(';').filter_map(command).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::vocabulary::{COLLECTION_METHODS, CURSOR_METHODS, DATABASE_METHODS, REPLICA_SET_METHODS};

    #[test]
    fn every_command_and_method_has_an_example() {
        let examples = all();
        let commands = commands::TABLE.iter().map(|command| command.name);
        let mut missing: Vec<&str> =
            commands.filter(|name| !examples.iter().any(|example| example.is_of(name))).collect();

        let methods = [COLLECTION_METHODS, CURSOR_METHODS, DATABASE_METHODS, REPLICA_SET_METHODS].join(" ");
        let is_shown = |name: &str| examples.iter().any(|example| example.group == "mongosh" && example.shows(name));
        missing.extend(methods.split_whitespace().filter(|name| !is_shown(&name.to_lowercase())));
        assert!(missing.is_empty(), "add examples of {missing:?} to examples.txt");
    }
}
