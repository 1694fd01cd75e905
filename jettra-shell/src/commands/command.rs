//! The definition of a shell command, and helpers that parse its arguments.

use std::pin::Pin;

use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// The future that a running command returns.
pub type Running<'a> = Pin<Box<dyn Future<Output = Result<Report, Failure>> + 'a>>;

/// A command.
pub struct Command {
    /// The name, which may have several words, such as `cluster status`.
    pub name: &'static str,
    /// Other names for it.
    pub aliases: &'static [&'static str],
    /// Name and arguments.
    pub usage: &'static str,
    /// The description that `help` prints.
    pub help: &'static str,
    /// The kinds of the arguments, in order, for completion.
    pub arguments: &'static [Argument],
    /// The implementation, which receives the words after the name.
    pub run: for<'a> fn(&'a mut Shell, &'a [&'a str]) -> Running<'a>,
}

impl Command {
    /// The command's name, followed by its aliases.
    pub fn names(&self) -> impl Iterator<Item = &'static str> + use<> {
        std::iter::once(self.name).chain(self.aliases.iter().copied())
    }

    /// The kind of the argument at a position.
    pub fn argument(&self, position: usize) -> Argument {
        let repeated = self.arguments.last().filter(|last| matches!(last, Argument::OneOf(_) | Argument::Command));
        *self.arguments.get(position).or(repeated).unwrap_or(&Argument::Any)
    }

    /// Whether anything may follow its name.
    pub fn takes_arguments(&self) -> bool {
        self.usage != self.name
    }

    /// Whether its usage has a part in `[…]`.
    pub fn takes_optional_arguments(&self) -> bool {
        self.usage.contains('[')
    }

    /// The number of `<…>` before the first optional part of its usage.
    pub fn required_arguments(&self) -> usize {
        self.usage.split('[').next().unwrap_or_default().matches(" <").count()
    }
}

/// The kind of an argument, which determines its completions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Argument {
    /// The name of a database.
    Database,
    /// The name of a collection in the current database.
    Collection,
    /// A field path in a collection's documents.
    Field,
    /// The id of a document.
    Id,
    /// The id of a cluster member.
    Node,
    /// The name of a command.
    Command,
    /// The path of a local file.
    File,
    /// Anything.
    Any,
    /// One of these words. As a command's last argument, it also applies to all later positions.
    OneOf(&'static [&'static str]),
}

/// Returns the arguments as an array, or a usage error unless there are exactly `N`.
pub fn exactly<'a, const N: usize>(arguments: &'a [&'a str], command: &Command) -> Result<[&'a str; N], Failure> {
    arguments.try_into().map_err(|_| Failure::Usage(command.usage))
}

/// Separates the `known` flags from the arguments. Returns the other arguments, and whether each flag was given.
pub fn flags<'a, const N: usize>(arguments: &[&'a str], known: [&str; N]) -> (Vec<&'a str>, [bool; N]) {
    let given = known.map(|flag| arguments.contains(&flag));
    (arguments.iter().copied().filter(|argument| !known.contains(argument)).collect(), given)
}

/// Whether a collection belongs to the system instead of an application.
pub fn is_reserved(collection: &str) -> bool {
    matches!(collection, "_engine" | "_info" | "_rules")
}

/// Checks the characters of a name that may appear in the prompt. The cluster performs the full validation.
pub fn checked_name(name: &str) -> Result<&str, Failure> {
    let fits = |c: char| c.is_alphanumeric() || matches!(c, ' ' | '_' | '.' | '-');
    // A `bson` database may have any name that MongoDB accepts.
    let suits_mongodb = !name.contains(['/', '\\', '.', '"', '$', ' ', '\0']);
    if name.trim().is_empty() || !(suits_mongodb || name.chars().all(fits)) {
        return Err(Failure::Message(format!("invalid name {name:?}; use letters, digits, spaces, '_', '.' and '-'")));
    }
    Ok(name)
}
