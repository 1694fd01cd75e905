//! Recognizes the plans that can be interrupted promptly.
//!
//! A query checks its budget between steps, never inside the evaluation of one document. A plan has *short steps* if that
//! evaluation is brief for every document below the size of a large row.

use super::order::SortKey;
use super::plan::{Input, Operator, Pipeline, Plan, Scan};
use crate::document::Filter;
use crate::document::filter::{SearchForm, Test};

/// The memory of the operands, which bounds the work of planning and the conditions per document.
const MAX_OPERAND_BYTES: usize = 32 << 10;
/// Comparing two polygons takes the product of their sizes.
const MAX_REGION_BYTES: usize = 2 << 10;

impl Plan {
    /// See the [module](self). Views are not resolved; their scan requires a thread.
    pub fn has_short_steps(&self) -> bool {
        matches!(&self.input, Input::Scan(scan) if scan.has_short_steps()) && self.pipeline.has_short_steps()
    }
}

impl Scan {
    pub fn has_short_steps(&self) -> bool {
        self.filter.has_short_steps()
    }
}

impl Pipeline {
    pub fn has_short_steps(&self) -> bool {
        self.memory <= MAX_OPERAND_BYTES
            && !self.has_slow_operator
            && self.stages.iter().all(|stage| stage.operator.has_short_steps())
    }
}

impl Filter {
    pub fn has_short_steps(&self) -> bool {
        self.memory() <= MAX_OPERAND_BYTES
            && !self.has_regex()
            && self.test.region_memory() <= MAX_REGION_BYTES
            && is_linear(&self.test)
    }
}

impl Operator {
    /// The pipeline accounts for the expressions of its stages.
    fn has_short_steps(&self) -> bool {
        match self {
            Operator::Match(filter) => filter.has_short_steps(),
            Operator::Project(projection, _) => projection.is_plain(),
            Operator::Lookup(lookup) => lookup.pipeline.has_short_steps(),
            Operator::Facet(facets) => facets.iter().all(|(_, pipeline)| pipeline.has_short_steps()),
            Operator::Union(other) => other.has_short_steps(),
            Operator::Sort { key, .. } => matches!(key, SortKey::Paths(_) | SortKey::Value),
            Operator::Shape(_)
            | Operator::Replace(_)
            | Operator::Values(_)
            | Operator::Group(_)
            | Operator::Distinct(_)
            | Operator::Skip(_)
            | Operator::Limit(_)
            | Operator::Unwind(_)
            | Operator::Count(_) => true,
            _ => false,
        }
    }
}

fn is_linear(test: &Test) -> bool {
    match test {
        Test::All(tests) | Test::Any(tests) => tests.iter().all(is_linear),
        Test::Not(test) => is_linear(test),
        Test::At(..) => !test.has_expression(),
        Test::Expression(expression) => expression.is_linear(),
        Test::Search(search) => !matches!(search.form, SearchForm::Vector(_)),
        Test::Schema(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::ValueModel;

    #[test]
    fn patterns_loops_and_reports_have_long_steps_at_any_depth() {
        for (stage, is_short) in [
            (r#"{"$match":{"a":{"$in":[1,2]},"$expr":{"$eq":["$b","$c"]}}}"#, true),
            (r#"{"$group":{"_id":"$a","n":{"$sum":{"$multiply":["$b",2]}}}}"#, true),
            (r#"{"$match":{"a":{"$elemMatch":{"b":{"$regex":"c"}}}}}"#, false),
            (r#"{"$match":{"$expr":{"$size":{"$range":[0,"$a"]}}}}"#, false),
            (r#"{"$group":{"_id":{"$map":{"input":"$a","in":1}}}}"#, false),
            (r#"{"$indexStats":{}}"#, false),
        ] {
            let joined = format!(r#"[{{"$lookup":{{"from":"c","as":"d","let":{{"v":1}},"pipeline":[{stage}]}}}}]"#);
            for text in [format!("[{stage}]"), joined] {
                let pipeline = Pipeline::parse(text.as_bytes(), ValueModel::Bson).unwrap();
                assert_eq!(Plan::aggregate("c", pipeline).has_short_steps(), is_short, "{text}");
            }
        }
    }
}
