//! Writes a plan from JettraDB's report as a tree of MongoDB's stages.

use std::sync::Arc;

use crate::document::index::PRIMARY;
use crate::document::value::Value;
use crate::error::{Error, Result};
use crate::mongo::encode::Writer;
use crate::state::Index;

#[derive(Clone, Copy)]
pub struct Stages<'a> {
    pub indexes: &'a [(Arc<Index>, u64)],
    /// `UPDATE` or `DELETE`, if the plan is the search of a write.
    pub write_stage: Option<&'static str>,
    /// Whether the stages show the keys and documents that they examined.
    pub has_statistics: bool,
}

/// A counter of a report; 0 if it is absent.
pub fn count(report: Value<'_>, name: &str) -> u64 {
    report.member(name).and_then(Value::integer).map_or(0, i64::unsigned_abs)
}

fn text(step: Value<'_>, name: &str) -> String {
    step.member(name).map(|value| value.text().into_owned()).unwrap_or_default()
}

impl Stages<'_> {
    /// Writes the root stage of a report, or of one of its rejected plans, into the open document.
    pub fn write(self, out: &mut Writer, report: Value<'_>) -> Result<()> {
        let sort = report.member("sortInMemory").is_some_and(|sorts| sorts == b"true").then_some("SORT");
        let outer = [self.write_stage, sort];
        for stage in outer.iter().flatten() {
            out.string("stage", stage);
            out.document("inputStage");
        }

        let plan = report.member("plan").ok_or_else(|| Error::internal("the report has no plan"))?;
        if text(plan, "stage") == "vectorSearch" {
            self.vectors(out, report, plan)?;
        } else {
            self.documents(out, report, plan)?;
        }
        outer.iter().flatten().for_each(|_| out.end());
        Ok(())
    }

    fn vectors(self, out: &mut Writer, report: Value<'_>, plan: Value<'_>) -> Result<()> {
        out.string("stage", "VECTOR_SEARCH");
        out.string("indexName", &text(plan, "index"));
        out.string("path", &text(plan, "path"));
        out.count("limit", count(plan, "limit"));
        if self.has_statistics {
            out.count("cachedVectorsExamined", count(plan, "cachedVectorsExamined"));
        }

        if let Some(filter) = plan.member("input") {
            out.document("inputStage");
            self.documents(out, report, filter)?;
            out.end();
        }
        Ok(())
    }

    fn documents(self, out: &mut Writer, report: Value<'_>, plan: Value<'_>) -> Result<()> {
        let (step, filter) = (plan.member("input").unwrap_or(plan), plan.member("filter"));
        // The totals belong to these stages only if no other collection was read.
        let examined = |name| (self.has_statistics && report.member("scans").is_none()).then(|| count(report, name));
        let is_scan = text(step, "stage") == "scan";
        let is_covered = filter.is_none() && count(report, "documentsExamined") == 0 && count(report, "returned") > 0;
        if is_covered && !is_scan {
            return self.keys(out, step, examined("keysExamined"));
        }
        out.string(
            "stage",
            match (&*text(step, "type"), step.member("nearest")) {
                _ if is_scan => "COLLSCAN",
                ("text", _) => "TEXT_MATCH",
                ("2d", Some(_)) => "GEO_NEAR_2D",
                (_, Some(_)) => "GEO_NEAR_2DSPHERE",
                _ => "FETCH",
            },
        );
        if let Some(filter) = filter {
            out.json("filter", &filter, filter.model())?;
        }
        if let Some(documents) = examined("documentsExamined") {
            out.count("docsExamined", documents);
        }
        if is_scan {
            out.string("direction", &text(step, "direction"));
            return Ok(());
        }
        out.document("inputStage");
        self.keys(out, step, examined("keysExamined"))?;
        out.end();
        Ok(())
    }

    /// Recursion is limited by the depth of a filter. Merged ranges of one index are shown as a single input.
    fn keys(self, out: &mut Writer, step: Value<'_>, examined: Option<u64>) -> Result<()> {
        if let Some(inputs) = step.member("inputs") {
            out.string("stage", "OR");
            out.array("inputStages");
            for (n, input) in inputs.elements().enumerate() {
                out.document(n);
                self.keys(out, input, None)?;
                out.end();
            }
            out.end();
        } else if step.member("merged").is_some() {
            out.string("stage", "SORT_MERGE");
            out.array("inputStages");
            out.document(0_usize);
            self.index_scan(out, step)?;
            out.end();
            out.end();
        } else {
            self.index_scan(out, step)?;
        }
        if let Some(keys) = examined {
            out.count("keysExamined", keys);
        }
        Ok(())
    }

    fn index_scan(self, out: &mut Writer, step: Value<'_>) -> Result<()> {
        let (name, model) = (text(step, "index"), step.model());
        out.string("stage", "IXSCAN");
        out.string("direction", &text(step, "direction"));
        if name == PRIMARY {
            return out
                .members(br#"{"indexName":"_id_","keyPattern":{"_id":1},"isMultiKey":false,"isUnique":true}"#, model);
        }
        out.string("indexName", &name);
        // The index may be newer than the list.
        let Some((index, _)) = self.indexes.iter().find(|(index, _)| index.definition.name == name) else {
            return Ok(());
        };
        let definition = &index.definition;
        out.json("keyPattern", &definition.pattern().to_json(), model)?;
        let bounds = definition.keys.iter().enumerate().map(|(n, key)| (key.path.text(), intervals(step, n)));
        let properties = serde_json::json!({
            "isMultiKey": index.multikey.is_set(),
            "isUnique": definition.unique,
            "isSparse": definition.sparse,
            "isPartial": definition.filter.is_some(),
            "indexBounds": bounds.collect::<serde_json::Value>(),
        });
        out.members(properties.to_string().as_bytes(), model)
    }
}

/// The ranges of the path at `position` of an index, such as `[10, ∞)`.
fn intervals(step: Value<'_>, position: usize) -> Vec<String> {
    let interval = |range: Value<'_>| range.elements().map(Value::text).collect::<Vec<_>>().join(", ");
    match (step.member("range"), step.member("ranges").and_then(|paths| paths.members().nth(position))) {
        (Some(range), _) if position == 0 => vec![interval(range)],
        (_, Some((_, ranges))) => ranges.elements().map(interval).collect(),
        _ => vec!["[MinKey, MaxKey]".to_owned()],
    }
}
