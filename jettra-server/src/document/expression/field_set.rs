//! The top-level fields on which an expression depends.

use super::path::Start;
use super::{Expression, Node};
use crate::document::path::field_set::FieldSet;
use crate::document::projection::metadata;

impl Expression {
    /// Adds the fields that it reads from the document, which is column 0 of a row.
    pub fn add_inputs(&self, fields: &mut FieldSet) {
        self.node.add_inputs(fields);
    }

    /// The top-level fields that it reads.
    pub(crate) fn inputs(&self) -> FieldSet {
        let mut fields = FieldSet::EMPTY;
        self.add_inputs(&mut fields);
        fields
    }
}

impl Node {
    pub(super) fn add_inputs(&self, fields: &mut FieldSet) {
        match self {
            Node::Path(path) => match (path.from, path.top_level_name()) {
                (Start::Document, Some(name)) => fields.add(name),
                (Start::Document, None) => *fields = FieldSet::ALL,
                (Start::Variable(_), _) => {}
            },
            Node::Invariant(invariant) => invariant.node.add_inputs(fields),
            Node::Meta(_) => fields.add(metadata::FIELD),
            Node::Field(0, path) => fields.add_path(path),
            Node::Column(0) => *fields = FieldSet::ALL,
            // `$getField` reads the document by default, and `$rand` differs for each one, so it must not pass for a constant.
            Node::Call(call) if matches!(call.operator.name, "$getField" | "$rand") => *fields = FieldSet::ALL,
            Node::Call(call) | Node::Sql(call) => {
                call.arguments.iter().flatten().for_each(|node| node.add_inputs(fields))
            }
            Node::Object(members, _) => members.iter().for_each(|(_, node)| node.add_inputs(fields)),
            Node::Array(nodes) => nodes.iter().for_each(|node| node.add_inputs(fields)),
            Node::Literal(_) | Node::Date(_) | Node::Missing | Node::Column(_) | Node::Field(..) => {}
        }
    }
}
