//! `CREATE INDEX` and `DROP INDEX`.

use sqlparser::ast::{
    CreateIndex, Expr, IndexColumn, IndexType, ObjectName, ObjectType, OrderByExpr, OrderByOptions, OrderBySort,
};

use super::binder::Binder;
use super::scope::Named;
use crate::dialect::diagnostics::Role;
use crate::dialect::operation::{Index, IndexChoice, Statement};
use crate::document::index_pattern::{KeyPattern, KeyType};
use crate::document::sort::{self, SortPart};
use crate::error::Result;

impl Binder<'_> {
    pub fn create_index(&mut self, create: &CreateIndex) -> Result<Statement> {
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
        self.refuse(&[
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
            (
                predicate.is_some(),
                "WHERE in CREATE INDEX",
                "use db.c.createIndex({a: 1}, {partialFilterExpression: …})",
            ),
            (!index_options.is_empty() || !alter_options.is_empty(), "an option of CREATE INDEX", ""),
        ])?;
        let collection = self.collection(table_name)?;
        let name = name.as_ref().map(|name| self.index_name(name)).transpose()?;
        let keys = columns.iter().map(|column| self.key(column)).collect::<Result<Vec<_>>>()?;
        if keys.len() > sort::MOST {
            return Err(self.error(format!("an index takes {} fields at most", sort::MOST)));
        }

        self.scope.sources.push(Named::stored(collection.clone()));
        keys.iter().for_each(|key| self.record_field(0, &key.path, Role::Read));

        let mut index = Index { name, is_unique: *unique, ..Index::of(KeyPattern::of_parts(&keys)) };
        if is_vector {
            self.refuse(&[(index.keys.has(KeyType::Descending), "DESC in a vector index", "")])?;
            index.keys.0.iter_mut().for_each(|key| key.kind = KeyType::Vector);
            index.options = self.vector_options(with)?;
        }
        Ok(Statement::CreateIndex { collection, index })
    }

    fn key(&mut self, column: &IndexColumn) -> Result<SortPart> {
        let IndexColumn {
            column: OrderByExpr { expr, options: OrderByOptions { sort, nulls_first }, with_fill },
            operator_class,
        } = column;
        self.refuse(&[
            (operator_class.is_some(), "an operator class", ""),
            (nulls_first.is_some() || with_fill.is_some(), "this form of a field in CREATE INDEX", ""),
        ])?;
        let names = match expr {
            Expr::Identifier(name) => std::slice::from_ref(name),
            Expr::CompoundIdentifier(names) => names,
            _ => return Err(self.error("an index takes fields, not expressions")),
        };
        if let Some(first) = names.first() {
            self.at(first);
        }
        let is_descending = match sort {
            None | Some(OrderBySort::Asc) => false,
            Some(OrderBySort::Desc) => true,
            Some(OrderBySort::Using(_)) => return Err(self.unsupported("USING", "use ASC or DESC")),
        };
        Ok(SortPart { path: self.path(names)?, is_descending })
    }

    fn index_name(&mut self, name: &ObjectName) -> Result<String> {
        match &self.names(name)?[..] {
            [name] => Ok(name.value.clone()),
            _ => Err(self.error(format!("{name} is not an index name; quote a name that has a dot in it"))),
        }
    }

    /// `DROP INDEX name ON c`. Whether it exists makes no difference.
    pub fn drop_index(
        &mut self,
        object: ObjectType,
        names: &[ObjectName],
        table: Option<&ObjectName>,
    ) -> Result<Statement> {
        let (ObjectType::Index, [name]) = (object, names) else {
            return Err(self.unsupported("this form of DROP", "use DROP INDEX name ON c"));
        };
        let name = self.index_name(name)?;
        let Some(table) = table else { return Err(self.error("specify the collection: DROP INDEX name ON c")) };
        Ok(Statement::DropIndex { collection: self.collection(table)?, index: IndexChoice::Name(name) })
    }
}
