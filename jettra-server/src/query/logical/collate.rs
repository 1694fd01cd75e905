//! Gives a collation to the stages of a plan. Nested plans receive it when they start.

use std::sync::Arc;

use super::{
    Column, Extension, Foreign, Invocation, Join, Operator, OrderBy, OrderKey, Output, Pipeline, Plan, SortKey,
};
use crate::document::{Collate, Collation};

impl Collate for Pipeline {
    fn collate(&mut self, collation: &Collation) {
        self.stages.iter_mut().for_each(|stage| stage.operator.collate(collation));
    }
}

impl Collate for Operator {
    fn collate(&mut self, collation: &Collation) {
        match self {
            Operator::Match(filter) => filter.collate(collation),
            Operator::Where(expression)
            | Operator::Replace(expression)
            | Operator::Redact(expression)
            | Operator::Documents(expression) => expression.collate(collation),
            Operator::Shape(shape) => shape.collate(collation),
            Operator::Project(projection, filter) => {
                projection.collate(collation);
                filter.collate(collation);
            }
            Operator::Output(output, keys) => {
                output.collate(collation);
                Arc::make_mut(keys).collate(collation);
            }
            Operator::Group(group) | Operator::AutoBuckets(group, _) => group.collate(collation),
            Operator::Sort { key: SortKey::Paths(sort), .. } => sort.collate(collation),
            Operator::Window(window) => window.collate(collation),
            Operator::SortNullRuns { keys, .. } => Arc::make_mut(keys).collate(collation),
            Operator::Join(join) => join.collate(collation),
            Operator::Extend(extension) => extension.collate(collation),
            Operator::Lookup(lookup) => {
                Arc::make_mut(lookup).operands.variables.iter_mut().for_each(|(_, value)| value.collate(collation));
            }
            Operator::GraphLookup(graph) => Arc::make_mut(graph).start.collate(collation),
            // These compare nothing, or take the collation from their executor.
            Operator::Sort { .. }
            | Operator::Values(_)
            | Operator::Distinct(_)
            | Operator::Narrow(_)
            | Operator::SetOperation(_)
            | Operator::Report(_)
            | Operator::Densify(_)
            | Operator::Skip(_)
            | Operator::Limit(_)
            | Operator::Unwind(_)
            | Operator::Count(_)
            | Operator::Facet(_)
            | Operator::Union(_) => {}
        }
    }
}

impl Collate for Join<Plan> {
    fn collate(&mut self, collation: &Collation) {
        for key in &mut self.keys {
            key.local.collate(collation);
            key.foreign.collate(collation);
        }
        for search in &mut self.searches {
            search.expressions_mut().into_iter().for_each(|expression| expression.collate(collation));
        }
        self.extensions.collate(collation);
        self.condition.collate(collation);

        match &mut self.foreign {
            Foreign::Collection(collection) => collection.condition.collate(collation),
            Foreign::Lateral(invocation) => invocation.collate(collation),
            Foreign::Elements(array) => array.collate(collation),
            Foreign::Plan(_) => {}
        }
    }
}

impl Collate for Extension<Plan> {
    fn collate(&mut self, collation: &Collation) {
        if let Extension::Subquery { invocation, guard, .. } = self {
            invocation.collate(collation);
            guard.iter_mut().for_each(|guard| guard.collate(collation));
        }
    }
}

impl Collate for Invocation<Plan> {
    fn collate(&mut self, collation: &Collation) {
        self.arguments.iter_mut().for_each(|(_, argument)| argument.collate(collation));
    }
}

impl Collate for Output {
    fn collate(&mut self, collation: &Collation) {
        let Output::Columns(columns) = self else { return };
        for column in columns {
            if let Column::Named(_, value) = column {
                value.collate(collation);
            }
        }
    }
}

impl Collate for OrderKey {
    fn collate(&mut self, collation: &Collation) {
        self.collation = collation.clone();
        if let OrderBy::Expression(expression) = &mut self.by {
            expression.collate(collation);
        }
    }
}
