//! `INSERT`, `UPDATE` and `DELETE`.

use sqlparser::ast::{
    Assignment, AssignmentTarget, Delete, Expr, FromTable, Ident, Insert, ObjectName, ObjectNamePart, Parens, Query,
    SelectItem, SetExpr, SqliteOnConflict, TableObject, TableWithJoins, Update, Values,
};

use super::binder::{Binder, Clause};
use super::query::unsupported_clauses;
use super::scope::Named;
use crate::dialect::ambiguity::Usage;
use crate::dialect::change::Change;
use crate::dialect::diagnostics::Role;
use crate::dialect::insert::{Form, InsertSelect};
use crate::dialect::operation::{Condition, Returning, Statement};
use crate::dialect::scalar::{Scalar, superset};
use crate::dialect::select::Select;
use crate::document::names::{CollectionName, shown};
use crate::document::path::Path;
use crate::error::Result;

impl Binder<'_> {
    pub fn insert(&mut self, insert: &Insert) -> Result<Statement> {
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
            returning,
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
        self.refuse(&[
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
            return Err(self.unsupported("this form of INSERT", "name a collection"));
        };
        let collection = self.collection(name)?;
        self.record.references.target = Some(collection.clone());
        let (form, paths) = self.form(columns)?;

        let statement = match source.as_deref() {
            Some(query) if has_query(insert) => {
                let select = Box::new(self.inserted_query(query, paths.len())?);
                let form = (!paths.is_empty()).then_some(form);
                let insert = InsertSelect { collection: collection.clone(), select, is_replacing, form };
                Statement::InsertSelect(Box::new(insert))
            }
            source => {
                let documents = self.documents(source, paths.len(), &form)?;
                let collection = collection.clone();
                match is_replacing {
                    true => Statement::Replace { collection, documents },
                    false => Statement::Insert { collection, documents },
                }
            }
        };

        self.scope.sources.push(Named::stored(collection.clone()));
        paths.iter().for_each(|path| self.record_field(0, path, Role::Assigned));
        self.returning(statement, returning.as_deref())
    }

    /// The list of names of an `INSERT`.
    fn form(&mut self, columns: &[ObjectName]) -> Result<(Form, Vec<Path>)> {
        self.check_length("names", columns.len())?;
        let mut form = Form::default();
        let mut paths = Vec::with_capacity(columns.len());
        for (n, column) in columns.iter().enumerate() {
            let names = self.names(column)?;
            let path = self.path(&names)?;
            if !form.add(&mut path.names(), n) {
                return Err(self.error(format!("{path} is listed twice, or overlaps another path")));
            }
            paths.push(path);
        }
        Ok((form, paths))
    }

    /// The query of an `INSERT` with so many names.
    fn inserted_query(&mut self, query: &Query, names: usize) -> Result<Select> {
        let select = self.source_query(query)?;
        match select.column_names().map(|names| names.len()) {
            _ if names == 0 => Ok(select),
            Some(columns) if columns == names => Ok(select),
            Some(columns) => Err(self.error(format!("the query has {columns} columns for {names} names"))),
            None => {
                Err(self.error("the fields of * have no fixed order: name the columns, or remove the list of names"))
            }
        }
    }

    fn documents(&mut self, source: Option<&Query>, names: usize, form: &Form) -> Result<Vec<Vec<u8>>> {
        let rows = self.values(source)?;
        if names == 0 {
            return Err(self.error("INSERT requires column names: INSERT INTO c (a, b) VALUES (…)"));
        }
        rows.iter().map(|row| self.row(row, names, form)).collect()
    }

    /// Adds the list after `RETURNING`, if there is one.
    fn returning(&mut self, statement: Statement, items: Option<&[SelectItem]>) -> Result<Statement> {
        let Some(items) = items else { return Ok(statement) };
        let output = self.within(Clause::Returning, |binder| binder.list(items))?;
        Ok(Statement::Returning(Box::new(statement), Returning { output: output.map(|value| value.lower(self.model)) }))
    }

    fn values<'q>(&mut self, source: Option<&'q Query>) -> Result<&'q [Parens<Vec<Expr>>]> {
        let Some(query) = source else {
            return Err(self.error("INSERT takes values: INSERT INTO c (a, b) VALUES (…)"));
        };
        let Query { with, body, order_by, limit_clause, .. } = query;
        let SetExpr::Values(Values { explicit_row, value_keyword: _, rows }) = &**body else {
            return Err(self.error("expected VALUES"));
        };
        let is_plain = with.is_none()
            && order_by.is_none()
            && limit_clause.is_none()
            && unsupported_clauses(query).iter().all(|(is_present, ..)| !is_present)
            && !explicit_row;
        self.refuse(&[(!is_plain, "a clause beside VALUES", "")])?;
        Ok(rows)
    }

    /// One row as a document.
    fn row(&mut self, row: &Parens<Vec<Expr>>, columns: usize, form: &Form) -> Result<Vec<u8>> {
        let values = row.content.iter().map(|value| self.constant(value)).collect::<Result<Vec<_>>>()?;
        if values.len() != columns {
            return Err(self.error(format!("a row has {} values for {columns} names", values.len())));
        }
        let mut document = Vec::new();
        form.write(&values, &mut document);
        Ok(document)
    }

    /// A constant; here, both kinds of quotes are text.
    fn constant(&mut self, expression: &Expr) -> Result<Option<Box<[u8]>>> {
        let scalar = match self.lone_quoted(expression) {
            Some(text) => Scalar::text(text),
            None => self.within(Clause::Constant, |binder| binder.folded_scalar(expression))?,
        };
        if let Scalar::Literal(value) = scalar { Ok(value) } else { Err(self.error("a constant is required here")) }
    }

    pub fn update(&mut self, update: &Update) -> Result<Statement> {
        let Update {
            update_token: _,
            optimizer_hints,
            table,
            on_cluster,
            assignments,
            from,
            selection,
            returning,
            output,
            or,
            order_by,
            limit,
            settings,
        } = update;
        self.refuse(&[
            (!optimizer_hints.is_empty(), "a hint", ""),
            (on_cluster.is_some() || or.is_some() || settings.is_some(), "this form of UPDATE", ""),
            (from.is_some(), "FROM in UPDATE", "read first, then write, in a transaction"),
            (output.is_some(), "OUTPUT", "use RETURNING"),
            (!order_by.is_empty() || limit.is_some(), "LIMIT in UPDATE", "use db.c.updateOne(…)"),
        ])?;
        let collection = self.only_source(table)?;
        if collection.as_str().eq_ignore_ascii_case("in") {
            return Err(self.error("remove IN: UPDATE c SET …"));
        }
        let mut condition = self.condition("update", selection.as_ref())?;
        let change = self.within(Clause::Set, |binder| binder.assignments(assignments))?;
        condition.ambiguities = std::mem::take(&mut self.ambiguities);
        self.returning(Statement::modify(collection, condition, Some(change), true), returning.as_deref())
    }

    fn assignments(&mut self, assignments: &[Assignment]) -> Result<Change> {
        self.check_length("fields to set", assignments.len())?;
        let mut all: Vec<(Path, Scalar)> = Vec::with_capacity(assignments.len());
        for Assignment { target, value } in assignments {
            let AssignmentTarget::ColumnName(name) = target else {
                return Err(self.unsupported("SET (a, b) = …", "set one by one"));
            };
            let names = self.names(name)?;
            let names = self.without_qualifier(&names)?;
            let path = self.path(names)?;
            if path.names().next() == Some("_id") {
                return Err(self.error("an _id never changes: insert the document again under the other one"));
            }
            let is_inside =
                |a: &str, b: &str| a.strip_prefix(b).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
            let is_both = |(other, _): &(Path, Scalar)| {
                is_inside(other.text(), path.text()) || is_inside(path.text(), other.text())
            };
            if all.iter().any(is_both) {
                return Err(self.error(format!("{path} is set twice, or overlaps another path")));
            }
            let value = match self.lone_quoted(value) {
                Some(text) => {
                    self.note(value, Usage::QuotedValue);
                    Scalar::text(text)
                }
                None => {
                    self.note(value, Usage::BareValue);
                    self.folded_scalar(value)?
                }
            };
            self.record_field(0, &path, Role::Assigned);
            all.push((path, value));
        }
        self.placed(Change::assigning(all, self.model))
    }

    pub fn delete(&mut self, delete: &Delete) -> Result<Statement> {
        let Delete {
            delete_token: _,
            optimizer_hints,
            tables,
            from,
            on_cluster,
            using,
            selection,
            returning,
            output,
            order_by,
            limit,
            settings,
        } = delete;
        self.refuse(&[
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
            return Err(self.unsupported("DELETE from many collections", "use one command for each"));
        };
        let collection = self.only_source(table)?;
        let mut condition = self.condition("delete", selection.as_ref())?;
        condition.ambiguities = std::mem::take(&mut self.ambiguities);
        self.returning(Statement::modify(collection, condition, None, true), returning.as_deref())
    }

    fn only_source(&mut self, TableWithJoins { relation, joins }: &TableWithJoins) -> Result<CollectionName> {
        self.refuse(&[(
            !joins.is_empty(),
            "JOIN in a statement that writes",
            "read first, then write, in a transaction",
        )])?;
        self.record.is_modification = true;
        self.source(relation)?;
        let source = self.scope.sources.first().and_then(Named::collection).cloned();
        source.ok_or_else(|| self.error("name a collection"))
    }

    /// Which documents are meant: `WHERE TRUE` says all, nothing does not.
    fn condition(&mut self, verb: &str, selection: Option<&Expr>) -> Result<Condition> {
        let Some(selection) = selection else {
            return Err(self.error(format!("{verb} without a condition; add WHERE, or WHERE TRUE for all")));
        };
        let exact = self.scalar(selection)?;
        let mut condition = Condition::exact(superset(&exact, 0, self.model), exact);
        condition.subqueries = std::mem::take(&mut self.subqueries);
        Ok(condition)
    }

    /// The names of a field in a list or behind `SET`.
    pub fn names(&mut self, name: &ObjectName) -> Result<Vec<Ident>> {
        let ident = |part: &ObjectNamePart| match part {
            ObjectNamePart::Identifier(name) => Some(name.clone()),
            ObjectNamePart::Function(_) => None,
        };
        let names: Option<Vec<Ident>> = name.0.iter().map(ident).collect();
        let names = names.ok_or_else(|| self.error(format!("{} is not a field", shown(&name.to_string()))))?;
        if let Some(first) = names.first() {
            self.at(first);
        }
        Ok(names)
    }
}

/// Whether the rows of an `INSERT` come from a query instead of `VALUES`.
pub(super) fn has_query(insert: &Insert) -> bool {
    insert.source.as_ref().is_some_and(|query| !matches!(*query.body, SetExpr::Values(_)))
}
