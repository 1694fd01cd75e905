//! Binds the parameters of a query. Those of SQL travel beside its text.

use jettra_client::Error;
use jettra_client::json::JsonText;
use jettra_client::syntax::{Language, Token};

use super::Parameters;
use crate::failure::Failure;
use crate::language::mongosh::Role;
use crate::language::tokens;

/// A query as the node gets it.
#[derive(Debug)]
pub struct BoundQuery<'a> {
    pub text: String,
    /// The values of `$1`, `$2` and so on.
    pub values: Vec<JsonText>,
    typed: &'a str,
}

impl BoundQuery<'_> {
    /// The node's error, with the line of the query that it refers to.
    pub fn failure(&self, error: Error) -> Failure {
        let has_same_positions = self.text.len() == self.typed.len();
        Failure::in_text(error, if has_same_positions { self.typed } else { &self.text })
    }
}

impl Parameters {
    /// Binds a statement in SQL, JQL or mongosh.
    ///
    /// # Errors
    /// If a parameter is not defined, or would be more than a value.
    pub fn bind_query<'a>(&self, query: &'a str) -> Result<BoundQuery<'a>, Failure> {
        let without_values = |text: String| BoundQuery { text, values: Vec::new(), typed: query };
        if Language::of(query) == Language::JavaScript {
            return self.bind_literals(query, Role::Options).map(without_values);
        }

        let tokens = tokens(query, Language::Sql);
        let Some((start, role)) = json_of_jql(&tokens) else { return self.bind_sql(query, &tokens) };
        let json = self.bind_literals(&query[start..], role)?;
        Ok(without_values(format!("{}{json}", &query[..start])))
    }

    fn bind_sql<'a>(&self, query: &'a str, tokens: &[Token<'_>]) -> Result<BoundQuery<'a>, Failure> {
        let mut text = String::with_capacity(query.len());
        let mut values = Vec::new();
        let mut names = Vec::new();
        let mut copied = 0;

        for (index, token) in tokens.iter().enumerate() {
            // It would get the value of a named parameter.
            let is_positional =
                token.text == "?" || token.text.strip_prefix('$').is_some_and(|number| number.parse::<u64>().is_ok());
            if is_positional && !self.0.is_empty() {
                return Err(Failure::Message(format!("{} has no value; name the parameter, as in $id", token.text)));
            }
            let Some(parameter) = self.at(tokens, index)? else { continue };

            let position = names.iter().position(|name| *name == token.text).unwrap_or_else(|| {
                names.push(token.text);
                values.push(parameter.json.clone());
                names.len() - 1
            });

            // The padding keeps the columns of the node's errors right.
            text += &query[copied..token.start];
            text += &format!("{:width$}", format!("${}", position + 1), width = token.text.len());
            copied = token.end();
        }

        text += &query[copied..];
        Ok(BoundQuery { text, values, typed: query })
    }
}

/// The offset and the role of the JSON in `INSERT INTO c DOC …` and `AGGREGATE IN c PIPELINE …`.
fn json_of_jql(tokens: &[Token<'_>]) -> Option<(usize, Role)> {
    let (keyword, role) = match tokens.first()? {
        verb if verb.is("insert") => ("doc", Role::Document),
        verb if verb.is("aggregate") => ("pipeline", Role::Stage),
        _ => return None,
    };

    let mut after_collection = tokens.get(3..)?.windows(2).take_while(|pair| !pair[0].is("(") && !pair[0].is("select"));
    let pair = after_collection.find(|pair| pair[0].is(keyword) && pair[1].text.starts_with(['{', '[', '$']))?;
    Some((pair[1].start, role))
}
