//! Decides to which source a field belongs.
//!
//! A qualifier names the source. Without one, the innermost `SELECT` that has the field wins:
//!
//! - A derived table has its columns.
//! - In a join, a collection has the fields of its first documents. Exactly one source must have the field, unless no
//!   document has it.
//! - A collection by itself has every field, unless none of its documents has it and an enclosing source does.
//!
//! The last two rules need the documents at the revision of the statement. Such a query is bound provisionally when it is
//! parsed, and again when it is planned. A write must have the qualifier.

use sqlparser::ast::Ident;

use super::resolver::{Documents, Resolver};
use super::scope::{Named, Scope};
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{SAMPLE_DOCUMENTS, Source, Unqualified};
use crate::dialect::sql::input::joined;
use crate::dialect::sql::term::Typed;
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::error::{Error, Result};
use crate::query::logical::ELEMENT;
use crate::query::logical::unnumbered;

impl Resolver<'_> {
    /// A field of this `SELECT` or of an enclosing one. `names` is not empty.
    pub(super) fn field(&mut self, names: &[Ident]) -> Result<Typed> {
        let qualified = self.qualified(names)?;
        let is_qualified = qualified.is_some();
        let (level, mut field) = match qualified {
            Some(found) => found,
            None => self.unqualified(names)?,
        };

        if level < self.level() {
            field.scalar = self.capture(level, field.scalar);
            if is_qualified {
                self.record_outer_qualifier(names, level);
            }
        }

        self.record_read(names, &field.scalar);
        if !is_qualified {
            self.record_path(names, &field.scalar);
        }
        Ok(field)
    }

    /// The path of a target of `SET`, which may have a qualifier.
    pub fn assigned_path(&self, names: &[Ident]) -> Result<Path> {
        match names {
            [first, _, ..] if self.scope().place_of(first).is_some() => self.input.path(&names[1..]),
            _ => self.check_qualifier(names).and_then(|()| self.input.path(names)),
        }
    }

    fn scope_at(&self, level: usize) -> &Scope {
        &self.levels[level].scope
    }

    /// The level and the field, if the first name is a qualifier.
    fn qualified(&self, names: &[Ident]) -> Result<Option<(usize, Typed)>> {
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
        if let Some(Named { name, .. }) = self.scope().sources.iter().find(is_renamed) {
            return Err(self.input.error(format!(
                "{} is called {name} here: write {name}.{}",
                first.value,
                joined(&names[1..])
            )));
        }
        let is_later = |scope: &Scope| !scope.visible.is_empty() && scope.announced.contains(&first.value);
        if self.scopes().any(is_later) {
            return Err(self.input.error("ON names a collection that is joined only later: change their order"));
        }

        let mut hidden =
            self.scopes().take(self.level()).filter(|scope| scope.visible.is_empty()).flat_map(|scope| &scope.sources);
        if hidden.any(|source| source.name == first.value) {
            return Err(self
                .input
                .error(format!("a subquery in FROM can refer to {} only with LATERAL before it", first.value)));
        }
        Ok(())
    }

    /// The field after a qualifier. For `UNNEST(items) AS item`, the qualifier also stands for the element.
    fn member(&self, source: &Named, place: usize, names: &[Ident]) -> Result<Typed> {
        let is_column = source.shape.column(&names[0]).is_some_and(|column| column.name != source.name);
        if matches!(source.source, Source::Elements(_)) && !is_column {
            let scalar = Scalar::Field { place, path: self.input.path_below(ELEMENT, names)? };
            return Ok(Typed { scalar, data_type: DataType::Unknown });
        }
        self.field_of(source, place, names)
    }

    fn field_of(&self, source: &Named, place: usize, names: &[Ident]) -> Result<Typed> {
        let column = source.shape.column(&names[0]);
        let path = match column {
            Some(column) => self.input.path_below(&column.key, &names[1..])?,
            None if source.shape.is_open() => self.input.path(names)?,
            None => return Err(self.no_column(source, &names[0])),
        };

        let is_from_star = column.is_none() && source.collection().is_none();
        if is_from_star {
            self.star_reads.add(path.names().next().unwrap_or_default());
        }

        let data_type = match column {
            _ if path.is_id() && source.shape.is_open() => DataType::Id,
            _ if is_from_star && self.input.model().is_json() && unnumbered(path.text()) == Some("_id") => {
                DataType::IdOrOther
            }
            Some(column) if names.len() == 1 => column.data_type.clone(),
            _ => DataType::Unknown,
        };
        Ok(Typed { scalar: Scalar::Field { place, path }, data_type })
    }

    fn unqualified(&mut self, names: &[Ident]) -> Result<(usize, Typed)> {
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

            if let Some(field) = found {
                if level < innermost {
                    self.report_choice(level, names, &field);
                }
                return Ok((level, field));
            }
        }
        Ok((innermost, self.absent_field(innermost, names)?))
    }

    /// Whether a field belongs to the only source of a subquery rather than to an enclosing query.
    fn stays_inside(&mut self, level: usize, names: &[Ident]) -> Result<bool> {
        let enclosing = &self.levels[..level];
        let field = Unqualified {
            path: self.input.path(names)?,
            place: self.input.place(),
            inner: self.scope_at(level).collections().collect(),
            outer: enclosing.iter().rev().flat_map(|level| level.scope.collections()).collect(),
            is_outer_column: enclosing.iter().any(|level| level.scope.has_column(&names[0])),
        };

        match self.documents {
            _ if field.path.is_id() => {}
            Documents::Available(finder) => return Ok(!field.is_outer(finder)?),
            Documents::Later => self.findings.is_provisional = true,
            Documents::Unused => self.current_mut().doubts.unqualified.push(field),
        }
        Ok(true)
    }

    /// Whether the only source of an enclosing query has a field.
    fn is_stored_at(&mut self, level: usize, names: &[Ident]) -> Result<bool> {
        match self.documents {
            Documents::Available(finder) => {
                finder.is_stored(&Vec::from_iter(self.scope_at(level).collections()), &self.input.path(names)?)
            }
            Documents::Later => {
                self.findings.is_provisional = true;
                Ok(true)
            }
            Documents::Unused => Err(self.needs_qualifier(names)),
        }
    }

    /// The field of the one visible source at a level that has it.
    fn among_sources(&mut self, level: usize, names: &[Ident]) -> Result<Option<Typed>> {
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
        let mut overlooked = Vec::new();
        for (place, source) in open {
            let has_field = match self.documents {
                Documents::Available(finder) => finder
                    .is_sampled(&source.shape.collections, names[0].value.split('.').next().unwrap_or_default())?,
                Documents::Later => owners.is_empty(),
                Documents::Unused => return Err(self.needs_qualifier(names)),
            };
            if has_field {
                owners.push((place, source));
            } else {
                overlooked.extend(source.shape.collections.iter().cloned());
            }
        }

        let field = match owners[..] {
            [] => None,
            [(place, source)] => Some(self.field_of(source, place, names)?),
            [(_, one), (_, other), ..] => {
                let name = joined(names);
                return Err(self.input.error(format!(
                    "{name} may be of either collection: write {}.{name} or {}.{name}",
                    one.name, other.name
                )));
            }
        };
        self.record_overlooked(&names[0], overlooked);

        let Some(field) = field else { return Ok(None) };
        if needs_documents {
            self.findings.is_provisional |= matches!(self.documents, Documents::Later);
            self.current_mut().doubts.guessed.insert(joined(names));
            self.report_choice(level, names, &field);
        }
        Ok(Some(field))
    }

    fn merged_column(&self, scope: &Scope, names: &[Ident]) -> Result<Option<Typed>> {
        let mut visible = scope.merged.iter().filter(|merged| scope.visible.contains(&merged.places.start));
        let Some(merged) = visible.rfind(|merged| merged.name == names[0].value) else { return Ok(None) };

        Ok(match &merged.value.scalar {
            _ if names.len() == 1 => Some(merged.value.clone()),
            Scalar::Field { place, path } => {
                let scalar = Scalar::Field { place: *place, path: self.input.path_below(path.text(), &names[1..])? };
                Some(Typed { scalar, data_type: DataType::Unknown })
            }
            _ => None,
        })
    }

    /// A column of `USING` on one side of its join, which consists of the visible sources.
    pub fn using_column(&mut self, name: &Ident) -> Result<Typed> {
        let names = std::slice::from_ref(name);
        let sources: Vec<_> = self.scope().visible_sources().collect();
        let field = match sources[..] {
            [(place, source)] => self.field_of(source, place, names)?,
            _ => match self.among_sources(self.level(), names)? {
                Some(field) => field,
                None => self.absent_field(self.level(), names)?,
            },
        };

        self.record_read(&[], &field.scalar);
        Ok(field)
    }

    fn report_choice(&self, level: usize, names: &[Ident], field: &Typed) {
        if let (Documents::Available(finder), Scalar::Field { place, .. }) = (self.documents, &field.scalar) {
            finder.choices.borrow_mut().insert((joined(names), self.scope_at(level).sources[*place].name.clone()));
        }
    }

    /// A field that the sample of no source has. If no document has it, it is NULL in whichever source.
    fn absent_field(&self, level: usize, names: &[Ident]) -> Result<Typed> {
        let open = || self.scope_at(level).visible_sources().filter(|(_, source)| source.shape.is_open());
        let (Documents::Available(finder), Some((place, first))) = (self.documents, open().next()) else {
            return Err(self.not_found(level, names));
        };

        let path = self.input.path(names)?;
        for (_, source) in open() {
            let collections = &source.shape.collections;
            // Beside documents, the first of several names is more likely a misspelt qualifier.
            let mut is_doubtful = collections.is_empty()
                || finder.is_stored(collections, &path)?
                || (names.len() > 1 && finder.is_absent(collections, &path)?);
            for collection in collections {
                is_doubtful = is_doubtful || finder.spelling(collection, &path)?.is_some();
            }
            if is_doubtful {
                return Err(self.not_found(level, names));
            }
        }
        self.field_of(first, place, names)
    }

    fn not_found(&self, level: usize, names: &[Ident]) -> Error {
        let scope = self.scope_at(level);
        let sources: Vec<_> = scope.visible_sources().collect();
        if let [(_, source)] = sources[..]
            && !source.shape.is_open()
        {
            return self.no_column(source, &names[0]);
        }

        let name = joined(names);
        let (Documents::Available(finder), Ok(path)) = (self.documents, self.input.path(names)) else {
            return self.input.error(format!("no source in FROM has a column {name}"));
        };
        let spelling = scope.collections().find_map(|collection| finder.spelling(&collection, &path).ok().flatten());
        let hint = spelling
            .filter(|stored| *stored != name)
            .map(|stored| format!("; did you mean {}?", quote_truncated(&stored)));
        self.input.error(format!(
            "no source has a field {name} in its first {SAMPLE_DOCUMENTS} documents: qualify it, as in {}.{name}{}",
            sources.last().map_or("c", |(_, source)| &source.name),
            hint.unwrap_or_default()
        ))
    }

    fn no_column(&self, source: &Named, name: &Ident) -> Error {
        let columns: Vec<String> =
            source.shape.columns.iter().take(20).map(|column| quote_truncated(&column.name)).collect();
        self.input.error(format!(
            "{} has no column {}; its columns are {}",
            source.name,
            quote_truncated(&name.value),
            columns.join(", ")
        ))
    }

    fn needs_qualifier(&self, names: &[Ident]) -> Error {
        self.input
            .error(format!("{} may be of either collection: a statement that writes must qualify it", joined(names)))
    }

    pub(super) fn needs_constant(&self, names: &[Ident]) -> Error {
        self.input
            .error(format!("{} is a name, but a constant is required here; write text in single quotes", joined(names)))
    }
}
