//! The help: an overview, a page for each group, and a page for each command or statement.

use serde_json::{Value, json};

use super::examples::{self, Example};
use super::{WIDTH, is_mentioned, wrapped_usage};
use crate::commands::{Command, TABLE};
use crate::output::Report;
use crate::text;

const GROUP_WIDTH: usize = 12;
const NAME_WIDTH: usize = 23;

/// The grammar of each SQL statement. It is the page of the statement's first words, and of the keywords of `SELECT`.
const GRAMMAR: [&str; 8] = [
    "SELECT [DISTINCT] <columns> [FROM <col, (query) or UNNEST(array)> [alias], …] \
     [[LEFT|RIGHT|FULL] JOIN <col> ON <condition>] [WHERE <condition>] [GROUP BY <fields>] [HAVING <condition>] \
     [UNION [ALL]|INTERSECT|EXCEPT SELECT …] [ORDER BY <field> [DESC], …] [LIMIT N] [OFFSET N]",
    "WITH [RECURSIVE] <name> [(<columns>)] AS (<query>), … SELECT …",
    "INSERT INTO <col> (<fields>) VALUES (<values>), … | SELECT … [RETURNING <columns>]",
    "REPLACE INTO <col> (<fields>) VALUES (<values>), … [RETURNING <columns>]",
    "UPDATE <col> SET <field> = <value>, … WHERE <condition> [RETURNING <columns>]",
    "DELETE FROM <col> WHERE <condition> [RETURNING <columns>]",
    "CREATE [UNIQUE] INDEX [name] ON <col> (<field> [DESC], …)",
    "DROP INDEX [IF EXISTS] <name> ON <col>",
];

/// The page of a topic in lower case; `None` if nothing matches.
pub fn page(topic: &str, is_all: bool) -> Option<Report> {
    let examples = examples::all();
    let topic = canonical(topic);
    let is_group = examples::group_names().any(|name| name == topic);

    let is_statement = |example: &&Example| example.is_statement() && (example.group == topic || example.shows(topic));
    let statements: Vec<&Example> = examples.iter().filter(is_statement).collect();
    let mut commands: Vec<&Command> = match TABLE.iter().find(|command| command.names().any(|name| name == topic)) {
        _ if is_group => TABLE.iter().filter(|command| group_of(command, &examples) == topic).collect(),
        Some(command) if !is_all => vec![command],
        _ => TABLE.iter().filter(|command| command.names().any(|name| is_mentioned(topic, name))).collect(),
    };
    commands.sort_by_key(|command| examples.iter().position(|example| example.is_of(command.name)));

    let mut entries: Vec<Value> = commands.iter().map(|command| entry(command, &examples)).collect();
    entries.extend(statements.iter().map(|example| statement_entry(example)));
    if topic.is_empty() && !is_all {
        return Some(Report::Message(overview(), entries.into()));
    }

    let mut sections = Vec::new();
    if commands.len() > 2 && !is_all {
        sections.push(commands.iter().map(|command| summary(command)).collect::<Vec<_>>().join("\n"));
    } else if topic != "sql" {
        sections.extend(commands.iter().map(|command| details(command, &examples)));
    }
    if !statements.is_empty() {
        sections.push(statement_section(topic, &statements));
    }
    (!sections.is_empty()).then(|| Report::Message(sections.join("\n\n"), entries.into()))
}

/// The commands and statements that mention a subject without a page, such as `vector`; `None` if there are none.
pub fn search(topic: &str) -> Option<Report> {
    /// A shorter word occurs almost everywhere.
    const MIN_WORD_BYTES: usize = 3;

    let words: Vec<&str> = topic.split_whitespace().map(|word| word.trim_end_matches('s')).collect();
    if words.iter().all(|word| word.len() < MIN_WORD_BYTES) {
        return None;
    }
    let is_match = |syntax: &str, description: &str| {
        let text = format!("{syntax} {description}").to_lowercase();
        words.iter().all(|word| text.contains(*word))
    };

    let examples = examples::all();
    let mut lines = Vec::new();
    let mut entries = Vec::new();
    for command in TABLE.iter().filter(|command| is_match(command.usage, command.help)) {
        lines.push(summary(command));
        entries.push(entry(command, &examples));
    }

    let statements: Vec<&Example> =
        examples.iter().filter(|example| example.is_statement() && is_match(example.text, example.comment)).collect();
    if !statements.is_empty() {
        lines.push("Example statements:".to_owned());
    }
    for example in statements {
        lines.push(statement_line(example));
        entries.push(statement_entry(example));
    }
    (!lines.is_empty()).then(|| Report::Message(lines.join("\n"), entries.into()))
}

/// `db.orders.find()` is about `find`, and `group by` is about `select`.
fn canonical(topic: &str) -> &str {
    match topic.trim_end_matches(['(', ')']).rsplit('.').next().unwrap_or_default() {
        "from" | "join" | "where" | "group by" | "having" | "order by" | "union" | "intersect" | "except"
        | "subquery" => "select",
        "recursive" | "cte" => "with",
        "insert into" => "insert",
        "delete from" => "delete",
        "jql" => "sql",
        "db" => "mongosh",
        other => other,
    }
}

fn overview() -> String {
    let mut page = String::new();
    for (name, summary) in examples::groups() {
        // A line breaks only after a comma.
        let items: Vec<String> = summary.split(", ").map(|item| item.replace(' ', "\u{a0}")).collect();
        let items = text::wrapped(&items.join(", "), WIDTH, GROUP_WIDTH).replace('\u{a0}', " ");
        page += &format!("{name:GROUP_WIDTH$}{items}\n");
    }
    page + "\nhelp <group> lists a whole group:      help cluster\n\
            help <name> shows usage and examples:  help find, help select, help updateOne\n\
            Tab completes, Ctrl-R searches the history, Ctrl-C cancels and Ctrl-D exits."
}

fn group_of(command: &Command, examples: &[Example]) -> &'static str {
    examples.iter().find(|example| example.is_of(command.name)).map_or("", |example| example.group)
}

fn examples_of(command: &Command, examples: &[Example]) -> Vec<&'static str> {
    let mut texts = Vec::new();
    for example in examples {
        if example.is_of(command.name) && !texts.contains(&example.text) {
            texts.push(example.text);
        }
    }
    texts
}

fn entry(command: &Command, examples: &[Example]) -> Value {
    json!({
        "name": command.name, "aliases": command.aliases, "usage": command.usage, "help": command.help,
        "group": group_of(command, examples), "examples": examples_of(command, examples),
    })
}

/// The name and the first clause of the description.
fn summary(command: &Command) -> String {
    let end = ["; ", ": ", " (", " such as"].iter().filter_map(|separator| command.help.find(separator)).min();
    let clause = command.help[..end.unwrap_or(command.help.len())].trim_end_matches(',');
    format!("{:NAME_WIDTH$}{}", command.name, text::wrapped(clause, WIDTH, NAME_WIDTH))
}

fn details(command: &Command, examples: &[Example]) -> String {
    let mut lines = vec![wrapped_usage(command.usage), format!("  {}", text::wrapped(command.help, WIDTH, 2))];
    if !command.aliases.is_empty() {
        lines.push(format!("  also: {}", command.aliases.join(", ")));
    }

    lines.push("Examples:".to_owned());
    lines.extend(examples_of(command, examples).iter().map(|example| format!("  {example}")));
    lines.join("\n")
}

fn statement_section(topic: &str, statements: &[&Example]) -> String {
    /// Keeps the page of a method that many examples call, such as `find`, on one screen.
    const MAX_EXAMPLES: usize = 4;

    let verb = topic.split(' ').next().unwrap_or_default().to_uppercase();
    let grammar = GRAMMAR.iter().find(|grammar| grammar.split(' ').next() == Some(&verb));
    let mut lines: Vec<String> = grammar.map(|grammar| wrapped_usage(grammar)).into_iter().collect();
    lines.push("Example statements:".to_owned());

    let is_group = statements.iter().any(|example| example.group == topic);
    let shown = statements.iter().take(if is_group { usize::MAX } else { MAX_EXAMPLES });
    lines.extend(shown.map(|example| statement_line(example)));
    lines.join("\n")
}

fn statement_line(Example { text, comment, .. }: &Example) -> String {
    let line = if comment.is_empty() { format!("  {text}") } else { format!("  {text}  -- {comment}") };
    if line.len() <= WIDTH || comment.is_empty() { line } else { format!("  {text}\n      -- {comment}") }
}

fn statement_entry(example: &Example) -> Value {
    json!({"help": example.comment, "examples": [example.text]})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_overview_and_each_command_fit_a_small_screen() {
        for topic in TABLE.iter().map(|command| command.name).chain(["", "cluster", "select", "db.c.updateone()"]) {
            let Some(Report::Message(page, _)) = page(topic, false) else { panic!("no page for {topic}") };
            let lines: usize = page.lines().map(|line| text::width(line).div_ceil(WIDTH).max(1)).sum();
            assert!(lines < 24, "{page}");
        }
    }
}
