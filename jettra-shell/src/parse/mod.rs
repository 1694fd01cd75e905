//! Splits input lines into statements, and statements into words.
//!
//! A shell command ends at `;` or at the end of its line, outside of quotes and JSON. A word that starts with `{` or `[` is JSON and
//! extends to the matching bracket. A word in `'…'` is literal; in `"…"`, `\"` and `\\` stand for `"` and `\`.
//!
//! A query (SQL, JQL or mongosh) is the single argument of the command `sql`. It is sent to the node as it was typed, and is lexed
//! with the server's lexer, [`jettra_client::syntax`].
//!
//! | module | decides |
//! |---|---|
//! | `reader` | which statements of the input are complete |
//! | `command` | the words of a shell command |
//! | `repeat_prefix` | where the statement after `repeat` starts |
//! | `steps_prefix` | where the query after `steps` starts |
//! | `query_start` | whether a statement is a query or a shell command |
//! | `query_state` | whether a query could end after its tokens so far |
//! | `query_end` | where a query ends |
//! | `confirmations` | which `/* confirm … */` comments next to a query belong to it |
//! | `prompt` | whether Return runs the input |

mod command;
mod confirmations;
mod prompt;
mod query_end;
mod query_start;
mod query_state;
mod reader;
mod repeat_prefix;
mod statement;
mod steps_prefix;
#[cfg(test)]
mod tests;

pub use confirmations::append_comments;
pub use prompt::{Pending, pending};
pub use reader::{Inside, Reader, inside, read, tail};
pub use repeat_prefix::without_repeat;
pub use statement::{Kind, Statement, Word};
