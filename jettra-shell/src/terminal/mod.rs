//! The interactive shell: prompt, completion, highlighting and history.

mod completion;
mod helper;
mod highlight;
mod history;
mod repl;

pub use repl::{at_terminal, run};
