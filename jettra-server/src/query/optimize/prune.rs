//! `$unwind` copies its document for each element and a window buffers it, so both drop the unused fields.

use std::sync::Arc;

use crate::document::path::field_set::FieldSet;
use crate::document::projection::metadata;
use crate::query::logical::{Operator, Plan, Stage};

pub(super) fn rewrite(plan: &mut Plan) {
    let stages = &mut plan.pipeline.stages;
    let Some(first) =
        stages.iter().position(|stage| matches!(stage.operator, Operator::Unwind(_) | Operator::Window(_)))
    else {
        return;
    };
    let mut needed = FieldSet::ALL;
    for stage in stages[first..].iter_mut().rev() {
        // Metadata also passes the stages that drop all other fields.
        let needs_metadata = needed.names().is_none_or(|names| names.iter().any(|name| &**name == metadata::FIELD));
        needed = stage.operator.inputs(needed);
        if needs_metadata && stage.operator.is_one_to_one() {
            needed.add(metadata::FIELD);
        }
        if let Operator::Unwind(unwind) = &mut stage.operator
            && unwind.needed != needed
        {
            Arc::make_mut(unwind).needed = needed.clone();
        }
        if let Operator::Window(window) = &mut stage.operator
            && window.needed != needed
        {
            Arc::make_mut(window).needed = needed.clone();
        }
    }

    // The operators of SQL report their inputs as paths.
    for n in first..stages.len() {
        if matches!(&stages[n].operator, Operator::Window(window) if window.into.is_none())
            && let needed = Stage::reads(&stages[n..]).top_level()
            && let Operator::Window(window) = &mut stages[n].operator
        {
            Arc::make_mut(window).needed = needed;
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::document::ValueModel;
    use crate::query::exec::run_on_documents;
    use crate::query::logical::Pipeline;
    use crate::query::memory::Budget;

    const DOCUMENTS: [&str; 4] = [
        r#"{"_id":"z","a":[{"x":1},{"x":2}],"b":[3,4],"c":1,"d":{"e":[1,2]}}"#,
        r#"{"_id":"y","d":{"e":5},"\u0063":2,"b":[],"a":[{"x":2},7]}"#,
        r#"{"_id":"x","c":1,"a":{"x":3},"b":[4]}"#,
        r#"{"_id":"w","a":[],"c":2}"#,
    ];
    const STAGES: &[&str] = &[
        r#"{"$unwind":{"path":"$b","preserveNullAndEmptyArrays":true,"includeArrayIndex":"d.i"}}"#,
        r#"{"$unwind":"$d.e"}"#,
        r#"{"$match":{"$or":[{"c":2},{"b":{"$ne":3}}]}}"#,
        r#"{"$match":{"$expr":{"$eq":["$c","$a.x"]}}}"#,
        r#"{"$sort":{"c":-1}}"#,
        r#"{"$skip":1}"#,
        r#"{"$setWindowFields":{"sortBy":{"c":-1},"output":{"d.w":{"$push":"$b","window":{"documents":[-1,0]}}}}}"#,
        r#"{"$addFields":{"d.f":"$c"}}"#,
        r#"{"$unset":"c"}"#,
        r#"{"$project":{"d.e":1,"n":["$b"]}}"#,
        r#"{"$project":{"_id":0,"c":{"$getField":"c"}}}"#,
        r#"{"$replaceWith":{"c":{"$let":{"vars":{"v":"$d"},"in":["$$v.e","$$CURRENT.b"]}}}}"#,
        r#"{"$group":{"_id":"$a.x","all":{"$push":"$$ROOT"}}}"#,
        r#"{"$group":{"_id":null,"c":{"$top":{"output":"$d","sortBy":{"c":-1}}}}}"#,
        r#"{"$count":"c"}"#,
    ];

    fn pipeline(stages: &[&str], model: ValueModel) -> Pipeline {
        Pipeline::parse(format!("[{}]", stages.join(",")).as_bytes(), model).unwrap()
    }

    #[test]
    fn unwind_carries_only_the_fields_that_are_read_later() {
        let stages = [
            r#"{"$unwind":"$a"}"#,
            r#"{"$lookup":{"from":"f","localField":"b.x","foreignField":"y","let":{"v":"$c"},"pipeline":[],"as":"l"}}"#,
            r#"{"$sortByCount":"$l"}"#,
        ];
        let mut plan = Plan::aggregate("c", pipeline(&stages, ValueModel::Json));
        rewrite(&mut plan);
        let Operator::Unwind(unwind) = &plan.pipeline.stages[0].operator else { panic!("{plan:?}") };
        assert_eq!(unwind.needed.extract(DOCUMENTS[2].as_bytes()).unwrap(), br#"{"c":1,"a":{"x":3},"b":[4]}"#);
    }

    proptest! {
        #[test]
        fn a_pruned_pipeline_equals_its_stages_run_one_by_one(
            mut stages in prop::collection::vec(prop::sample::select(STAGES), 1..5),
            model in prop::sample::select(&[ValueModel::Json, ValueModel::Bson][..]),
        ) {
            stages.insert(0, r#"{"$unwind":"$a"}"#);
            let run = |stages: &[&str], rows: &[Bytes]| {
                run_on_documents(&pipeline(stages, model), rows, Budget::standalone(|| Ok(()))).unwrap()
            };
            let documents = DOCUMENTS.map(Bytes::from);
            let expected = stages.chunks(1).fold(documents.to_vec(), |rows, stage| run(stage, &rows));
            prop_assert_eq!(run(&stages, &documents), expected);
        }
    }
}
