//! Reads the documents of an imported file, and reports what was detected about it.

use std::io::Read;

use serde::Serialize;

use super::Format;
use super::encoding::Text;
use super::json::JsonReader;
use super::options::ImportOptions;
use super::table::{TableReader, TableSummary};
use crate::document::ValueModel;
use crate::error::Result;

pub use super::convert::SyntaxError;
pub use super::entry::{Entry, Limits};

/// How a file was read.
#[derive(Debug, Serialize)]
pub struct Detected {
    format: &'static str,
    encoding: String,
    #[serde(flatten)]
    table: Option<TableSummary>,
    /// Whether the documents come from a selected array, and keep their own ids.
    #[serde(skip)]
    pub has_keyed_records: bool,
}

impl Detected {
    /// Whether the column `id` provides the `_id` although the request did not ask for that.
    pub fn has_implicit_key(&self) -> bool {
        self.table.as_ref().is_some_and(|table| table.has_implicit_key)
    }
}

/// The documents of a file. An error ends the iteration, because the start of the next document is unknown.
pub struct Documents<'r> {
    reader: Reader<'r>,
    has_ended: bool,
    is_empty: bool,
}

enum Reader<'r> {
    Json(Box<JsonReader<'r>>),
    Table(Box<TableReader<'r>>),
}

impl<'r> Documents<'r> {
    /// Reads a bounded sample of `input`, and detects from it whatever `options` leave open.
    ///
    /// # Errors
    /// `bad_request` if the file is not text, is ambiguous, or has an invalid header; `too_large` if the header exceeds a limit.
    pub fn open(input: impl Read + 'r, options: &ImportOptions, limits: Limits<'r>, model: ValueModel) -> Result<Self> {
        let text = Text::open(Box::new(input), options.encoding)?;
        let is_empty = text.is_complete() && text.prefix().trim_ascii().is_empty();
        let reader = match options.format {
            Format::Csv => Reader::Table(Box::new(TableReader::open(text, options, limits, model)?)),
            _ => Reader::Json(Box::new(JsonReader::new(text, options, limits, model))),
        };
        Ok(Documents { reader, has_ended: false, is_empty })
    }

    /// Returns what was detected, and the warnings about the part of the file that has been read.
    pub fn finish(self) -> (Detected, Vec<String>) {
        let (format, text, table) = match &self.reader {
            Reader::Json(reader) => (reader.format(), &reader.text, None),
            Reader::Table(reader) => (Format::Csv, reader.text(), Some(reader.summary())),
        };
        let mut warnings: Vec<String> = text.warning().into_iter().collect();
        match &self.reader {
            _ if self.is_empty => warnings.push("the file is empty".to_owned()),
            Reader::Json(reader) => warnings.extend(reader.warnings()),
            Reader::Table(reader) => warnings.extend(reader.warnings()),
        }

        let has_keyed_records = matches!(&self.reader, Reader::Json(reader) if reader.has_keyed_records());
        (Detected { format: format.names().0, encoding: text.encoding_name(), table, has_keyed_records }, warnings)
    }
}

impl Iterator for Documents<'_> {
    type Item = Result<Entry>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_ended {
            return None;
        }
        let next = match &mut self.reader {
            Reader::Json(reader) => reader.next_entry(),
            Reader::Table(reader) => reader.next_entry(),
        };
        self.has_ended = !matches!(next, Ok(Some(_)));
        next.transpose()
    }
}

/// Reads a file with the given `types` and no memory budget.
#[cfg(any(test, feature = "fuzzing"))]
pub fn documents<'r>(input: impl Read + 'r, format: Format, types: &str, max_bytes: usize) -> Result<Documents<'r>> {
    let options = ImportOptions::parse(
        |name| match name {
            "format" => Some(format.names().0),
            "types" => Some(types),
            _ => None,
        },
        ValueModel::Json,
    )?;
    Documents::open(input, &options, Limits::unbudgeted(max_bytes), ValueModel::Json)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open<'r>(input: impl Read + 'r, format: Format) -> Result<Documents<'r>> {
        documents(input, format, "", 100)
    }

    /// Returns the entries as `line:json`, and the message of the error that ended the input, if any.
    fn read(text: &str, format: Format) -> (Vec<String>, Option<String>) {
        let mut read = Vec::new();
        for entry in open(text.as_bytes(), format).unwrap() {
            match entry {
                Ok(entry) => {
                    let json = entry.json.map(|json| String::from_utf8(json).unwrap());
                    read.push(format!("{}:{}", entry.line, json.unwrap_or_else(|e| format!("! {e}"))));
                }
                Err(error) => return (read, Some(error.message().to_owned())),
            }
        }
        (read, None)
    }

    #[test]
    fn rows_are_named_by_their_lines_whatever_ends_them() {
        for (text, line) in
            [("a,b\r\n1,2\r\n3\r\n", 3), ("a,b\n1,2\n\n\n3\n4,5\n", 5), ("\u{feff}a,b\r\n\"x\r\ny\",2\r\n3\r\n", 4)]
        {
            let (read, _) = read(text, Format::Csv);
            let wrong = format!("{line}:! the row has 1 cell, but the header has 2");
            assert!(read.iter().any(|row| row.starts_with(&wrong)), "{text:?}: {read:?}");
        }
    }

    #[test]
    fn a_quote_that_is_not_closed_swallows_nothing() {
        for (text, line) in [("a,b\n1,\"x\n2,y\n3,z\n", 2), ("a,b\n1,2\n\"x\"\"\n", 3), ("\u{feff}\"a\",b\n1,\"", 2)] {
            let (_, error) = read(text, Format::Csv);
            let error = error.unwrap();
            assert!(error.starts_with(&format!("line {line}: a quote is not closed")), "{text:?}: {error}");
        }
        for text in ["a,b\n5\" pipe,2\n", "a,b\n\"x\"\"\",\"\"\n", "a,b\n1,\"x\"", "a,b\n\"x\"y\"z,\"1\n2\""] {
            let (rows, error) = read(text, Format::Csv);
            assert!(rows.len() == 1 && error.is_none(), "{text:?}: {rows:?} {error:?}");
        }
    }

    #[test]
    fn documents_come_in_an_array_or_one_after_the_other() {
        for text in [
            "[{\"a\":\"]}\\\"\"},\n {\"b\":[{}]}]\n",
            "{\"a\":\"]}\\\"\"}\n {\"b\":[{}]}",
            "\u{feff}{\"a\":\"]}\\\"\"}\n{\"b\":[{}]}\n\n",
        ] {
            assert_eq!(
                read(text, Format::Json),
                (vec!["1:{\"a\":\"]}\\\"\"}".into(), "2:{\"b\":[{}]}".into()], None),
                "{text}"
            );
        }
        assert_eq!(read("[]", Format::Json).0.len(), 0);
        assert_eq!(read("[1, {}]", Format::Json).0, ["1:1", "1:{}"]);
        assert_eq!(read("{}\n\nx\n{}", Format::Lines).0, ["1:{}", "3:x", "4:{}"]);
        for (text, told) in [
            ("[{\"a\":1}", "the array is not closed"),
            ("[{\"a\":1", "line 1 is not closed"),
            ("{}}", "line 1: unexpected"),
            ("[{},\n,{}]", "line 2: expected a document"),
            ("[{} {}]", "missing"),
            (&format!("[\"{}\"]", "x".repeat(200)), "more than 100 bytes"),
        ] {
            assert!(read(text, Format::Json).1.is_some_and(|error| error.contains(told)), "{text}");
        }
    }

    #[test]
    fn a_table_has_a_document_in_each_row() {
        let (read, end) = read("a,b.c\n1,\"x\ny\"\n2\n3,z\n", Format::Csv);
        assert_eq!((read[0].as_str(), end), (r#"2:{"a":1,"b":{"c":"x\ny"}}"#, None));
        assert!(read[1].starts_with("4:! the row has 1 cell") && read[2] == r#"5:{"a":3,"b":{"c":"z"}}"#, "{read:?}");
        let endless = std::io::Read::chain(&b"a\n1\n\""[..], std::io::repeat(b'x'));
        let mut entries = open(endless, Format::Csv).unwrap();
        assert!(entries.next().unwrap().is_ok());
        let error = entries.next().unwrap().unwrap_err();
        assert!(error.message().contains("more than 100 bytes") && entries.next().is_none(), "{error}");
    }
}
