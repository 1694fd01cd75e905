//! Completion of the names and arguments of shell commands.

use super::{CURSOR, Completion, Names, files, quoted};
use crate::commands::{self, Argument, Command, TABLE};
use crate::language::vocabulary::is_reserved;
use crate::parse;

/// Completes the last word of an input.
pub fn complete(input: &str, names: Names<'_>) -> Option<Completion> {
    let tail = parse::tail(&format!("{input}{CURSOR}"))?;
    let prefix = tail.word.strip_suffix(CURSOR)?;
    let before: Vec<&str> = tail.before.iter().map(String::as_str).collect();
    let mut completion = Completion::new(input.len().checked_sub(tail.start)?, prefix);
    let quote = input[tail.start..].chars().next().filter(|c| matches!(c, '"' | '\''));

    let words = parse::without_repeat(&before);
    if words.is_empty() && !before.is_empty() {
        completion.offer(["--every", "--count"], spaced);
    }
    offer_command_names(&mut completion, words);
    if let Some((command, arguments)) = commands::find(words) {
        offer_arguments(&mut completion, command, arguments, quote, names);
    }

    // These words turn a command into a query. They are offered only once they have been begun.
    let lower: Vec<String> = words.iter().map(|word| word.to_lowercase()).collect();
    let keywords = match lower.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        _ if prefix.is_empty() || quote.is_some() => "",
        [] => "SELECT WITH INSERT UPDATE DELETE REPLACE CREATE DROP EXPLAIN FIND AGGREGATE",
        _ if !completion.candidates.is_empty() => "",
        ["explain"] => "SELECT WITH UPDATE DELETE",
        ["insert" | "replace"] => "INTO",
        ["delete"] => "FROM",
        ["create"] => "INDEX UNIQUE",
        ["drop"] => "INDEX",
        ["update", _] => "SET",
        _ => "",
    };
    completion.offer_keywords(keywords, " ");
    if words.is_empty() {
        completion.offer(["db."], str::to_owned);
    }
    Some(completion)
}

/// Offers the next word of a command's name, or of an alias if no name matches.
fn offer_command_names(completion: &mut Completion, before: &[&str]) {
    let next = |name: &'static str| {
        let mut words = name.split(' ');
        let fits = before.iter().all(|typed| words.next().is_some_and(|word| word.eq_ignore_ascii_case(typed)));
        words.next().filter(|_| fits)
    };

    completion.offer(TABLE.iter().filter_map(|command| next(command.name)), spaced);
    if completion.candidates.is_empty() && !completion.prefix.is_empty() {
        completion.offer(TABLE.iter().flat_map(Command::names).filter_map(next), spaced);
    }
}

fn offer_arguments(
    completion: &mut Completion,
    command: &Command,
    arguments: &[&str],
    quote: Option<char>,
    names: Names<'_>,
) {
    let prefix = completion.prefix.clone();
    let collection = arguments.first().copied().unwrap_or_default();
    let kind = command.argument(arguments.len());
    let usage: Vec<&str> = command.usage.split([' ', '[']).collect();
    let has_required = arguments.len() >= command.required_arguments().max(usize::from(kind == Argument::Collection));

    // An option such as `[--limit N]` is followed by its value.
    let flag = arguments.iter().skip(usize::from(command.required_arguments() > 0)).last();
    let flag = format!("--{}", flag.unwrap_or(&"").trim_start_matches("--"));
    let value_usage = usage.windows(2).find(|pair| pair[0] == flag).map(|pair| pair[1].trim_end_matches(']'));
    let option = prefix.split_once('=').map(|(name, _)| name).filter(|_| has_required);

    let lists_fields = value_usage.is_some() && matches!(&*flag, "--sort" | "--fields");
    if lists_fields || matches!(option, Some("sort" | "fields")) || kind == Argument::Field {
        let head = &prefix[..prefix.rfind([',', '=']).map_or(0, |separator| separator + 1)];
        let is_listable =
            |path: &String| !path.contains([',', ':']) && !path.starts_with(['-', '+', '{']) && path.trim() == path;
        let paths = names(Argument::Field, collection).into_iter().filter(is_listable);
        return completion.offer(paths.map(|path| format!("{head}{path}")), |list| word(list, quote));
    }
    if let Some(values) = value_usage {
        return completion.offer(choices(values), spaced);
    }
    if kind == Argument::File || (prefix.contains('/') && kind != Argument::Collection) {
        let (head, path) = prefix.split_at(option.map_or(0, |name| name.len() + 1));
        let paths = files::starting_with(path).into_iter().map(|path| format!("{head}{path}"));
        return completion.offer(paths, |path| file(path, quote));
    }

    match kind {
        Argument::Any | Argument::Id | Argument::Field | Argument::File => {}
        Argument::OneOf(words) => completion.offer(words.iter().filter(|word| !word.ends_with('=')), spaced),
        Argument::Command => {
            offer_command_names(completion, arguments);
            completion.offer(commands::group_names().filter(|_| arguments.is_empty()), spaced);
        }
        Argument::Database | Argument::Collection | Argument::Node => {
            completion.offer(names(kind, ""), |name| word(name, quote) + " ");
        }
    }

    // `undo <db> [collection] at=…`: the usage names the options.
    for part in
        usage.iter().map(|part| part.trim_end_matches([']', ','])).take_while(|part| has_required && *part != "or")
    {
        match part.split_once('=').filter(|(name, _)| name.starts_with(char::is_alphabetic)) {
            Some((name, values)) if option == Some(name) => {
                completion.offer(choices(values).map(|value| format!("{name}={value}")), spaced);
            }
            Some((name, _)) => completion.offer([format!("{name}=")], str::to_owned),
            None => completion.offer(part.starts_with("--").then_some(part), spaced),
        }
    }
}

/// The literal values in a usage such as `json|bson` or `<line>|none`.
fn choices(usage: &str) -> impl Iterator<Item = &str> {
    let usage = if usage.contains('|') && usage.ends_with('>') { usage.trim_matches(['<', '>']) } else { usage };
    usage.split('|').filter(|value| !value.is_empty() && value.chars().all(|c| c.is_ascii_lowercase()))
}

fn spaced(word: &str) -> String {
    format!("{word} ")
}

/// A name as one word. `quote` is the quote that the user has opened.
fn word(name: &str, quote: Option<char>) -> String {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || "_-./~,=".contains(c));
    // These would begin a comment or a query.
    let is_special = ["--", "//", "db.", "rs."].iter().any(|start| name.starts_with(start)) || is_reserved(name);
    match quote {
        None if is_plain && !is_special => name.to_owned(),
        Some('\'') if !name.contains('\'') => format!("'{name}'"),
        _ => quoted(name, '"'),
    }
}

/// The word of a directory stays open, because a file name has to follow.
fn file(path: &str, quote: Option<char>) -> String {
    let word = word(path, quote);
    if path.ends_with('/') { word.trim_end_matches(['"', '\'']).to_owned() } else { word + " " }
}
