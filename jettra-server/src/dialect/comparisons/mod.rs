//! Finds the comparisons of a statement that meet only values which cannot be compared.
//!
//! The statement itself cannot note this: an index or a hash table never pairs values of different types. So each
//! operand is traced to the collections that it reads, and is evaluated on their documents by the statement's own
//! expression. One comparable pair of values ends the search, so a correct statement usually pays for one document.
//!
//! - `origin`: the stored values behind the columns of a query; `collect`: the constructs of a statement that compare
//! - `assignment`: those in `SET`; `spelling`: those that allow for two types; `pairing`: the comparisons of two operands
//! - `comparison`: one of them, and its warning; `kinds`: the sets of types; `time_text`: times that are compared as text
//! - `tally`: the values that one comparison has met; `survey`: the search for them; `decision`: whether they matter
//! - `statement`: the state that the attempts of one statement share; `check`: the handle to it

mod assignment;
mod check;
mod collect;
mod comparison;
mod decision;
mod kinds;
mod origin;
mod pairing;
mod spelling;
mod statement;
mod survey;
mod tally;
mod time_text;

pub(super) use assignment::Assignment;
pub use check::TypeCheck;
pub(super) use time_text::has_time_order;
