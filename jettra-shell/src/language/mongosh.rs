//! The meaning of a position in mongosh text or in a JSON argument.

use jettra_client::syntax::{Kind, Language, Token};

use super::{name_of, tokens};

/// The meaning of the keys of an object, or of the objects in a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Paths and logical operators.
    Filter,
    /// The operators on one path of a filter.
    Condition,
    /// The operand of `$elemMatch`: the paths of an element, or conditions.
    Element,
    /// The paths of a projection, an order or an index.
    Paths,
    /// The fields of a document to store.
    Document,
    /// Update operators.
    Update,
    /// The paths that an update operator changes.
    Assignments,
    /// `$each` and its companions.
    Modifiers,
    Stage,
    /// The names of the pipelines of `$facet`.
    Facets,
    /// The output fields of `$group`.
    Group,
    Accumulator,
    /// The arguments of `$setWindowFields`.
    Window,
    WindowFields,
    WindowFunction,
    /// The output fields of `$project` and `$addFields`.
    Output,
    Expression,
    /// Named arguments, or anything unknown.
    Options,
}

impl Role {
    /// The role of a method's argument.
    fn of_argument(method: &str, position: usize) -> Role {
        let updates = matches!(method, "updateOne" | "updateMany" | "findOneAndUpdate");
        let searches = ["findOne", "count", "delete", "remove", "replace"].iter().any(|verb| method.starts_with(verb));
        match (method, position) {
            ("find", 0) | ("distinct", 1) => Role::Filter,
            (_, 0) if searches || updates => Role::Filter,
            (_, 1) if updates => Role::Update,
            ("aggregate", 0) | ("createView", 2) => Role::Stage,
            ("find" | "findOne", 1) | ("sort" | "hint" | "projection" | "distinct", 0) => Role::Paths,
            (_, 0) if method.contains("Index") => Role::Paths,
            ("insert" | "insertOne" | "insertMany", 0) | ("replaceOne" | "findOneAndReplace", 1) => Role::Document,
            _ => Role::Options,
        }
    }

    /// The role of the value of a key.
    fn of_member(self, key: &str) -> Role {
        use Role::*;
        match (self, key) {
            (Filter | Element, "$and" | "$or" | "$nor") | (Stage, "$match") => Filter,
            (Filter, "$expr") => Expression,
            (Condition | Element, "$not") => Condition,
            (Condition | Element, "$elemMatch") => Element,
            (Filter | Element, _) if !key.starts_with('$') => Condition,
            (Document, _) => Document,
            (Update, "$pull") => Filter,
            (Update, _) => Assignments,
            (Assignments, _) => Modifiers,
            (Stage, "$sort") | (Options, "sort" | "projection") => Paths,
            (Stage, "$group") | (Expression, "output") => Group,
            (Stage, "$project" | "$addFields" | "$set") => Output,
            (Stage, "$facet") => Facets,
            (Stage, "$setWindowFields") => Window,
            (Window, "sortBy") => Paths,
            (Window, "output") => WindowFields,
            (WindowFields, _) => WindowFunction,
            (Window | WindowFunction, _) if key != "window" => Expression,
            (Stage, "$lookup" | "$unionWith" | "$merge" | "$out" | "$sample") => Options,
            (Facets, _) | (Options, "pipeline") => Stage,
            (Group, _) if key != "_id" => Accumulator,
            (Stage | Group | Accumulator | Output | Expression | Paths, _) | (Options, "let") => Expression,
            (Options, "filter" | "query" | "q" | "arrayFilters" | "validator" | "partialFilterExpression") => Filter,
            (Options, "update" | "u") => Update,
            // `aggregate` also takes its stages as separate arguments.
            (Options, _) if key.starts_with('$') => Stage.of_member(key),
            _ => Options,
        }
    }
}

/// An open bracket.
pub struct Scope<'a> {
    pub bracket: &'a str,
    pub role: Role,
    /// In an object, the current key. In a call, the method.
    pub name: String,
    /// In an object, whether the colon after the key has been read.
    pub is_at_value: bool,
    /// The number of commas so far.
    pub position: usize,
}

/// The brackets that are open after some tokens.
pub struct Nesting<'a> {
    pub scopes: Vec<Scope<'a>>,
    /// The role of a value outside all brackets.
    root: Role,
    previous: &'a str,
}

impl<'a> Nesting<'a> {
    pub fn new(root: Role) -> Self {
        Nesting { scopes: Vec::new(), root, previous: "" }
    }

    /// Advances past a token that is not blank.
    pub fn take(&mut self, token: &Token<'a>) {
        let role = self.value_role();
        match (token.text, self.scopes.last_mut()) {
            (bracket @ ("{" | "[" | "("), _) => {
                let role = if bracket == "[" && role == Role::Update { Role::Stage } else { role };
                let name = if bracket == "(" { self.previous.to_owned() } else { String::new() };
                self.scopes.push(Scope { bracket, role, name, is_at_value: false, position: 0 });
            }
            ("}" | "]" | ")", _) => drop(self.scopes.pop()),
            (":", Some(scope)) => scope.is_at_value = true,
            (",", Some(scope)) if scope.bracket == "{" => {
                scope.name.clear();
                scope.is_at_value = false;
            }
            (",", Some(scope)) => scope.position += 1,
            (_, Some(scope)) if scope.bracket == "{" && !scope.is_at_value => {
                scope.name += &name_of(token, Language::JavaScript);
            }
            _ => {}
        }
        self.previous = token.text;
    }

    /// The role of a value that starts here.
    pub fn value_role(&self) -> Role {
        match self.scopes.last() {
            None => self.root,
            Some(scope) if scope.bracket == "(" => Role::of_argument(&scope.name, scope.position),
            Some(scope) if scope.bracket == "{" => scope.role.of_member(&scope.name),
            Some(scope) => scope.role,
        }
    }

    /// The path of the subdocument that the keys here belong to, with a final dot; empty at the top level.
    pub fn parent_path(&self) -> String {
        let enclosing = self.scopes.iter().rev().skip(1).rev().filter(|scope| {
            let has_paths = matches!(scope.role, Role::Filter | Role::Element | Role::Document);
            scope.bracket == "{" && has_paths && !scope.name.starts_with('$')
        });
        enclosing.flat_map(|scope| [scope.name.as_str(), "."]).collect()
    }
}

/// The paths that a text reads, except for those that it computes itself.
pub fn fields(text: &str, root: Role) -> Vec<String> {
    let tokens = tokens(text, Language::JavaScript);
    let mut nesting = Nesting::new(root);
    let mut paths = Vec::new();
    let mut computed = Vec::new();

    for (token, next) in tokens.iter().zip(tokens.iter().skip(1)) {
        nesting.take(token);
        let Some(scope) = nesting.scopes.last() else { continue };

        if token.text == ":" && !scope.name.starts_with('$') {
            let is_flag = matches!(next.text, "0" | "1" | "-" | "true" | "false");
            match scope.role {
                Role::Filter | Role::Element => paths.push(nesting.parent_path() + &scope.name),
                Role::Paths | Role::Output if is_flag => paths.push(scope.name.clone()),
                Role::Group | Role::WindowFields | Role::Output | Role::Facets | Role::Expression => {
                    computed.push(scope.name.clone())
                }
                _ => {}
            }
        } else if token.kind == Kind::Quoted && next.text != ":" {
            let value = name_of(token, Language::JavaScript);
            match scope.name.as_str() {
                "as" | "$count" => computed.push(value),
                "distinct" | "localField" | "foreignField" => paths.push(value),
                _ if nesting.value_role() == Role::Expression && !value.starts_with("$$") => {
                    paths.extend(value.strip_prefix('$').map(str::to_owned));
                }
                _ => {}
            }
        } else if matches!(scope.name.as_str(), "$sortByCount" | "$bucket" | "$bucketAuto") {
            computed.push("count".to_owned());
        }
    }

    paths.retain(|path| !computed.iter().any(|name| name == path || path.split('.').next() == Some(name)));
    paths
}
