//! Queries (SQL, JQL and mongosh) among the statements of the shell. They are sent to the node as they were typed, and are lexed
//! with the server's lexer, [`jettra_client::syntax`].
//!
//! | module | decides |
//! |---|---|
//! | `head` | whether a statement is a query or a shell command |
//! | `progress` | whether a query could end after its tokens so far |
//! | `scan` | where a query ends |
//! | `inspect` | what a query changes, and which collections it names |

mod head;
mod inspect;
mod progress;
mod scan;

pub use head::{NeedsMoreInput, query_start};
pub use inspect::{collections, first_word, methods, warning, without_trailing_comments};
pub use scan::QueryScan;
