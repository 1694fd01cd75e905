//! Tables of named operators. The parser looks names up in them, and the reference pages are generated from them.

/// One row: a name, its description for the manual, and its implementation.
#[derive(Debug)]
pub(crate) struct Entry<T> {
    pub name: &'static str,
    #[cfg_attr(not(test), allow(dead_code))]
    pub summary: &'static str,
    pub value: T,
}

pub(crate) const fn entry<T>(name: &'static str, summary: &'static str, value: T) -> Entry<T> {
    Entry { name, summary, value }
}

pub(crate) fn find<T>(table: &'static [Entry<T>], name: &str) -> Option<&'static Entry<T>> {
    table.iter().find(|entry| entry.name == name)
}

pub(crate) fn names<T>(table: &[Entry<T>]) -> Vec<&'static str> {
    table.iter().map(|entry| entry.name).collect()
}

#[cfg(test)]
impl<T> Entry<T> {
    /// The cells of a row of the reference page.
    pub fn row(&self) -> [String; 2] {
        [format!("`{}`", self.name), self.summary.to_owned()]
    }
}
