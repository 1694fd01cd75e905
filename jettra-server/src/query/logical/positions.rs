//! How the operators of a query take part in keeping [field positions](field_positions).

use std::sync::Arc;

use super::plan::{Operator, Stage};
use crate::document::path::field_positions::{self, PositionStage};
use crate::document::path::field_set::FieldSet;
use crate::document::projection::reshape::{Shape, sees_placeholder};

pub(super) fn keep(stages: &mut [Stage]) {
    field_positions::keep_removed(stages);
    field_positions::keep_missing(stages);
}

impl PositionStage for Stage {
    fn changes_documents(&self) -> bool {
        match &self.operator {
            Operator::Shape(shape) => shape.computes(),
            Operator::Replace(root) => root.as_path().is_none(),
            Operator::Unwind(_)
            | Operator::Lookup(_)
            | Operator::GraphLookup(_)
            | Operator::Group(_)
            | Operator::Window(_)
            | Operator::AutoBuckets(..) => true,
            _ => false,
        }
    }

    fn removal(&mut self) -> Option<&mut Shape> {
        match &mut self.operator {
            Operator::Shape(shape) => Some(Arc::make_mut(shape)),
            Operator::Unwind(unwind) if unwind.keeps_empty => Some(&mut Arc::make_mut(unwind).without),
            _ => None,
        }
    }

    fn reserve_positions(&mut self, is_set_later: &mut dyn FnMut(&str) -> bool) {
        match &mut self.operator {
            Operator::Shape(shape) => Arc::make_mut(shape).reserve_positions(is_set_later),
            Operator::Replace(root) => Arc::make_mut(root).reserve_positions(is_set_later),
            _ => {}
        }
    }

    fn sets(&self, name: &str) -> bool {
        match &self.operator {
            Operator::Shape(shape) => shape.fills(&[name]) == Some(true),
            Operator::Lookup(lookup) => lookup.operands.into.fills(&[name]) == Some(true),
            _ => false,
        }
    }

    fn fills(&self, path: &[&str]) -> Option<bool> {
        match &self.operator {
            Operator::Shape(shape) => shape.fills_unseen(path),
            operator if sees_placeholder(&operator.inputs(FieldSet::EMPTY), path) => Some(false),
            Operator::Lookup(lookup) => lookup.operands.into.fills(path),
            Operator::Match(_) | Operator::Sort { .. } | Operator::Skip(_) | Operator::Limit(_) => None,
            _ => Some(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use crate::document::ValueModel;
    use crate::query::exec::run_on_documents;
    use crate::query::logical::Pipeline;
    use crate::query::memory::Budget;

    const STAGES: &[&str] = &[
        r#"{"$unset":["a","d.e"]}"#,
        r#"{"$project":{"b":0}}"#,
        r#"{"$project":{"a":1,"d":1}}"#,
        r#"{"$unwind":{"path":"$b","preserveNullAndEmptyArrays":true}}"#,
        r#"{"$unwind":{"path":"$b","preserveNullAndEmptyArrays":true,"includeArrayIndex":"b"}}"#,
        r#"{"$set":{"a":{"$ifNull":["$a",7]}}}"#,
        r#"{"$set":{"a":"$$REMOVE","b.z":1}}"#,
        r#"{"$set":{"d.e":2}}"#,
        r#"{"$set":{"d":"$c"}}"#,
        r#"{"$set":{"copy":"$d"}}"#,
        r#"{"$set":{"copy":"$$ROOT"}}"#,
        r#"{"$lookup":{"from":"f","localField":"b","foreignField":"y","as":"b"}}"#,
        r#"{"$match":{"a":{"$exists":false}}}"#,
        r#"{"$sort":{"a":1}}"#,
        r#"{"$replaceWith":{"a":"$absent","b":"$absent","c":"$c"}}"#,
        r#"{"$project":{"a":"$absent","b":"$absent","c":"$c"}}"#,
    ];

    fn run(stages: &[&str], rows: &[Bytes]) -> Vec<Bytes> {
        let pipeline = Pipeline::parse(format!("[{}]", stages.join(",")).as_bytes(), ValueModel::Bson).unwrap();
        run_on_documents(&pipeline, rows, Budget::standalone(|| Ok(()))).unwrap()
    }

    fn documents() -> [Bytes; 1] {
        [Bytes::from(r#"{"_id":1,"a":1,"b":[],"\u0002a":3,"d":[{"e":1,"f":2}],"c":4}"#)]
    }

    #[test]
    fn a_field_returns_to_its_position() {
        let stages = [STAGES[3], STAGES[0], STAGES[12], STAGES[11], STAGES[7], STAGES[5]];
        let expected = r#"{"_id":1,"a":7,"b":[],"\u0002a":3,"d":[{"e":2,"f":2}],"c":4}"#;
        assert_eq!(run(&stages, &documents()), [expected]);
        let expected = r#"{"_id":1,"b":[],"\u0002a":3,"d":[{"f":2}],"c":4,"a":7}"#;
        assert_eq!(run(&[STAGES[0], STAGES[5]], &documents()), [expected], "removed from a stored document");
    }

    #[test]
    fn a_missing_field_keeps_its_position() {
        assert_eq!(run(&[STAGES[14], STAGES[12], STAGES[5]], &documents()), [r#"{"a":7,"c":4}"#]);
        assert_eq!(run(&[STAGES[15], STAGES[5]], &documents()), [r#"{"_id":1,"a":7,"c":4}"#]);

        let escaped = [r#"{"$replaceWith":{"x\ny":"$absent","c":"$c"}}"#, r#"{"$set":{"x\ny":1}}"#];
        assert_eq!(run(&escaped, &documents()), [r#"{"x\ny":1,"c":4}"#]);
    }

    proptest! {
        #[test]
        fn placeholders_change_only_the_order_of_fields(stages in prop::collection::vec(prop::sample::select(STAGES), 2..6)) {
            let unordered = |rows: Vec<Bytes>| -> Vec<serde_json::Value> {
                rows.iter().map(|row| serde_json::from_slice(row).unwrap()).collect()
            };
            let one_by_one = stages.chunks(1).fold(documents().to_vec(), |rows, stage| run(stage, &rows));
            prop_assert_eq!(unordered(run(&stages, &documents())), unordered(one_by_one));
        }
    }
}
