//! The parts that the lists share.

use jettra_client::wire::QueryShape;

use crate::commands::command::Command;
use crate::failure::Failure;
use crate::output::note;

/// The optional database argument.
pub fn database<'a>(arguments: &[&'a str], command: &Command) -> Result<Option<&'a str>, Failure> {
    if arguments.len() > 1 { Err(Failure::Usage(command.usage)) } else { Ok(arguments.first().copied()) }
}

pub fn warn_if_incomplete(missing_nodes: &[String]) {
    if !missing_nodes.is_empty() {
        note(&format!("the list is incomplete: no data from {}", missing_nodes.join(", ")));
    }
}

pub fn collection(query: &QueryShape) -> String {
    format!("{}/{}", query.database, query.collection)
}

pub fn shape(query: &QueryShape) -> String {
    format!("{} {}", query.kind, query.shape)
}
