//! Decides to which source a field belongs.
//!
//! A qualifier names the source. Without one, the innermost `SELECT` that has the field wins:
//!
//! - A derived table has its columns.
//! - In a join, a collection has the fields of its first documents. Exactly one source must have the field.
//! - A collection by itself has every field, unless none of its documents has it and an enclosing source does.
//!
//! The last two rules need the documents at the revision of the statement. Such a query is bound provisionally when it is
//! parsed, and again when it is planned. A write must have the qualifier.

use sqlparser::ast::Ident;

use super::binder::{Binder, Clause, Documents};
use super::scope::{Named, Scope};
use crate::dialect::scalar::{Scalar, Test};
use crate::dialect::select::{EXPANSION, SAMPLE_DOCUMENTS, Source, Unqualified};
use crate::document::names::shown;
use crate::document::path::Path;
use crate::error::{Error, Result};
use crate::query::logical::ELEMENT;

impl Binder<'_> {
    /// A field of this `SELECT` or of an enclosing one. `names` is not empty.
    pub fn field(&mut self, names: &[Ident]) -> Result<Scalar> {
        if self.clause == Clause::Constant {
            return Err(self.needs_constant(names));
        }

        let (level, scalar) = match self.qualified(names)? {
            Some(found) => found,
            None => self.unqualified(names)?,
        };
        if level < self.level() {
            self.ambiguities.retain(|known| known.word.text() != written(names));
            return Ok(self.capture(level, scalar));
        }
        if let Scalar::Field { place, path } = &scalar {
            self.record_read(names, *place, path);
        }
        Ok(scalar)
    }

    fn scope_at(&self, level: usize) -> &Scope {
        self.shared.enclosing.get(level).unwrap_or(&self.scope)
    }

    /// The level and the field, if the first name is a qualifier.
    fn qualified(&self, names: &[Ident]) -> Result<Option<(usize, Scalar)>> {
        let [first, _, ..] = names else { return Ok(None) };
        for level in (0..=self.level()).rev() {
            let scope = self.scope_at(level);
            if let Some(place) = scope.place_of(first) {
                return Ok(Some((level, self.member(&scope.sources[place], place, &names[1..])?)));
            }
            if scope.has_column(first) {
                return Ok(None);
            }
        }

        self.check_qualifier(names)?;
        Ok(None)
    }

    /// Fails if a path begins with the name of a collection that cannot be used here.
    fn check_qualifier(&self, names: &[Ident]) -> Result<()> {
        let [first, _, ..] = names else { return Ok(()) };
        let is_renamed = |source: &&Named| source.collection().is_some_and(|name| name.as_str() == first.value);
        if let Some(Named { name, .. }) = self.scope.sources.iter().find(is_renamed) {
            return Err(self.error(format!(
                "{} is called {name} here: write {name}.{}",
                first.value,
                written(&names[1..])
            )));
        }
        let is_later = |scope: &Scope| !scope.visible.is_empty() && scope.announced.contains(&first.value);
        if is_later(&self.scope) || self.shared.enclosing.iter().any(is_later) {
            return Err(self.error("ON names a collection that is joined only later: change their order"));
        }

        let mut hidden =
            self.shared.enclosing.iter().filter(|scope| scope.visible.is_empty()).flat_map(|scope| &scope.sources);
        if hidden.any(|source| source.name == first.value) {
            return Err(
                self.error(format!("a subquery in FROM can refer to {} only with LATERAL before it", first.value))
            );
        }
        Ok(())
    }

    /// The names of a target of `SET`, without a qualifier.
    pub fn without_qualifier<'n>(&self, names: &'n [Ident]) -> Result<&'n [Ident]> {
        match names {
            [first, _, ..] if self.scope.place_of(first).is_some() => Ok(&names[1..]),
            _ => self.check_qualifier(names).map(|()| names),
        }
    }

    /// The field after a qualifier. For `UNNEST(items) AS item`, the qualifier also stands for the element.
    fn member(&self, source: &Named, place: usize, names: &[Ident]) -> Result<Scalar> {
        let is_column = source.shape.column(&names[0]).is_some_and(|column| column.name != source.name);
        if matches!(source.source, Source::Elements(_)) && !is_column {
            return Ok(Scalar::Field { place, path: self.path_below(ELEMENT, names)? });
        }
        self.field_of(source, place, names)
    }

    fn field_of(&self, source: &Named, place: usize, names: &[Ident]) -> Result<Scalar> {
        let path = match source.shape.column(&names[0]) {
            Some(column) => self.path_below(&column.key, &names[1..])?,
            None if source.shape.is_open() => self.path(names)?,
            None => return Err(self.no_column(source, &names[0])),
        };
        Ok(Scalar::Field { place, path })
    }

    pub fn path_below(&self, parent: &str, names: &[Ident]) -> Result<Path> {
        self.path(&[&[Ident::new(parent)], names].concat())
    }

    fn unqualified(&mut self, names: &[Ident]) -> Result<(usize, Scalar)> {
        let mut levels: Vec<usize> =
            (0..=self.level()).filter(|level| self.scope_at(*level).visible_sources().next().is_some()).collect();
        let Some(&innermost) = levels.last() else { return Err(self.needs_constant(names)) };

        while let Some(level) = levels.pop() {
            let scope = self.scope_at(level);
            let sources: Vec<_> = scope.visible_sources().take(2).collect();
            let found = match sources[..] {
                [(place, source)] if source.shape.is_open() && !scope.has_column(&names[0]) => {
                    let field = self.field_of(source, place, names)?;
                    let has_field = if level == innermost {
                        levels.is_empty() || self.stays_inside(level, names)?
                    } else {
                        self.is_stored_at(level, names)?
                    };
                    has_field.then_some(field)
                }
                _ => self.among_sources(level, names)?,
            };

            if let Some(scalar) = found {
                if level < innermost {
                    self.report_choice(level, names, &scalar);
                }
                return Ok((level, scalar));
            }
        }
        Err(self.not_found(innermost, names))
    }

    /// Whether a field belongs to the only source of a subquery rather than to an enclosing query.
    fn stays_inside(&mut self, level: usize, names: &[Ident]) -> Result<bool> {
        let enclosing = &self.shared.enclosing[..level];
        let field = Unqualified {
            path: self.path(names)?,
            place: self.here,
            inner: self.scope_at(level).collections().collect(),
            outer: enclosing.iter().rev().flat_map(Scope::collections).collect(),
            is_outer_column: enclosing.iter().any(|scope| scope.has_column(&names[0])),
        };

        match self.shared.documents {
            _ if field.path.is_id() => {}
            Documents::Available(finder) => return Ok(!field.is_outer(finder)?),
            Documents::Later => self.shared.is_provisional = true,
            Documents::Unused => self.unqualified.push(field),
        }
        Ok(true)
    }

    /// Whether the only source of an enclosing query has a field.
    fn is_stored_at(&mut self, level: usize, names: &[Ident]) -> Result<bool> {
        match self.shared.documents {
            Documents::Available(finder) => {
                finder.is_stored(&Vec::from_iter(self.scope_at(level).collections()), &self.path(names)?)
            }
            Documents::Later => {
                self.shared.is_provisional = true;
                Ok(true)
            }
            Documents::Unused => Err(self.needs_qualifier(names)),
        }
    }

    /// The field of the one visible source at a level that has it.
    fn among_sources(&mut self, level: usize, names: &[Ident]) -> Result<Option<Scalar>> {
        let scope = self.scope_at(level);
        if let Some(merged) = self.merged_column(scope, names)? {
            return Ok(Some(merged));
        }

        let (mut owners, mut open): (Vec<_>, Vec<_>) =
            scope.visible_sources().partition(|(_, source)| source.shape.column(&names[0]).is_some());
        // The name of an element hides a field, as in `UNNEST(tag) AS tag`.
        let is_element = owners.iter().any(|(_, source)| matches!(source.source, Source::Elements(_)));
        open.retain(|(_, source)| source.shape.is_open() && !is_element);

        let needs_documents = !open.is_empty();
        for (place, source) in open {
            let has_field = match self.shared.documents {
                Documents::Available(finder) => finder
                    .is_sampled(&source.shape.collections, names[0].value.split('.').next().unwrap_or_default())?,
                Documents::Later => owners.is_empty(),
                Documents::Unused => return Err(self.needs_qualifier(names)),
            };
            owners.extend(has_field.then_some((place, source)));
        }

        let field = match owners[..] {
            [] => return Ok(None),
            [(place, source)] => self.field_of(source, place, names)?,
            [(_, one), (_, other), ..] => {
                let name = written(names);
                return Err(self.error(format!(
                    "{name} may be of either collection: write {}.{name} or {}.{name}",
                    one.name, other.name
                )));
            }
        };
        if needs_documents {
            self.shared.is_provisional |= matches!(self.shared.documents, Documents::Later);
            self.guessed.insert(written(names));
            self.report_choice(level, names, &field);
        }
        Ok(Some(field))
    }

    fn merged_column(&self, scope: &Scope, names: &[Ident]) -> Result<Option<Scalar>> {
        let merged = scope
            .merged
            .iter()
            .rfind(|merged| merged.name == names[0].value && scope.visible.contains(&merged.places.start));
        Ok(match merged.map(|merged| &merged.value) {
            Some(Scalar::Field { place, path }) => {
                Some(Scalar::Field { place: *place, path: self.path_below(path.text(), &names[1..])? })
            }
            value => value.filter(|_| names.len() == 1).cloned(),
        })
    }

    /// A column of `USING` on one side of its join, which consists of the visible sources.
    pub fn using_column(&mut self, name: &Ident) -> Result<Scalar> {
        let names = std::slice::from_ref(name);
        let sources: Vec<_> = self.scope.visible_sources().collect();
        let field = match sources[..] {
            [(place, source)] => self.field_of(source, place, names)?,
            _ => self.among_sources(self.level(), names)?.ok_or_else(|| self.not_found(self.level(), names))?,
        };
        if let Scalar::Field { place, path } = &field {
            self.record_read(&[], *place, path);
        }
        Ok(field)
    }

    fn report_choice(&self, level: usize, names: &[Ident], field: &Scalar) {
        if let (Documents::Available(finder), Scalar::Field { place, .. }) = (self.shared.documents, field) {
            finder.choices.borrow_mut().insert((written(names), self.scope_at(level).sources[*place].name.clone()));
        }
    }

    /// Whether a column of a derived table, an enclosing row or a subquery has times or intervals.
    pub fn is_temporal_column(&self, scalar: &Scalar) -> bool {
        let in_scope = |scope: &Scope, scalar: &Scalar| {
            let Scalar::Field { place, path } = scalar else { return false };
            let mut columns = scope.sources.get(*place).into_iter().flat_map(|source| &source.shape.columns);
            columns.any(|column| column.is_temporal && column.key == path.text())
        };
        match scalar {
            Scalar::Field { place: EXPANSION, .. } => {
                self.expansion.as_ref().is_some_and(|array| self.is_temporal(array))
            }
            Scalar::Outer { number, .. } => self.shared.captures[*number]
                .as_ref()
                .is_some_and(|(level, field)| in_scope(self.scope_at(*level), field)),
            Scalar::Test(Test::Subquery(number, _), _) => {
                self.subqueries.0.get(*number).is_some_and(|subquery| subquery.is_temporal)
            }
            _ => in_scope(&self.scope, scalar),
        }
    }

    fn not_found(&self, level: usize, names: &[Ident]) -> Error {
        let scope = self.scope_at(level);
        let sources: Vec<_> = scope.visible_sources().collect();
        if let [(_, source)] = sources[..]
            && !source.shape.is_open()
        {
            return self.no_column(source, &names[0]);
        }

        let name = written(names);
        let (Documents::Available(finder), Ok(path)) = (self.shared.documents, self.path(names)) else {
            return self.error(format!("no source in FROM has a column {name}"));
        };
        let spelling = scope.collections().find_map(|collection| finder.spelling(&collection, &path).ok().flatten());
        let hint =
            spelling.filter(|stored| *stored != name).map(|stored| format!("; did you mean {}?", shown(&stored)));
        self.error(format!(
            "no source has a field {name} in its first {SAMPLE_DOCUMENTS} documents: qualify it, as in {}.{name}{}",
            sources.last().map_or("c", |(_, source)| &source.name),
            hint.unwrap_or_default()
        ))
    }

    fn no_column(&self, source: &Named, name: &Ident) -> Error {
        let columns: Vec<String> = source.shape.columns.iter().take(20).map(|column| shown(&column.name)).collect();
        self.error(format!(
            "{} has no column {}; its columns are {}",
            source.name,
            shown(&name.value),
            columns.join(", ")
        ))
    }

    fn needs_qualifier(&self, names: &[Ident]) -> Error {
        self.error(format!("{} may be of either collection: a statement that writes must qualify it", written(names)))
    }

    fn needs_constant(&self, names: &[Ident]) -> Error {
        self.error(format!(
            "{} is a name, but a constant is required here; write text in single quotes",
            written(names)
        ))
    }
}

fn written(names: &[Ident]) -> String {
    names.iter().map(|name| &*name.value).collect::<Vec<_>>().join(".")
}
