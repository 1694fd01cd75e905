//! `UPDATE` and `DELETE`, and the `RETURNING` of every write.

use sqlparser::ast::{Assignment, AssignmentTarget, Delete, Expr, FromTable, SelectItem, TableWithJoins, Update};

use super::clause::Clause;
use super::context::Context;
use super::names::Named;
use super::query::Builder;
use crate::dialect::change::Change;
use crate::dialect::operation::{Condition, Returning, Statement};
use crate::dialect::scalar::Scalar;
use crate::dialect::scalar::superset::superset;
use crate::document::CollectionName;
use crate::document::path::Path;
use crate::error::Result;

pub(super) fn update(update: &Update, context: &mut Context<'_>) -> Result<Statement> {
    let input = context.input;
    let Update {
        update_token: _,
        optimizer_hints,
        table,
        on_cluster,
        assignments,
        from,
        selection,
        returning: returned,
        output,
        or,
        order_by,
        limit,
        settings,
    } = update;
    input.reject(&[
        (!optimizer_hints.is_empty(), "a hint", ""),
        (on_cluster.is_some() || or.is_some() || settings.is_some(), "this form of UPDATE", ""),
        (from.is_some(), "FROM in UPDATE", "read first, then write, in a transaction"),
        (output.is_some(), "OUTPUT", "use RETURNING"),
        (!order_by.is_empty() || limit.is_some(), "LIMIT in UPDATE", "use db.c.updateOne(…)"),
    ])?;

    let mut builder = Builder::for_modification(context);
    let collection = target(table, &mut builder)?;
    if collection.as_str().eq_ignore_ascii_case("in") {
        return Err(input.error("remove IN: UPDATE c SET …"));
    }

    let condition = condition("update", selection.as_ref(), &mut builder)?;
    let change = change(assignments, &mut builder)?;
    returning(Statement::modify(collection, condition, Some(change), true), returned.as_deref(), &mut builder)
}

fn change(assignments: &[Assignment], builder: &mut Builder<'_, '_>) -> Result<Change> {
    let input = builder.context().input;
    input.check_length("fields to set", assignments.len())?;

    let mut all: Vec<(Path, Scalar)> = Vec::with_capacity(assignments.len());
    for Assignment { target, value } in assignments {
        let AssignmentTarget::ColumnName(name) = target else {
            return Err(input.unsupported("SET (a, b) = …", "set one by one"));
        };
        let path = builder.context().names.assigned_path(&input.parts(name)?)?;
        if path.names().next() == Some("_id") {
            return Err(input.error("an _id never changes: insert the document again under the other one"));
        }
        if all.iter().any(|(other, _)| other.names().zip(path.names()).all(|(a, b)| a == b)) {
            return Err(input.error(format!("{path} is set twice, or overlaps another path")));
        }

        let value = builder.walker(Clause::Set).assigned_value(value)?;
        let value = input.fold(builder.finish(value)?.scalar)?;
        builder.context().names.record_assignment(&path, Some(&value));
        all.push((path, value));
    }
    input.placed(Change::assigning(all, input.model()))
}

pub(super) fn delete(delete: &Delete, context: &mut Context<'_>) -> Result<Statement> {
    let input = context.input;
    let Delete {
        delete_token: _,
        optimizer_hints,
        tables,
        from,
        on_cluster,
        using,
        selection,
        returning: returned,
        output,
        order_by,
        limit,
        settings,
    } = delete;
    input.reject(&[
        (!optimizer_hints.is_empty(), "a hint", ""),
        (
            !tables.is_empty() || on_cluster.is_some() || settings.is_some(),
            "this form of DELETE",
            "use DELETE FROM c WHERE …",
        ),
        (using.is_some(), "USING", "read first, then write, in a transaction"),
        (output.is_some(), "OUTPUT", "use RETURNING"),
        (!order_by.is_empty() || limit.is_some(), "LIMIT in DELETE", "use db.c.deleteOne(…)"),
    ])?;
    let (FromTable::WithFromKeyword(from) | FromTable::WithoutKeyword(from)) = from;
    let [table] = &from[..] else {
        return Err(input.unsupported("DELETE from many collections", "use one command for each"));
    };

    let mut builder = Builder::for_modification(context);
    let collection = target(table, &mut builder)?;
    let condition = condition("delete", selection.as_ref(), &mut builder)?;
    returning(Statement::modify(collection, condition, None, true), returned.as_deref(), &mut builder)
}

fn target(
    TableWithJoins { relation, joins }: &TableWithJoins,
    builder: &mut Builder<'_, '_>,
) -> Result<CollectionName> {
    let input = builder.context().input;
    input.reject(&[(
        !joins.is_empty(),
        "JOIN in a statement that writes",
        "read first, then write, in a transaction",
    )])?;

    builder.source(relation)?;
    let collection = builder.context().names.scope().sources.first().and_then(Named::collection).cloned();
    collection.ok_or_else(|| input.error("name a collection"))
}

/// A write to all documents must say `WHERE TRUE`.
fn condition(verb: &str, selection: Option<&Expr>, builder: &mut Builder<'_, '_>) -> Result<Condition> {
    let input = builder.context().input;
    let Some(selection) = selection else {
        return Err(input.error(format!("{verb} without a condition; add WHERE, or WHERE TRUE for all")));
    };

    let exact = builder.expression(selection, Clause::Where)?.scalar;
    let mut condition = Condition::exact(superset(&exact, 0, input.model()), exact);
    condition.subqueries = builder.take_subqueries();
    Ok(condition)
}

/// Adds the list after `RETURNING`, if there is one.
pub(super) fn returning(
    write: Statement,
    items: Option<&[SelectItem]>,
    builder: &mut Builder<'_, '_>,
) -> Result<Statement> {
    let Some(items) = items else { return Ok(write) };
    let model = builder.context().input.model();

    let list = builder.list(items, Clause::Returning)?;
    let returning = Returning { output: list.output.map(|value| value.lower(model)), types: list.shape.types() };
    Ok(Statement::Returning(Box::new(write), returning))
}
