//! `INSERT` and `REPLACE`.

use sqlparser::ast::{Expr, Insert, ObjectName, Parens, Query, SetExpr, SqliteOnConflict, TableObject, Values};

use super::clause::Clause;
use super::context::Context;
use super::input::Input;
use super::modify::returning;
use super::names::Named;
use super::query::{Builder, unsupported_clauses};
use crate::dialect::insert::{Form, InsertSelect};
use crate::dialect::operation::Statement;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::Select;
use crate::document::path::Path;
use crate::error::Result;

pub(super) fn bind(insert: &Insert, context: &mut Context<'_>) -> Result<Statement> {
    let input = context.input;
    let Insert {
        insert_token: _,
        optimizer_hints,
        or,
        ignore,
        into: _,
        table,
        table_alias,
        columns,
        by_name,
        overwrite,
        source,
        assignments,
        partitioned,
        after_columns,
        overriding,
        has_table_keyword,
        on,
        returning: returned,
        output,
        replace_into,
        priority,
        insert_alias,
        settings,
        format_clause,
        multi_table_insert_type,
        multi_table_into_clauses,
        multi_table_when_clauses,
        multi_table_else_clause,
    } = insert;
    let has_many_tables = multi_table_insert_type.is_some()
        || !multi_table_into_clauses.is_empty()
        || !multi_table_when_clauses.is_empty()
        || multi_table_else_clause.is_some();
    let is_replacing = *replace_into || *or == Some(SqliteOnConflict::Replace);
    let is_modified = !optimizer_hints.is_empty()
        || *by_name
        || *overwrite
        || partitioned.is_some()
        || !after_columns.is_empty()
        || overriding.is_some()
        || *has_table_keyword
        || priority.is_some()
        || settings.is_some()
        || format_clause.is_some();
    input.reject(&[
        (
            (or.is_some() && !is_replacing) || *ignore || on.is_some(),
            "this form of conflict handling",
            "use REPLACE INTO",
        ),
        (output.is_some(), "OUTPUT", "use RETURNING"),
        (table_alias.is_some() || insert_alias.is_some(), "an alias in INSERT", ""),
        (!assignments.is_empty(), "INSERT … SET", "use INSERT INTO c (a, b) VALUES (…)"),
        (has_many_tables, "INSERT into many collections", ""),
        (is_modified, "this form of INSERT", "use INSERT INTO c (a, b) VALUES (…)"),
    ])?;
    let TableObject::TableName(name) = table else {
        return Err(input.unsupported("this form of INSERT", "name a collection"));
    };
    let collection = context.names.collection(name)?;
    let (form, paths) = form(columns, input)?;

    let mut builder = Builder::new(context);
    let statement = match source.as_deref() {
        Some(query) if has_query(insert) => {
            let select = Box::new(inserted_query(query, paths.len(), &mut builder)?);
            let form = (!paths.is_empty()).then_some(form);
            let insert = InsertSelect { collection: collection.clone(), select, is_replacing, form };
            Statement::InsertSelect(Box::new(insert))
        }
        source => {
            let documents = documents(source, paths.len(), &form, &mut builder)?;
            let collection = collection.clone();
            match is_replacing {
                true => Statement::Replace { collection, documents },
                false => Statement::Insert { collection, documents },
            }
        }
    };

    let names = &mut builder.context().names;
    names.scope_mut().sources.push(Named::stored(collection));
    paths.iter().for_each(|path| names.record_assignment(path, None));
    returning(statement, returned.as_deref(), &mut builder)
}

/// Whether the rows of an `INSERT` come from a query instead of `VALUES`.
pub(super) fn has_query(insert: &Insert) -> bool {
    insert.source.as_ref().is_some_and(|query| !matches!(*query.body, SetExpr::Values(_)))
}

/// The list of names of an `INSERT`.
fn form(columns: &[ObjectName], input: &Input<'_>) -> Result<(Form, Vec<Path>)> {
    input.check_length("names", columns.len())?;
    let mut form = Form::default();
    let mut paths = Vec::with_capacity(columns.len());
    for (n, column) in columns.iter().enumerate() {
        let names = input.parts(column)?;
        let path = input.path(&names)?;
        if !form.add(&mut path.names(), n) {
            return Err(input.error(format!("{path} is listed twice, or overlaps another path")));
        }
        paths.push(path);
    }
    Ok((form, paths))
}

/// The query of an `INSERT` with so many names.
fn inserted_query(query: &Query, names: usize, builder: &mut Builder<'_, '_>) -> Result<Select> {
    let select = builder.source_query(query)?;
    let input = builder.context().input;
    match select.columns().map(|columns| columns.len()) {
        _ if names == 0 => Ok(select),
        Some(columns) if columns == names => Ok(select),
        Some(columns) => Err(input.error(format!("the query has {columns} columns for {names} names"))),
        None => Err(input.error("the fields of * have no fixed order: name the columns, or remove the list of names")),
    }
}

fn documents(source: Option<&Query>, names: usize, form: &Form, builder: &mut Builder<'_, '_>) -> Result<Vec<Vec<u8>>> {
    let input = builder.context().input;
    let rows = values(source, input)?;
    if names == 0 {
        return Err(input.error("INSERT requires column names: INSERT INTO c (a, b) VALUES (…)"));
    }

    let mut documents = Vec::with_capacity(rows.len());
    for row in rows {
        let mut values = Vec::with_capacity(names);
        for value in &row.content {
            let Scalar::Literal(value) = builder.walker(Clause::Constant).inserted_value(value)? else {
                return Err(input.error("a constant is required here"));
            };
            values.push(value);
        }
        if values.len() != names {
            return Err(input.error(format!("a row has {} values for {names} names", values.len())));
        }

        let mut document = Vec::new();
        form.write(&values, &mut document);
        documents.push(document);
    }
    Ok(documents)
}

fn values<'q>(source: Option<&'q Query>, input: &Input<'_>) -> Result<&'q [Parens<Vec<Expr>>]> {
    let Some(query) = source else {
        return Err(input.error("INSERT takes values: INSERT INTO c (a, b) VALUES (…)"));
    };
    let Query { with, body, order_by, limit_clause, .. } = query;
    let SetExpr::Values(Values { explicit_row, value_keyword: _, rows }) = &**body else {
        return Err(input.error("expected VALUES"));
    };
    let is_plain = with.is_none()
        && order_by.is_none()
        && limit_clause.is_none()
        && unsupported_clauses(query).iter().all(|(is_present, ..)| !is_present)
        && !explicit_row;
    input.reject(&[(!is_plain, "a clause beside VALUES", "")])?;
    Ok(rows)
}
