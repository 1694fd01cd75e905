//! What a command is, and how it takes its arguments.

use std::pin::Pin;

use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// What a command does: the future of its result.
pub type Running<'a> = Pin<Box<dyn Future<Output = Result<Report, Failure>> + 'a>>;

/// A command.
pub struct Command {
    /// Its words, such as `federated nodes`.
    pub name: &'static str,
    /// Other names for it.
    pub aliases: &'static [&'static str],
    /// Name and arguments.
    pub usage: &'static str,
    /// What it does, as a sentence.
    pub help: &'static str,
    /// What its arguments are, in order, for completion.
    pub arguments: &'static [Argument],
    /// What it does, given the words after its name.
    pub run: for<'a> fn(&'a mut Shell, &'a [&'a str]) -> Running<'a>,
}

impl Command {
    /// Its name, then its other names.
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

/// What an argument is, as far as it can be completed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Argument {
    /// The name of a database.
    Database,
    /// The name of a collection of the database in use.
    Collection,
    /// A field of a collection's documents.
    Field,
    /// The id of a document.
    Id,
    /// The id of a member of the cluster.
    Node,
    /// The name of a command.
    Command,
    /// The path of a local file.
    File,
    /// Anything.
    Any,
    /// One of these words, here and at every later place.
    OneOf(&'static [&'static str]),
}

/// The arguments, if there are exactly as many as the command takes.
pub fn exactly<'a, const N: usize>(arguments: &'a [&'a str], command: &Command) -> Result<[&'a str; N], Failure> {
    arguments.try_into().map_err(|_| Failure::Usage(command.usage))
}

/// The rest of the arguments after the flags among `known`, which are taken out. Returns whether each
/// flag was given.
pub fn flags<'a, const N: usize>(arguments: &[&'a str], known: [&str; N]) -> (Vec<&'a str>, [bool; N]) {
    let given = known.map(|flag| arguments.contains(&flag));
    (arguments.iter().copied().filter(|argument| !known.contains(argument)).collect(), given)
}

/// Whether a collection belongs to the system instead of an application.
pub fn is_reserved(collection: &str) -> bool {
    matches!(collection, "_engine" | "_info" | "_rules")
}

/// A name that may stand in the prompt. What else is to be said of it, the cluster says.
pub fn checked_name(name: &str) -> Result<&str, Failure> {
    let fits = |c: char| c.is_alphanumeric() || matches!(c, ' ' | '_' | '.' | '-');
    // A `bson` database may have any name that MongoDB accepts.
    let suits_mongodb = !name.contains(['/', '\\', '.', '"', '$', ' ', '\0']);
    if name.trim().is_empty() || !(suits_mongodb || name.chars().all(fits)) {
        return Err(Failure::Message(format!("invalid name {name:?}; use letters, digits, spaces, '_', '.' and '-'")));
    }
    Ok(name)
}
