//! Ties the descriptions of options, values and keywords to the names that a parser accepts.
//!
//! Most of those names are in private tables and `match` arms of replicated logic, so they are read from the source.

use std::collections::BTreeSet;

use regex::{NoExpand, Regex};

use super::{check_region, source_of, table};

/// A row of a table: one name or several that are separated by `, `, and their description.
pub type Row<'a> = (&'a str, &'a str);

/// The source of an item or a statement.
pub struct Block(String);

impl Block {
    pub fn file(path: &str) -> Block {
        Block(source_of(path))
    }

    /// The first line of a file that contains `start`, and the more deeply indented lines below it. The file's constants
    /// that stand for one word are replaced by their literals.
    pub fn at(path: &str, start: &str) -> Block {
        let source = source_of(path);
        let indentation = |line: &str| line.len() - line.trim_start().len();
        let mut lines = source.lines().filter(|line| !line.is_empty()).skip_while(|line| !line.contains(start));
        let first = lines.next().unwrap_or_else(|| panic!("{path} lacks `{start}`, which the reference reads"));

        let rest = lines.take_while(|line| indentation(line) > indentation(first));
        let mut text = std::iter::once(first).chain(rest).collect::<Vec<_>>().join("\n");

        for constant in Regex::new(r#"const (\w+): &str = ("[\w$]+");"#).unwrap().captures_iter(&source) {
            let name = Regex::new(&format!(r"\b{}\b", &constant[1])).unwrap();
            text = name.replace_all(&text, NoExpand(&constant[2])).into_owned();
        }
        Block(text)
    }

    /// The groups of each match of `pattern`.
    pub fn rows<const N: usize>(&self, pattern: &str) -> Vec<[String; N]> {
        let regex = Regex::new(pattern).unwrap();
        let rows: Vec<_> = regex.captures_iter(&self.0).map(|found| found.extract::<N>().1.map(String::from)).collect();
        assert!(!rows.is_empty(), "{pattern} matches nothing in:\n{}", self.0);
        rows
    }

    /// The only group of each match of `pattern`.
    pub fn names(&self, pattern: &str) -> Vec<String> {
        self.rows(pattern).into_iter().map(|[name]| name).collect()
    }

    /// The string and character literals that are one word.
    pub fn literals(&self) -> Vec<String> {
        self.names(r#"["']([\w$%.-]+)["']"#)
    }

    /// The literals in the patterns of `match` arms.
    pub fn arms(&self) -> Vec<String> {
        let patterns: Vec<_> = self.0.lines().filter_map(|line| Some(line.split_once("=>")?.0)).collect();
        Block(patterns.join("\n")).literals()
    }
}

/// A generated table of a reference page.
pub struct Region {
    pub page: &'static str,
    pub name: &'static str,
}

impl Region {
    /// Fails unless `rows` describe exactly the `accepted` names, and the page has them.
    pub fn describe(&self, header: [&str; 2], accepted: &[impl AsRef<str>], rows: &[Row<'_>]) {
        let accepted: BTreeSet<_> = accepted.iter().map(AsRef::as_ref).collect();
        let described: BTreeSet<_> = rows.iter().flat_map(|(names, _)| names.split(", ")).collect();
        let differing: Vec<_> = accepted.symmetric_difference(&described).collect();
        assert!(differing.is_empty(), "the parser and the rows of `{}` differ in {differing:?}", self.name);

        self.list(header, rows.iter().map(|(names, description)| [code(names.split(", ")), (*description).to_owned()]));
    }

    /// Fails unless the page has these rows.
    pub fn list<const N: usize>(&self, header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) {
        check_region(self.page, self.name, &table(header, rows));
    }
}

/// Names as code, separated by commas.
pub fn code(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    names.into_iter().map(|name| format!("`{}`", name.as_ref())).collect::<Vec<_>>().join(", ")
}

/// Fails unless the row of `option` names each of the `values`, as code.
pub fn assert_values(rows: &[Row<'_>], option: &str, values: &[impl AsRef<str>]) {
    let (_, description) = rows.iter().find(|(name, _)| *name == option).expect(option);
    for value in values.iter().map(AsRef::as_ref) {
        assert!(description.replace('"', "").contains(&format!("`{value}`")), "describe the value {value} of {option}");
    }
}

#[test]
#[should_panic(expected = r#"differ in ["added", "removed"]"#)]
fn a_name_that_only_the_parser_or_only_the_page_has_is_reported() {
    let region = Region { page: "sql.md", name: "example" };
    region.describe(["", ""], &["a", "b", "added"], &[("a, b", ""), ("removed", "")]);
}
