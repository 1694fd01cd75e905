//! mongosh text and SQL, through `/api/command`.

use serde_json::Value;

use super::call::Call;
use super::outcome::{Outcome, Part};
use super::values::typed;
use crate::common::Node;
use crate::requests::run;

pub async fn mongosh(node: &Node, db: &str, call: &Call, explains: bool) -> Outcome {
    let response = run(node, db, &call.text).await;
    let Ok(body) = response.success() else { return Outcome::http_error(&response) };
    match call.method.as_str() {
        "find" if explains => {
            let plan = run(node, db, &format!("{}.explain()", call.text)).await;
            Outcome::returned(call, typed(&body)).with_http_plan(Part::Plan, &plan)
        }
        "countDocuments" => Outcome::returned(call, typed(&body["count"])),
        method if call.writes() && method != "aggregate" && !method.starts_with("findOneAnd") => summary(&body),
        _ => Outcome::returned(call, typed(&body)),
    }
}

/// The cases pin the meaning of SQL on deliberately mixed data, for comparison with entry points that have no checks.
pub async fn sql(node: &Node, db: &str, statement: &str, explains: bool) -> Outcome {
    let db = &format!("{db}&strict=false");
    let response = run(node, db, statement).await;
    let Ok(body) = response.success() else { return Outcome::http_error(&response) };
    let outcome = typed(&body).as_array().map_or_else(|| summary(&body), |rows| Outcome::rows(rows));
    if !explains {
        return outcome;
    }
    outcome.with_http_plan(Part::SqlPlan, &run(node, db, &format!("EXPLAIN {statement}")).await)
}

fn summary(body: &Value) -> Outcome {
    let mut outcome = Outcome::result("ok").with(Part::Upserted, body["upserted"].as_str().unwrap_or(""));
    for (part, name) in [(Part::Count, "count"), (Part::Modified, "modified")] {
        if let Some(count) = body.get(name) {
            outcome = outcome.with(part, count);
        }
    }
    outcome
}
