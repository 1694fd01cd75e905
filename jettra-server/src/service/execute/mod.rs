//! Executes an [`Operation`], whichever entry point has parsed it.

mod csv;
mod explain;
mod insert_select;
mod outcome;
mod read;
mod write;

pub use self::outcome::{Outcome, WriteSummary};
pub use self::read::Delivery;
use futures_util::FutureExt as _;

use super::context::Context;
use super::output;
use super::shared::Service;
use crate::dialect::Operation;
use crate::document::{DatabaseName, ValueModel};
use crate::error::Result;

/// Executes an operation that was parsed in the value model of its database. A transaction must belong to this node.
pub async fn execute(
    service: &Service,
    context: &Context,
    database: (DatabaseName, ValueModel),
    operation: Operation<'_>,
    delivery: Delivery<'_>,
) -> Result<Outcome> {
    if let Operation::Aggregate { scan, pipeline } = &operation
        && let Some(target) = pipeline.target.clone()
    {
        let (index, effect) =
            output::run(service, context, database, (scan.clone(), pipeline.clone()), target).boxed().await?;
        return Ok(Outcome::no_rows(index, effect));
    }
    if let (Delivery::Csv { is_raw }, true) = (&delivery, operation.writes()) {
        let columns = operation.columns();
        let model = database.1;
        let outcome = write::execute(service, context, database, operation).boxed().await?;
        return csv::of_write(outcome, columns, *is_raw, model);
    }
    if operation.writes() {
        write::execute(service, context, database, operation).boxed().await
    } else {
        read::execute(service, context, database, operation, delivery).boxed().await
    }
}
