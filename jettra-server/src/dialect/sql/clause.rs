//! The part of a statement in which an expression stands. It decides what names and calls may mean.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Clause {
    List,
    On,
    Where,
    GroupBy,
    Having,
    Qualify,
    OrderBy,
    /// The arguments of an aggregate.
    Aggregate,
    /// The arguments and the keys of a window function.
    Window,
    /// An expression that has no row, as in `LIMIT` or in the `VALUES` of an `INSERT`.
    Constant,
    Set,
    Returning,
}

impl Clause {
    pub fn takes_aggregates(self) -> bool {
        matches!(self, Clause::List | Clause::Having | Clause::Window | Clause::Qualify | Clause::OrderBy)
    }

    pub fn sees_columns(self) -> bool {
        matches!(self, Clause::GroupBy | Clause::Having | Clause::Qualify | Clause::OrderBy)
    }
}
