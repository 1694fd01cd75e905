//! The inputs of a pipeline besides its rows: other collections, and random numbers.

use crate::document::{Value, json};

/// The dependencies of a pipeline, including those of its nested pipelines. Views are not resolved.
pub struct Dependencies {
    pub collections: Vec<String>,
    /// Whether two runs on the same data may give different results.
    pub is_random: bool,
}

impl Dependencies {
    /// Analyzes the text of a valid pipeline that runs on `source`.
    pub fn of(source: &str, pipeline: Value<'_>) -> Dependencies {
        let mut collections = vec![source.to_owned()];
        let mut is_random = json::names(&pipeline).any(|name| name == "$rand" || name == "$sampleRate");

        let mut pending = vec![pipeline];
        while let Some(pipeline) = pending.pop() {
            for (stage, operand) in pipeline.elements().flat_map(Value::members) {
                match &*stage {
                    "$sample" => is_random |= operand.member("seed").is_none(),
                    "$facet" => pending.extend(operand.members().map(|(_, inner)| inner)),
                    "$lookup" | "$graphLookup" | "$unionWith" => {
                        let name = operand.member("from").or(operand.member("coll")).unwrap_or(operand);
                        collections.push(name.text().into_owned());
                        pending.extend(operand.member("pipeline"));
                    }
                    _ => {}
                }
            }
        }

        Dependencies { collections, is_random }
    }
}
