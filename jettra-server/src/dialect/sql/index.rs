//! Translates `CREATE INDEX` and `DROP INDEX`.

use sqlparser::ast::{
    BinaryOperator, CreateIndex, Expr, IndexColumn, IndexType, ObjectName, ObjectType, OrderByExpr, OrderByOptions,
    OrderBySort, Value,
};

use super::context::Context;
use super::input::Input;
use super::names::Named;
use crate::dialect::checks::{Part, Role};
use crate::dialect::operation::{Index, IndexChoice, Statement};
use crate::document::index::pattern::{KeyPattern, KeyType};
use crate::document::index::special::vector::{DIMENSIONS, SIMILARITY};
use crate::document::json::push_string;
use crate::document::sort::{self, SortPart};
use crate::error::Result;

const OPTIONS_EXAMPLE: &str = "WITH (numDimensions = 384, similarity = 'cosine')";

pub(super) fn create(create: &CreateIndex, context: &mut Context<'_>) -> Result<Statement> {
    let input = context.input;
    let CreateIndex {
        name,
        table_name,
        using,
        columns,
        unique,
        concurrently,
        r#async,
        if_not_exists,
        include,
        nulls_distinct,
        with,
        predicate,
        index_options,
        alter_options,
    } = create;
    let is_vector = matches!(using, Some(IndexType::Custom(name)) if name.value.eq_ignore_ascii_case("vector"));
    input.reject(&[
        (
            using.is_some() && !is_vector,
            "this index type after USING",
            "use USING vector, or db.c.createIndex({a: 'text'}) for other index types",
        ),
        (*concurrently || *r#async, "CONCURRENTLY", "building an index never stops writes"),
        (*if_not_exists, "IF NOT EXISTS", "creating an existing index succeeds"),
        (!include.is_empty(), "INCLUDE", ""),
        (nulls_distinct.is_some(), "NULLS", "use db.c.createIndex({a: 1}, {unique: true, sparse: true})"),
        (!with.is_empty() && !is_vector, "WITH", ""),
        (predicate.is_some(), "WHERE in CREATE INDEX", "use db.c.createIndex({a: 1}, {partialFilterExpression: …})"),
        (!index_options.is_empty() || !alter_options.is_empty(), "an option of CREATE INDEX", ""),
    ])?;
    let collection = context.names.collection(table_name)?;
    let name = name.as_ref().map(|name| index_name(name, input)).transpose()?;
    let keys = columns.iter().map(|column| key(column, input)).collect::<Result<Vec<_>>>()?;
    if keys.len() > sort::MAX_SORT_PATHS {
        return Err(input.error(format!("an index takes {} fields at most", sort::MAX_SORT_PATHS)));
    }

    context.names.scope_mut().sources.push(Named::stored(collection.clone()));
    keys.iter().for_each(|key| context.names.record_own_field(&key.path, Role::Read(Part::Other)));

    let mut index = Index { name, is_unique: *unique, ..Index::of(KeyPattern::of_parts(&keys)) };
    if is_vector {
        input.reject(&[(index.keys.has(KeyType::Descending), "DESC in a vector index", "")])?;
        index.keys.0.iter_mut().for_each(|key| key.kind = KeyType::Vector);
        index.options = vector_options(with, input)?;
    }
    Ok(Statement::CreateIndex { collection, index })
}

fn key(column: &IndexColumn, input: &Input<'_>) -> Result<SortPart> {
    let IndexColumn {
        column: OrderByExpr { expr, options: OrderByOptions { sort, nulls_first }, with_fill },
        operator_class,
    } = column;
    input.reject(&[
        (operator_class.is_some(), "an operator class", ""),
        (nulls_first.is_some() || with_fill.is_some(), "this form of a field in CREATE INDEX", ""),
    ])?;
    let names = match expr {
        Expr::Identifier(name) => std::slice::from_ref(name),
        Expr::CompoundIdentifier(names) => names,
        _ => return Err(input.error("an index takes fields, not expressions")),
    };
    if let Some(first) = names.first() {
        input.move_to_name(first);
    }
    let is_descending = match sort {
        None | Some(OrderBySort::Asc) => false,
        Some(OrderBySort::Desc) => true,
        Some(OrderBySort::Using(_)) => return Err(input.unsupported("USING", "use ASC or DESC")),
    };
    Ok(SortPart { path: input.path(names)?, is_descending })
}

fn index_name(name: &ObjectName, input: &Input<'_>) -> Result<String> {
    match &input.parts(name)?[..] {
        [name] => Ok(name.value.clone()),
        _ => Err(input.error(format!("{name} is not an index name; quote a name that has a dot in it"))),
    }
}

/// Translates `DROP INDEX name ON c`. `IF EXISTS` has no effect on the result.
pub(super) fn drop(
    object: ObjectType,
    names: &[ObjectName],
    table: Option<&ObjectName>,
    context: &mut Context<'_>,
) -> Result<Statement> {
    let input = context.input;
    let (ObjectType::Index, [name]) = (object, names) else {
        return Err(input.unsupported("this form of DROP", "use DROP INDEX name ON c"));
    };
    let name = index_name(name, input)?;
    let Some(table) = table else { return Err(input.error("specify the collection: DROP INDEX name ON c")) };
    Ok(Statement::DropIndex { collection: context.names.collection(table)?, index: IndexChoice::Name(name) })
}

/// The options in the `WITH` clause of a vector index, with their values as JSON.
fn vector_options(with: &[Expr], input: &Input<'_>) -> Result<Vec<(&'static str, Vec<u8>)>> {
    match with.iter().map(option).collect::<Option<Vec<_>>>() {
        Some(options) if options.len() == 2 && options[0].0 != options[1].0 => Ok(options),
        _ => Err(input.error(format!("a vector index takes two options, as in {OPTIONS_EXAMPLE}"))),
    }
}

fn option(assignment: &Expr) -> Option<(&'static str, Vec<u8>)> {
    let Expr::BinaryOp { left, op: BinaryOperator::Eq, right } = assignment else { return None };
    let (Expr::Identifier(name), Expr::Value(value)) = (&**left, &**right) else { return None };
    let name = [DIMENSIONS, SIMILARITY].into_iter().find(|known| known.eq_ignore_ascii_case(&name.value))?;

    let mut json = Vec::new();
    match &value.value {
        Value::Number(digits, _) => json.extend(digits.parse::<u32>().ok()?.to_string().bytes()),
        Value::SingleQuotedString(text) => push_string(&mut json, text),
        _ => return None,
    }
    Some((name, json))
}
