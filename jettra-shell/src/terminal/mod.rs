//! The interactive shell: prompt, completion, highlighting, history and pager.

mod completion;
mod highlight;
mod history;
mod pager;
mod repl;
mod vocabulary;

pub use repl::{at_terminal, run};
