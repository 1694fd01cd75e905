//! Traces the values of a query to stored documents.
//!
//! A traced expression reads only stored collections. Each of its places is a position in the list of all collections
//! that the statement names. Conditions are ignored, so it may have values that the query would leave out.

use std::collections::BTreeMap;

use crate::dialect::scalar::{Conversion, Function, Scalar, SubqueryForm, Test};
use crate::dialect::select::{Aggregate, Analytic, Block, Column, EXPANSION, Output, Summary};
use crate::document::ValueModel;
use crate::document::path::Path;
use crate::query::logical::ELEMENT;

/// The expressions that are kept for one value.
const MAX_ORIGINS: usize = 16;
/// The size of all traced expressions of a statement. Nested columns that read each other twice double it.
const MAX_TRACED_BYTES: usize = 4 << 20;

/// Traced expressions, of which a value is one. It is empty if the value is unknown.
pub(super) type Origins = Vec<Scalar>;

/// The rows of a source or a query.
#[derive(Clone, Default)]
pub(super) enum Rows {
    #[default]
    Unknown,
    /// The documents at this place.
    Stored(usize),
    /// The named columns, and the rows whose fields `*` adds.
    Columns(Vec<(String, Origins)>, Vec<Rows>),
    Union(Vec<Rows>),
    /// The elements of an array.
    Elements(Origins),
}

/// What the expressions of one clause can read.
#[derive(Default)]
pub(super) struct Frame {
    pub sources: Vec<Rows>,
    pub expansion: Rows,
    /// The aggregates, keys and windows by their places.
    pub computed: Vec<Origins>,
    /// The value of each subquery that has been visited, by its number.
    pub subqueries: BTreeMap<usize, Origins>,
}

pub(super) struct Tracer {
    pub model: ValueModel,
    /// The values of enclosing queries, by the numbers of their parameters.
    pub parameters: BTreeMap<usize, Origins>,
    traced_bytes: usize,
}

impl Tracer {
    pub fn new(model: ValueModel) -> Tracer {
        Tracer { model, parameters: BTreeMap::new(), traced_bytes: 0 }
    }

    /// Recursion is limited by the depth of expressions, which the binder checks.
    pub fn trace(&mut self, scalar: &Scalar, frame: &Frame) -> Origins {
        if self.traced_bytes > MAX_TRACED_BYTES {
            return Origins::new();
        }

        let mut origins = match scalar {
            Scalar::Literal(_) => vec![scalar.clone()],
            Scalar::Field { place: EXPANSION, path } => self.field(&frame.expansion, path),
            Scalar::Field { place, path } => {
                frame.sources.get(*place).map_or(Origins::new(), |rows| self.field(rows, path))
            }
            Scalar::Whole(place) => frame.computed.get(*place).cloned().unwrap_or_default(),
            Scalar::Outer { number } => self.parameters.get(number).cloned().unwrap_or_default(),
            Scalar::Window { .. } => Origins::new(),
            Scalar::Test(Test::Subquery(number, SubqueryForm::Value), _) => {
                frame.subqueries.get(number).cloned().unwrap_or_default()
            }
            Scalar::Test(Test::Subquery(..), _) => vec![example("true")],
            Scalar::Test(test, operands) => {
                self.operands(operands, frame).into_iter().map(|list| Scalar::Test(test.clone(), list)).collect()
            }
            Scalar::Call(function, operands) => {
                self.operands(operands, frame).into_iter().map(|list| Scalar::Call(function.clone(), list)).collect()
            }
        };

        origins.truncate(MAX_ORIGINS);
        // The operands have been counted already.
        let copied = origins.iter().skip(usize::from(!scalar.operands().is_empty()));
        self.traced_bytes += copied.map(Scalar::size).sum::<usize>();
        origins
    }

    /// Lists of traced operands, in which each origin of each operand occurs.
    fn operands(&mut self, operands: &[Scalar], frame: &Frame) -> Vec<Vec<Scalar>> {
        let traced: Vec<Origins> = operands.iter().map(|operand| self.trace(operand, frame)).collect();
        if traced.iter().any(Vec::is_empty) {
            return Vec::new();
        }

        let count = traced.iter().map(Vec::len).max().unwrap_or(1);
        (0..count).map(|n| traced.iter().map(|origins| origins[n % origins.len()].clone()).collect()).collect()
    }

    /// Recursion is limited by the nesting of queries.
    fn field(&self, rows: &Rows, path: &Path) -> Origins {
        let (first, rest) = path.text().split_once('.').unwrap_or((path.text(), ""));
        let below = |origins: &[Scalar]| origins.iter().filter_map(|origin| self.member(origin, rest)).collect();

        match rows {
            Rows::Unknown => Origins::new(),
            Rows::Stored(place) => vec![Scalar::Field { place: *place, path: path.clone() }],
            Rows::Union(all) => self.field_of_any(all, path),
            Rows::Elements(_) if first != ELEMENT => vec![example("1")],
            Rows::Elements(arrays) => below(&Vec::from_iter(arrays.iter().flat_map(|array| self.elements(array)))),
            Rows::Columns(columns, stars) => match columns.iter().find(|(name, _)| name == first) {
                Some((_, origins)) => below(origins),
                // The first `*` that has a field provides it, and every document has an id.
                None if first == "_id" => self.field_of_any(&stars[..stars.len().min(1)], path),
                None => self.field_of_any(stars, path),
            },
        }
    }

    fn field_of_any(&self, all: &[Rows], path: &Path) -> Origins {
        all.iter().flat_map(|rows| self.field(rows, path)).take(MAX_ORIGINS).collect()
    }

    /// The value at the path `names` inside a value.
    fn member(&self, origin: &Scalar, names: &str) -> Option<Scalar> {
        match origin {
            _ if names.is_empty() => Some(origin.clone()),
            Scalar::Field { place, path } => {
                let path = Path::parse(&format!("{}.{names}", path.text()), self.model).ok()?;
                Some(Scalar::Field { place: *place, path })
            }
            _ => None,
        }
    }

    /// The first element of each stored array stands for the others.
    fn elements(&self, array: &Scalar) -> Origins {
        match array {
            Scalar::Call(Function::Array, elements) => elements.clone(),
            Scalar::Call(Function::Named(entry), operands) => match entry.name {
                "GENERATE_SERIES" => operands.iter().take(1).cloned().collect(),
                "STRING_TO_ARRAY" => vec![Scalar::text("")],
                _ => Origins::new(),
            },
            _ => match array.constant(self.model) {
                Some(array) => array.elements().take(MAX_ORIGINS).map(|one| Scalar::literal(one.to_vec())).collect(),
                None => self.member(array, "0").into_iter().collect(),
            },
        }
    }

    /// Adds the aggregates and the keys of a block to its frame.
    pub fn add_groups(&mut self, block: &Block, frame: &mut Frame) {
        let mut computed = Vec::new();
        if let Some(groups) = &block.groups {
            computed.extend(groups.aggregates.iter().map(|aggregate| self.aggregate(aggregate, frame)));
            computed.extend(groups.keys.iter().map(|key| self.trace(key, frame)));
        }
        computed.resize(block.width_before_windows(), Origins::new());
        frame.computed = computed;
    }

    /// Adds the result of a window function to a frame.
    pub fn add_window_call(&mut self, function: &Analytic, frame: &mut Frame) {
        let origins = match function {
            Analytic::Shift { value, .. } | Analytic::Nth(value, _) | Analytic::Last(value) => self.trace(value, frame),
            Analytic::Aggregate(aggregate) => self.aggregate(aggregate, frame),
            _ => vec![example("1")],
        };
        frame.computed.push(origins);
    }

    fn aggregate(&mut self, aggregate: &Aggregate, frame: &Frame) -> Origins {
        match (aggregate.summary, &aggregate.of) {
            (_, Scalar::Call(Function::Grouping(_), _)) => vec![example("1")],
            (Summary::Array, of) => {
                self.trace(of, frame).into_iter().map(|entry| Scalar::Call(Function::Array, vec![entry])).collect()
            }
            // The least of some truth values is a number.
            (Summary::Least | Summary::Greatest, Scalar::Test(..)) => Origins::new(),
            (Summary::Least | Summary::Greatest | Summary::Single, of) => self.trace(of, frame),
            _ => vec![example("1")],
        }
    }

    pub fn output(&mut self, output: &Output, frame: &Frame) -> Rows {
        let Output::Columns(columns) = output else { return frame.sources.first().cloned().unwrap_or_default() };

        let mut named = Vec::new();
        let mut stars = Vec::new();
        for column in columns {
            match column {
                Column::Named(name, value) => named.push((name.clone(), self.trace(value, frame))),
                Column::Members(Scalar::Whole(place)) | Column::Joined(Scalar::Whole(place), _) => {
                    stars.push(frame.sources.get(*place).cloned().unwrap_or_default());
                }
                Column::Members(_) | Column::Joined(..) => stars.push(Rows::Unknown),
            }
        }
        Rows::Columns(named, stars)
    }
}

impl Rows {
    /// The values of the named column at a position.
    pub fn column(&self, position: usize) -> Origins {
        match self {
            Rows::Columns(columns, _) => columns.get(position).map(|(_, origins)| origins.clone()).unwrap_or_default(),
            Rows::Union(all) => all.iter().flat_map(|rows| rows.column(position)).take(MAX_ORIGINS).collect(),
            Rows::Unknown | Rows::Stored(_) | Rows::Elements(_) => Origins::new(),
        }
    }
}

/// A constant that stands for all values of its type.
pub(super) fn example(json: &str) -> Scalar {
    Scalar::literal(json.as_bytes().to_vec())
}

/// Takes `COALESCE` and `CASE` apart, so that a default of the right type does not hide a field of the wrong one.
pub(super) fn alternatives(scalar: &Scalar) -> Origins {
    let of_all =
        |results: &mut dyn Iterator<Item = &Scalar>| results.flat_map(alternatives).take(MAX_ORIGINS).collect();
    let of_branches = |operands: &[Scalar]| of_all(&mut operands.iter().skip(1).step_by(2).chain(operands.last()));

    match scalar {
        Scalar::Literal(None) => Origins::new(),
        Scalar::Call(Function::Case, operands) => of_branches(operands),
        Scalar::Call(Function::Switch, operands) => of_branches(&operands[..operands.len() - 1]),
        Scalar::Call(Function::Named(entry), operands) if entry.name == "IIF" => of_branches(operands),
        Scalar::Call(Function::Named(entry), operands) if entry.name == "NULLIF" => alternatives(&operands[0]),
        Scalar::Call(Function::Named(entry), operands) if matches!(entry.name, "COALESCE" | "IFNULL") => {
            of_all(&mut operands.iter())
        }
        Scalar::Call(Function::Convert(Conversion::Computed), operands) => alternatives(&operands[0]),
        Scalar::Call(Function::Convert(conversion), operands) if *conversion != Conversion::Unkeyed => {
            alternatives(&operands[0]).into_iter().map(|one| one.converted(*conversion)).collect()
        }
        _ => vec![scalar.clone()],
    }
}
