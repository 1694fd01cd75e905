//! The tree of a bound query. The binder limits its depth and its size, counting a table of `WITH` at each use.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use super::fields::Unqualified;
use super::terms::{Groups, Order};
use super::window::Window;
use crate::dialect::scalar::{Conversion, Scalar};
use crate::document::{CollectionName, ValueModel};
use crate::query::logical::{self, JoinKind, RowKey, StarReads};

pub(in crate::dialect) type Output = logical::Output<Scalar>;
pub(in crate::dialect) type Column = logical::Column<Scalar>;

/// The place of the current element of [`Block::expansion`].
pub(in crate::dialect) const EXPANSION: usize = usize::MAX;

/// A query. Each row of its result is an object.
#[derive(Debug, Clone)]
pub(in crate::dialect) enum Query {
    Block(Box<Block>),
    /// Set operations, from left to right.
    Compound(Box<Query>, Vec<Combination>),
    /// The second part reads [`Source::WorkingTable`] with this number.
    Recursive(usize, Box<Query>, Box<Combination>),
}

/// A set operator and its right operand.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Combination {
    pub operator: SetOperator,
    pub is_distinct: bool,
    pub query: Query,
    pub key: RowKey,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum SetOperator {
    Union,
    Intersect,
    Except,
}

/// One `SELECT`.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Block {
    /// In the order of the text. A position here is the place in [`Scalar::Field`].
    pub sources: Vec<Source>,
    pub from: Vec<Item>,
    /// `WHERE`
    pub condition: Option<Scalar>,
    /// `GROUP BY`, or aggregates without it. Later clauses read the values of a group instead of documents.
    pub groups: Option<Groups>,
    pub having: Option<Scalar>,
    pub windows: Vec<Window>,
    pub qualify: Option<Scalar>,
    /// The array of an `UNNEST` among the columns.
    pub expansion: Option<Scalar>,
    pub output: Output,
    pub is_distinct: bool,
    /// The key of `DISTINCT`.
    pub row_key: RowKey,
    pub order: Vec<Order>,
    pub offset: usize,
    pub limit: Option<usize>,
    pub unqualified: Vec<Unqualified>,
    pub subqueries: Subqueries,
    /// Whether it reads an enclosing row or a working table, and therefore runs many times.
    pub is_correlated: bool,
    /// All blocks of a statement share it.
    pub star_reads: Arc<StarReads>,
    pub model: ValueModel,
}

#[derive(Debug, Clone)]
pub(in crate::dialect) enum Source {
    Stored(CollectionName),
    /// With a value for each of its parameters.
    Derived(Arc<Derived>, Vec<Scalar>),
    /// `UNNEST`
    Elements(Scalar),
    WorkingTable(usize),
}

/// A part of `FROM`, and its join to the parts before it. A full join is always the second of two items.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Item {
    pub member: Member,
    pub kind: JoinKind,
    pub on: Option<Scalar>,
}

#[derive(Debug, Clone)]
pub(in crate::dialect) enum Member {
    /// The source at this place.
    Source(usize),
    /// Items that must be joined with each other first, because of an outer join.
    Nested(Vec<Item>),
}

/// A query inside another one.
#[derive(Debug)]
pub(in crate::dialect) struct Derived {
    pub query: Query,
    /// The numbers of the [`Scalar::Outer`] values and working tables that it takes from its enclosing queries.
    pub parameters: Vec<usize>,
    /// The number of places that read it.
    pub uses: AtomicUsize,
}

/// The subqueries in the expressions of one `SELECT` or write, by their numbers.
#[derive(Debug, Clone, Default)]
pub(in crate::dialect) struct Subqueries(pub Vec<Subquery>);

/// Its operands in an expression are those of `quantified`, followed by a value for each parameter of `table`.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Subquery {
    pub table: Arc<Derived>,
    pub quantified: Option<Quantified>,
}

/// The comparison of `IN` or `ANY`.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Quantified {
    /// The number of the [`Scalar::Outer`] for each operand on the left.
    pub operands: Vec<usize>,
    /// The columns of the subquery as they are compared. They read place 0.
    pub columns: Vec<Scalar>,
    /// Compares both.
    pub condition: Scalar,
    /// Set for a plain `IN` with one operand, for which a list of constants can stand.
    pub membership: Option<Membership>,
}

/// How the rows of a subquery become the list of an `IN`.
#[derive(Debug, Clone, Copy)]
pub(in crate::dialect) struct Membership {
    pub conversion: Option<Conversion>,
    /// Whether the list also has the number that stands for each id.
    pub has_numbers: bool,
}

impl SetOperator {
    pub fn name(self) -> &'static str {
        match self {
            SetOperator::Union => "UNION",
            SetOperator::Intersect => "INTERSECT",
            SetOperator::Except => "EXCEPT",
        }
    }
}

impl Query {
    /// The `SELECT`s that its set operations combine.
    pub fn blocks(&self) -> Vec<&Block> {
        match self {
            Query::Block(block) => vec![block],
            Query::Compound(first, others) => {
                first.blocks().into_iter().chain(others.iter().flat_map(|other| other.query.blocks())).collect()
            }
            Query::Recursive(_, anchor, step) => [anchor.blocks(), step.query.blocks()].concat(),
        }
    }

    pub fn for_each_block(&mut self, change: &mut dyn FnMut(&mut Block)) {
        match self {
            Query::Block(block) => change(block),
            Query::Compound(first, others) => {
                first.for_each_block(change);
                others.iter_mut().for_each(|other| other.query.for_each_block(change));
            }
            Query::Recursive(_, anchor, step) => {
                anchor.for_each_block(change);
                step.query.for_each_block(change);
            }
        }
    }

    /// The first collection in a `FROM`. Its collation is that of the query.
    pub fn collection(&self) -> Option<&CollectionName> {
        self.blocks().into_iter().flat_map(|block| &block.sources).find_map(|source| match source {
            Source::Stored(name) => Some(name),
            Source::Derived(table, _) => table.query.collection(),
            Source::Elements(_) | Source::WorkingTable(_) => None,
        })
    }
}

impl Block {
    /// The cross product of `sources`, without columns.
    pub fn new(sources: Vec<Source>, model: ValueModel) -> Block {
        Block {
            from: (0..sources.len()).map(|place| Item::inner(Member::Source(place))).collect(),
            sources,
            condition: None,
            groups: None,
            having: None,
            windows: Vec::new(),
            qualify: None,
            expansion: None,
            output: Output::Columns(Vec::new()),
            is_distinct: false,
            row_key: RowKey::default(),
            order: Vec::new(),
            offset: 0,
            limit: None,
            unqualified: Vec::new(),
            subqueries: Subqueries::default(),
            is_correlated: false,
            star_reads: Arc::default(),
            model,
        }
    }

    /// The expressions up to and including the grouping.
    pub fn early_scalars(&mut self) -> Vec<&mut Scalar> {
        let mut all: Vec<&mut Scalar> = self.condition.iter_mut().collect();
        for source in &mut self.sources {
            match source {
                Source::Derived(_, arguments) => all.extend(arguments),
                Source::Elements(array) => all.push(array),
                Source::Stored(_) | Source::WorkingTable(_) => {}
            }
        }

        let mut items: Vec<&mut Item> = self.from.iter_mut().collect();
        while let Some(Item { member, on, .. }) = items.pop() {
            all.extend(on);
            if let Member::Nested(inside) = member {
                items.extend(inside);
            }
        }

        all.extend(self.groups.iter_mut().flat_map(Groups::scalars));
        all
    }

    /// The expressions after the grouping.
    pub fn late_scalars(&mut self) -> Vec<&mut Scalar> {
        let mut all: Vec<&mut Scalar> = self.output.values_mut().chain(&mut self.having).collect();
        all.extend(self.windows.iter_mut().flat_map(Window::scalars).chain(&mut self.qualify));
        all.extend(self.order.iter_mut().map(|term| &mut term.by).chain(&mut self.expansion));
        all
    }

    /// The number of places before that of the first window function.
    pub fn width_before_windows(&self) -> usize {
        match &self.groups {
            Some(groups) => groups.aggregates.len() + groups.keys.len(),
            None => self.sources.len().max(1),
        }
    }

    /// Replaces each [`Scalar::Window`] by its place, which is known once all aggregates and calls are.
    pub fn assign_window_places(&mut self) {
        let mut width = self.width_before_windows();
        let mut first_places = Vec::new();
        for window in &self.windows {
            first_places.push(width);
            width += window.calls.len();
        }

        for scalar in self.late_scalars() {
            scalar.rewrite(&mut |part| {
                if let Scalar::Window { window, call } = *part {
                    *part = Scalar::Whole(first_places[window] + call);
                }
            });
        }
    }
}

impl Item {
    pub fn inner(member: Member) -> Item {
        Item { member, kind: JoinKind::Inner, on: None }
    }
}

impl Combination {
    /// Whether it is `UNION ALL`.
    pub fn is_concatenation(&self) -> bool {
        self.operator == SetOperator::Union && !self.is_distinct
    }
}
