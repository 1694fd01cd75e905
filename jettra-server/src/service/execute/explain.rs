//! Runs a query, or the search of a write, for its plan and statistics.

use crate::dialect::{Modification, Operation, Statement};
use crate::document::CollectionName;
use crate::error::Result;
use crate::query;
use crate::query::logical::{Demand, Input, Scan};
use crate::service::query::view::View;

/// The report as JSON. Nothing is written, so the right to read is enough.
pub(super) fn report(view: &View, statement: Statement) -> Result<Vec<u8>> {
    match statement {
        Operation::Select(select) => {
            let (plan, preparation) = select.prepare(&view.executor)?;
            let obstacles = match &plan.input {
                Input::Scan(scan) => select.vector_obstacles(&scan.collection, &view.executor),
                Input::Documents(_) | Input::Computed(..) => Vec::new(),
            };
            query::explain_select(
                &view.database,
                &view.executor.budget,
                view.pin.rev(),
                plan,
                &preparation,
                select.scan(),
                &obstacles,
            )
        }
        Operation::Count(scan) => query::explain(&view.database, &view.executor.budget, view.pin.rev(), |executor| {
            executor.scan(&Scan { demand: Demand::Count, ..scan })?.try_fold(0, |count, found| found.map(|_| count + 1))
        }),
        Operation::InsertSelect(insert) => report(view, Operation::Select(insert.select)),
        Operation::Returning(statement, _) => report(view, *statement),
        Operation::Modify { collection, modification } | Operation::FindAndModify { collection, modification, .. } => {
            search(view, &collection, &modification)
        }
        statement => view.explain(statement.into_plan()?),
    }
}

fn search(view: &View, collection: &CollectionName, modification: &Modification) -> Result<Vec<u8>> {
    modification.condition.checks.verify(&view.executor)?;
    let condition = modification.prepared_condition(collection, &view.executor)?;
    query::explain(&view.database, &view.executor.budget, view.pin.rev(), |executor| {
        let mut matched = 0;
        for found in executor.scan(&modification.scan(collection, &condition))? {
            matched += u64::from(condition.holds(&found?.body)?);
            if matched == 1 && !modification.is_many {
                break;
            }
        }
        Ok(matched)
    })
}
