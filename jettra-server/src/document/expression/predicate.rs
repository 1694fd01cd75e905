//! The parts of an expression that the planner understands: fields, constants and comparisons between them.

use std::borrow::Cow;
use std::cell::Cell;

use super::arguments::Scope;
use super::{Call, Coercion, Expression, Node};
use crate::document::ValueModel;
use crate::document::parsing::numeric_id;
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::value::Kind;

/// A condition, with its negations moved into the comparisons.
pub enum Predicate {
    All(Vec<Predicate>),
    Any(Vec<Predicate>),
    /// Compares a field with a constant, which may be missing. `accepts` is the result for a lesser, an equal and a
    /// greater field.
    Compare {
        path: Path,
        constant: Option<Vec<u8>>,
        accepts: [bool; 3],
    },
    /// Whether a field is an element of a constant array.
    In {
        path: Path,
        array: Vec<u8>,
        is_negated: bool,
    },
    Other,
}

impl Predicate {
    /// Whether its evaluation can fail.
    pub fn can_fail(&self) -> bool {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => parts.iter().any(Predicate::can_fail),
            Predicate::Compare { .. } | Predicate::In { .. } => false,
            Predicate::Other => true,
        }
    }
}

impl Expression {
    /// The expression as a condition.
    pub fn predicate(&self) -> Predicate {
        self.node.predicate(false, Scope::new(self.model.value(b"{}"), &self.collation, &Cell::new(0)))
    }

    /// The path, if the expression is a field of the document.
    pub fn as_path(&self) -> Option<Path> {
        self.node.as_path(self.model)
    }

    /// The paths of an expression that only arranges fields and literals.
    pub fn arranged_paths(&self) -> Option<Vec<Path>> {
        let mut paths = Vec::new();
        self.node.add_arranged(&mut paths, self.model).map(|()| paths)
    }
}

impl Node {
    fn as_path(&self, model: ValueModel) -> Option<Path> {
        match self {
            Node::Path(path) => path.in_document(model),
            Node::Field(0, path) => Some(Path::clone(path)),
            _ => None,
        }
    }

    fn add_arranged(&self, paths: &mut Vec<Path>, model: ValueModel) -> Option<()> {
        match self {
            Node::Literal(_) | Node::Missing => Some(()),
            Node::Object(members, _) => members.iter().try_for_each(|(_, node)| node.add_arranged(paths, model)),
            Node::Array(nodes) => nodes.iter().try_for_each(|node| node.add_arranged(paths, model)),
            node => node.as_path(model).map(|path| paths.push(path)),
        }
    }

    fn predicate<'a>(&'a self, is_negated: bool, scope: Scope<'a, '_>) -> Predicate {
        let Node::Call(call) = self else { return Predicate::Other };
        let parts =
            |is_negated| call.arguments.iter().flatten().map(|node| node.predicate(is_negated, scope)).collect();
        match (call.operator.name, is_negated) {
            ("$and", false) | ("$or", true) => Predicate::All(parts(is_negated)),
            ("$and", true) | ("$or", false) => Predicate::Any(parts(is_negated)),
            ("$not", _) => Predicate::All(parts(!is_negated)),
            _ => call.comparison(is_negated, scope).unwrap_or(Predicate::Other),
        }
    }
}

impl Call {
    fn comparison<'a>(&'a self, is_negated: bool, scope: Scope<'a, '_>) -> Option<Predicate> {
        let ([Some(left), Some(right)], model) = (&*self.arguments, scope.document.model()) else { return None };
        let is_in = self.operator.name == "$in";
        let mut accepts = match self.operator.name {
            "$eq" | "$in" => [false, true, false],
            "$ne" => [true, false, true],
            "$lt" => [true, false, false],
            "$lte" => [true, true, false],
            "$gt" => [false, false, true],
            "$gte" => [false, true, true],
            _ => return None,
        };
        let (path, operand) = left.as_path(model).map(|path| (path, right)).or_else(|| {
            accepts.reverse();
            Some((right.as_path(model).filter(|_| !is_in)?, left))
        })?;
        let mut inputs = FieldSet::EMPTY;
        operand.add_inputs(&mut inputs);
        let constant = (inputs == FieldSet::EMPTY).then(|| operand.evaluate(scope))?.ok()?;
        let constant = match self.coercion {
            Coercion::None => constant.map(Cow::into_owned),
            Coercion::Ids => constant.map(|json| numeric_id::of_each(model.value(&json)).into_owned()),
            Coercion::Dates => return None,
        };
        Some(match is_in {
            true => Predicate::In {
                path,
                array: constant.filter(|json| model.value(json).kind() == Kind::Array)?,
                is_negated,
            },
            false => Predicate::Compare { path, constant, accepts: accepts.map(|accepts| accepts != is_negated) },
        })
    }
}
