//! `aggregate <col> [pipeline] [--collation C]`

use super::arguments::collated;
use crate::commands::command::{Argument, Command};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::language::mongosh::{self, Role};
use crate::language::{inspect, projection};
use crate::output::{Report, RowKind};
use crate::results::Columns;
use crate::shell::Shell;

/// Runs a pipeline.
pub const COMMAND: Command = Command {
    name: "aggregate",
    aliases: &[],
    usage: "aggregate <col> [pipeline] [--collation C]",
    help: "run an aggregation pipeline, such as [{$sortByCount: '$city'}], on a collection; the manual's Query language page lists the stages",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (collection, pipeline) = collated(shell, arguments, COMMAND.usage)?;
    let pipeline = relaxed::checked("the pipeline", pipeline.unwrap_or("[]"))?;
    let rows = collection.stream_aggregate(&pipeline).await;
    let rows = rows.map_err(|error| Failure::in_text(error, &pipeline))?;
    let mut collections = inspect::collections(&pipeline);
    collections.push(collection.name().to_owned());
    shell.note_missing(&collections, rows.buffered().is_empty()).await;
    shell.advise_on_fields(&collections, || mongosh::fields(&pipeline, Role::Stage)).await;
    shell.list(rows, RowKind::Pipeline, Columns::Projected(projection::of_pipeline(&pipeline))).await
}
