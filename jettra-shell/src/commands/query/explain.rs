//! `explain <col> [filter] […]`, `explain SELECT …`

use jettra_client::wire::{Candidate, Explanation, PlanReport};
use jettra_client::{CommandOutput, StatementOutput};
use serde_json::{Value, json};

use super::arguments::{OPTIONS, Query};
use super::strict;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::language::inspect;
use crate::output::{Report, table};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Shows a query's plan.
pub const COMMAND: Command = Command {
    name: "explain",
    aliases: &[],
    usage: "explain <arguments of find, or a query such as SELECT ...>",
    help: "show a query's plan, the indexes that were considered and execution statistics",
    arguments: &[Argument::Collection, Argument::OneOf(OPTIONS)],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// Explains either the arguments of `find` or a statement in a query language.
pub async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let database = shell.database()?;
    let mut warning = None;
    let (report, collections) = match arguments {
        // Whitespace or a parenthesis marks a statement rather than a collection name.
        [query] if query.contains(char::is_whitespace) || query.contains('(') => {
            let output = of_text(shell, database, query).await?;
            warning = output.warning().map(str::to_owned);
            (report(&output.parse()?, &output.parse()?), inspect::collections(query))
        }
        _ => {
            let query = Query::read(arguments, COMMAND.usage)?;
            let options = query.options.read(shell.reading());
            let explained = shell.client.explain_query(database, query.collection, &options).await;
            let plans = explained.map_err(|error| Failure::in_text(error, &query.filter))?;
            (report(&plans, &Value::Null), vec![query.collection.to_owned()])
        }
    };
    shell.note_warnings(warning.as_deref(), &collections, false).await;
    Ok(report)
}

async fn of_text(shell: &Shell, database: &str, query: &str) -> Result<CommandOutput, Failure> {
    let text = match inspect::first_word(query).as_str() {
        "db" if inspect::methods(query).contains(&"explain") => query.to_owned(),
        // Appended to a comment, `.explain()` would be ignored and the query would run.
        "db" => format!("{}.explain()", inspect::without_trailing_comments(query)),
        _ => format!("EXPLAIN {query}"),
    };
    let mut bound = shell.parameters.bind_query(&text)?;
    let (output, _) = strict::send(shell, database, &mut bound).await?;
    match output {
        StatementOutput::Value(plan) => Ok(plan),
        StatementOutput::Rows(_) => Err(Failure::Message("the statement returned rows instead of a plan".into())),
    }
}

/// An explanation for people: the plan as a tree, figures, the indexes, what would help. `response` has the further
/// fields of an SQL report.
pub fn report(plans: &PlanReport, response: &Value) -> Report {
    let explanation = &plans.explanation;
    let mut said = String::new();
    stage(&explanation.plan, "", "", &mut said);
    for scan in &plans.scans {
        said.extend(["In ", &text::plain(&scan.collection), ":\n"]);
        stage(&scan.plan, "  ", "  ", &mut said);
    }
    said.push_str(&outline(response));
    let Explanation { keys_examined, documents_examined, returned, sort_in_memory, ms, revision, .. } = explanation;
    let sorted = if *sort_in_memory { ", sorted in memory" } else { "" };
    let figures = format!(
        "Read {} and {} for {}{sorted}, in {ms:.1} ms at revision {revision}",
        counted(*keys_examined, "index key"),
        counted(*documents_examined, "document"),
        counted(*returned, "result"),
    );
    said.push_str(&text::wrapped(&figures, 80, 0));
    let row = |candidate: &Candidate| {
        let taken = if candidate.taken { "yes" } else { "no" };
        vec![candidate.index.clone(), taken.to_owned(), reason(&candidate.why).to_owned()]
    };
    if !explanation.candidates.is_empty() {
        let rows: Vec<Vec<String>> = explanation.candidates.iter().map(row).collect();
        said = format!("{said}\n{}", table(&["Index", "Used", "Reason"], &rows));
    }
    for rejected in &plans.rejected_plans {
        let trial = match (rejected.keys_examined, rejected.documents_examined) {
            (0, 0) => "without a trial".to_owned(),
            (keys, documents) => format!("after {} and {}", counted(keys, "index key"), counted(documents, "document")),
        };
        said.extend(["\nRejected ", &trial, ":\n"]);
        stage(&rejected.plan, "  ", "  ", &mut said);
        said.pop();
    }
    if let Some(advice) = &explanation.advice {
        said = format!("{said}\nAdvice: {}", text::wrapped(&text::plain(advice), 80, "Advice: ".len()));
    }

    let mut json = json!(plans);
    for name in ["steps", "subqueries", "fields"] {
        if let Some(value) = response.get(name) {
            json[name] = value.clone();
        }
    }
    Report::Message(said, json)
}

/// The subqueries that ran first, the steps of the statement, and the sources of its unqualified fields.
fn outline(response: &Value) -> String {
    let list = |name: &str| response[name].as_array().into_iter().flatten();
    let plain = |value: &Value| text::plain(value.as_str().unwrap_or_default());

    let mut out = String::new();
    let mut add_steps = |heading: &str, query: &Value| {
        let Some(steps) = query["steps"].as_array() else { return };
        out.extend([heading, ":\n"]);
        out.extend(steps.iter().map(|step| format!("  {}\n", plain(step))));
    };
    for subquery in list("subqueries") {
        let documents = counted(subquery["documentsExamined"].as_u64().unwrap_or(0), "document");
        add_steps(&format!("A subquery ran first and read {documents}"), subquery);
    }
    add_steps("Steps", response);

    out.extend(list("fields").map(|one| format!("{} is a field of {}\n", plain(&one["field"]), plain(&one["source"]))));
    out
}

/// Draws a plan stage and its inputs as a tree. `first` prefixes the stage's own line, and `others` the lines below it.
fn stage(step: &Value, first: &str, others: &str, out: &mut String) {
    let mut line = step["stage"].as_str().unwrap_or("?").to_owned();
    for (name, value) in step.as_object().into_iter().flatten() {
        let shown = match name.as_str() {
            "stage" | "input" | "inputs" => continue,
            "filter" => format!(" where {}", text::compact(&value.to_string())),
            "index" | "direction" => format!(" {}", value.as_str().unwrap_or_default()),
            "range" => format!(": {}", range(value)),
            "ranges" => format!(": {}", ranges(value)),
            _ => format!(", {name} {value}"),
        };
        line.push_str(&shown);
    }
    out.extend([first, &text::plain(&line), "\n"]);
    let inputs =
        step["inputs"].as_array().map_or_else(|| step.get("input").into_iter().collect(), |all| all.iter().collect());
    let inputs: Vec<&Value> = inputs;
    for (place, input) in inputs.iter().enumerate() {
        let (branch, below) = if place + 1 == inputs.len() { ("└─ ", "   ") } else { ("├─ ", "│  ") };
        stage(input, &format!("{others}{branch}"), &format!("{others}{below}"), out);
    }
}

/// Formats `["[10","∞)"]` as `in [10, ∞)`, and `["[10","10]"]` as `= 10`.
fn range(range: &Value) -> String {
    let [low, high] = [0, 1].map(|end| range[end].as_str().unwrap_or_default());
    match (low.strip_prefix('['), high.strip_suffix(']')) {
        (Some(low), Some(high)) if low == high => format!("= {low}"),
        _ => format!("in {low}, {high}"),
    }
}

/// Formats the scanned ranges of each index path, up to three per path.
fn ranges(paths: &Value) -> String {
    const SHOWN: usize = 3;
    let one = |(path, all): (&String, &Value)| {
        let all = all.as_array().map(Vec::as_slice).unwrap_or_default();
        let more = if all.len() > SHOWN { " or …" } else { "" };
        format!("{path} {}{more}", all.iter().take(SHOWN).map(range).collect::<Vec<_>>().join(" or "))
    };
    paths.as_object().into_iter().flatten().map(one).collect::<Vec<_>>().join(", ")
}

/// Translates the node's reason code into text. A reason that is not a known code is returned unchanged.
fn reason(why: &str) -> &str {
    match why {
        "no_condition" => "the query has no condition on its fields",
        "other_similarity" => "it ranks vectors by another similarity",
        "unsuitable_vector" => "it does not accept the query vector",
        "not_nearest_rows" => "the query needs more than the nearest documents",
        "hidden" => "it is hidden",
        "not_first_path" => "the query has no condition on its first field",
        "not_ready" => "the index is not ready",
        "sparse_would_miss" => "the sparse index omits possible matches",
        "filter_not_implied" => "the query does not imply the index's filter",
        "fewer_equalities" => "another index covers more conditions",
        "higher_cost" => "another plan needed less work",
        "does_not_sort" => "the index does not provide the sort order",
        "hint_names_other" => "the hint names another index",
        "other_collation" => "the index has another collation than the query",
        "array_bounds" => "array values prevent using both range bounds",
        words => words,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_is_a_tree() {
        let plan = json!({"stage": "fetch", "filter": {"a": 1}, "input": {"stage": "union", "inputs": [
            {"stage": "index", "index": "total", "direction": "backward", "range": ["[10", "∞)"]},
            {"stage": "index", "index": "city,born", "direction": "forward", "ranges": {"city": [["[\"a\"", "\"a\"]"]], "born": [["(1800", "∞)"]]}},
        ]}});
        let mut drawn = String::new();
        stage(&plan, "", "", &mut drawn);
        let wanted = "fetch where {\"a\":1}\n└─ union\n   ├─ index total backward: in [10, ∞)\n   \
            └─ index city,born forward: city = \"a\", born in (1800, ∞)\n";
        assert_eq!(drawn, wanted);
    }
}
