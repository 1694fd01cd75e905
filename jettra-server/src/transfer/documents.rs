//! Documents out of a stream of text, with the line where each begins.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::{BufRead, BufReader, ErrorKind, Read};
use std::rc::Rc;

use jettra_client::wire::ErrorCode;

use super::table::Columns;
use super::{Format, extended};
use crate::document::names::shown;
use crate::error::{Error, Result};

/// Bytes that are read at once.
const BUFFER: usize = 256 << 10;

/// One document of a stream.
#[derive(Debug)]
pub struct Piece {
    /// The line where it begins, from 1 on.
    pub line: u64,
    /// Its JSON, not checked yet; or why there is none.
    pub json: Result<Vec<u8>, String>,
    /// Where there is none: what stands there.
    pub text: Vec<u8>,
}

impl Piece {
    fn of(line: u64, json: Vec<u8>) -> Piece {
        Piece { line, json: Ok(json), text: Vec::new() }
    }
}

/// What comes one after the other. An error ends it: what follows cannot be told apart.
pub type Pieces<'r> = Box<dyn Iterator<Item = Result<Piece>> + 'r>;

/// The documents of a stream, each of `most` bytes at most.
///
/// # Errors
/// `bad_request` for a table whose first line is no line of names.
pub fn documents<'r>(input: impl Read + 'r, format: Format, types: &str, most: usize) -> Result<Pieces<'r>> {
    let mut input = BufReader::with_capacity(BUFFER, input);
    // Some editors begin a text with a mark.
    if input.fill_buf().map_err(|e| broken(&e))?.starts_with("\u{feff}".as_bytes()) {
        input.consume('\u{feff}'.len_utf8());
    }
    if !types.is_empty() && format != Format::Csv {
        return Err(Error::bad_request("types: they are for tables (format=csv)"));
    }
    Ok(match format {
        Format::Csv => table(input, types, most)?,
        Format::Json | Format::Lines => {
            let values = Values {
                input,
                line: 1,
                most,
                is_array: None,
                is_due: false,
                by_line: format == Format::Lines,
                is_over: false,
            };
            Box::new(values.map(|piece| piece.map(without_extensions)))
        }
    })
}

fn without_extensions(piece: Piece) -> Piece {
    let Ok(json) = &piece.json else { return piece };
    let json = match extended::plain(json) {
        Ok(std::borrow::Cow::Borrowed(_)) => return piece,
        Ok(std::borrow::Cow::Owned(plain)) => Ok(plain),
        Err(wrong) => Err(wrong),
    };
    let text = if json.is_err() { piece.json.unwrap_or_default() } else { Vec::new() };
    Piece { line: piece.line, json, text }
}

fn broken(e: &std::io::Error) -> Error {
    Error::bad_request(format!("what was sent broke off, or is not packed as it says: {e}"))
}

/// What a table is read from: ends where a row does not.
struct Rows<R> {
    input: R,
    /// Bytes since a row was whole.
    read: Rc<Cell<usize>>,
    most: usize,
    /// Where lines begin that are not empty: their first bytes, and their numbers. The reader counts the end of a line, and
    /// empty ones, with the row behind them.
    lines: Rc<RefCell<VecDeque<(u64, u64)>>>,
    /// The byte and the line that come next, and whether it is the first of its line.
    next: (u64, u64, bool),
    place: Place,
}

/// Where in a row something stands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    /// At the beginning of a cell.
    Begin,
    Cell,
    Quoted,
    /// Behind a quote in a quoted cell, which ends that, or is doubled.
    Quote,
}

impl Place {
    /// Where the next byte stands.
    fn behind(self, byte: u8) -> Place {
        match (self, byte) {
            (Place::Begin | Place::Quote, b'"') => Place::Quoted,
            (Place::Quoted, b'"') => Place::Quote,
            (Place::Quoted, _) => Place::Quoted,
            (_, b',' | b'\n' | b'\r') => Place::Begin,
            _ => Place::Cell,
        }
    }
}

impl<R> Rows<R> {
    fn note_lines(&mut self, read: &[u8]) {
        let mut lines = self.lines.borrow_mut();
        let (at, line, is_first) = &mut self.next;
        for byte in read {
            // A mark of the order of bytes stands before the first cell.
            if *at >= 3 || !matches!(byte, 0xEF | 0xBB | 0xBF) {
                self.place = self.place.behind(*byte);
            }
            match byte {
                b'\n' => (*line, *is_first) = (*line + 1, true),
                b'\r' => {}
                _ if *is_first => {
                    // The reader is no further behind: of a long cell only the last lines count.
                    if lines.len() > BUFFER / 2 {
                        lines.pop_front();
                    }
                    lines.push_back((*at, *line));
                    *is_first = false;
                }
                _ => {}
            }
            *at += 1;
        }
    }
}

impl<R: Read> Read for Rows<R> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        if self.read.get() > self.most.saturating_add(BUFFER) {
            let message = format!("a row has more than {} bytes: is a quote not closed?", self.most);
            return Err(std::io::Error::new(ErrorKind::FileTooLarge, message));
        }
        let read = self.input.read(buffer)?;
        if read == 0 && !buffer.is_empty() && self.place == Place::Quoted {
            let message = "a quote is not closed: all that stands behind it would be one cell";
            return Err(std::io::Error::new(ErrorKind::InvalidData, message));
        }
        self.read.set(self.read.get() + read);
        self.note_lines(&buffer[..read]);
        Ok(read)
    }
}

fn table<'r>(input: impl Read + 'r, types: &str, most: usize) -> Result<Pieces<'r>> {
    let read = Rc::new(Cell::new(0));
    let lines = Rc::new(RefCell::new(VecDeque::new()));
    let (next, place) = ((0, 1, true), Place::Begin);
    let rows = Rows { input, read: Rc::clone(&read), most, lines: Rc::clone(&lines), next, place };
    let line_at = move |byte: u64| {
        let mut lines = lines.borrow_mut();
        while lines.front().is_some_and(|(begin, _)| *begin < byte) {
            lines.pop_front();
        }
        lines.front().map(|(_, line)| *line)
    };
    let mut reader = csv::ReaderBuilder::new().buffer_capacity(BUFFER).from_reader(rows);
    let names = reader.headers().map_err(|e| Error::bad_request(format!("the line of names: {e}")))?.clone();
    let columns = Columns::new(names.iter().map(str::trim), types)?;
    let mut record = csv::StringRecord::new();
    let mut is_over = false;
    Ok(Box::new(std::iter::from_fn(move || {
        if is_over {
            return None;
        }
        let (begin, line) = (reader.position().byte(), reader.position().line());
        read.set(0);
        let row = reader.read_record(&mut record);
        let line = line_at(begin).unwrap_or(line);
        match row {
            Ok(false) => None,
            Ok(true) => {
                let json = columns.document(|place| record.get(place));
                let text = if json.is_err() { line_of(&record) } else { Vec::new() };
                Some(Ok(Piece { line, json, text }))
            }
            Err(e) if matches!(e.kind(), csv::ErrorKind::Io(_)) => {
                is_over = true;
                Some(Err(match e.into_kind() {
                    csv::ErrorKind::Io(e) if e.kind() == ErrorKind::FileTooLarge => {
                        Error::too_large(format!("line {line}: {e}"))
                    }
                    csv::ErrorKind::Io(e) if e.kind() == ErrorKind::InvalidData => {
                        wrong_at(line, format!("line {line}: {e}"))
                    }
                    e => Error::bad_request(format!("line {line}: what was sent broke off: {e:?}")),
                }))
            }
            Err(e) => {
                let why = match e.kind() {
                    csv::ErrorKind::UnequalLengths { expected_len, len, .. } => {
                        format!("it has {len} cells, and there are {expected_len} names")
                    }
                    _ => e.to_string(),
                };
                Some(Ok(Piece { line, json: Err(why), text: line_of(&record) }))
            }
        }
    })))
}

/// A row as it stood in the table, about.
fn line_of(record: &csv::StringRecord) -> Vec<u8> {
    record.iter().collect::<Vec<_>>().join(",").into_bytes()
}

/// JSON values: in an array, one after the other, or one a line.
struct Values<R> {
    input: BufReader<R>,
    line: u64,
    most: usize,
    /// Whether they stand in an array; known once the first one begins.
    is_array: Option<bool>,
    /// Whether a comma has to come before the next document of an array.
    is_due: bool,
    by_line: bool,
    is_over: bool,
}

/// What begins in a line is no document, and nobody can tell where the next one begins.
fn wrong_at(line: u64, message: String) -> Error {
    Error::new(ErrorCode::ValidationFailed, message).with("line", line)
}

impl<R: Read> Values<R> {
    fn next_piece(&mut self) -> Result<Option<Piece>> {
        if self.by_line {
            return self.next_line();
        }
        loop {
            let Some(first) = self.peek()? else {
                if self.is_array == Some(true) {
                    return Err(wrong_at(self.line, format!("line {}: the array has no end", self.line)));
                }
                return Ok(None);
            };
            match first {
                b' ' | b'\t' | b'\r' | b'\n' => self.skip(first),
                b'[' if self.is_array.is_none() => {
                    self.is_array = Some(true);
                    self.skip(first);
                }
                b',' if self.is_array == Some(true) && self.is_due => {
                    self.is_due = false;
                    self.skip(first);
                }
                b',' if self.is_array == Some(true) => {
                    let message = format!("line {}: a comma stands where a document should", self.line);
                    return Err(wrong_at(self.line, message));
                }
                b']' if self.is_array == Some(true) => {
                    self.skip(first);
                    self.is_array = Some(false);
                }
                _ => {
                    if self.is_due && self.is_array == Some(true) {
                        let message = format!("line {}: a comma is missing before this document", self.line);
                        return Err(wrong_at(self.line, message));
                    }
                    self.is_array.get_or_insert(false);
                    self.is_due = true;
                    return self.value().map(Some);
                }
            }
        }
    }

    fn peek(&mut self) -> Result<Option<u8>> {
        Ok(self.input.fill_buf().map_err(|e| broken(&e))?.first().copied())
    }

    fn skip(&mut self, byte: u8) {
        self.line += u64::from(byte == b'\n');
        self.input.consume(1);
    }

    /// One value, to its end: where its brackets are closed, or where something stands that parts it from the next.
    fn value(&mut self) -> Result<Piece> {
        let line = self.line;
        let mut json = Vec::with_capacity(512);
        let (mut depth, mut in_text, mut is_escaped) = (0usize, false, false);
        loop {
            let buffer = self.input.fill_buf().map_err(|e| broken(&e))?;
            if buffer.is_empty() {
                if depth > 0 || in_text {
                    return Err(wrong_at(line, format!("the document that begins in line {line} has no end")));
                }
                return Ok(Piece::of(line, json));
            }
            let mut end = None;
            for (at, byte) in buffer.iter().enumerate() {
                if in_text {
                    match byte {
                        _ if is_escaped => is_escaped = false,
                        b'\\' => is_escaped = true,
                        b'"' => in_text = false,
                        _ => {}
                    }
                } else {
                    match byte {
                        b'"' => in_text = true,
                        b'{' | b'[' => depth += 1,
                        b'}' | b']' if depth > 0 => {
                            depth -= 1;
                            if depth == 0 {
                                end = Some(at + 1);
                                break;
                            }
                        }
                        b',' | b']' | b'}' | b'\n' if depth == 0 => {
                            end = Some(at);
                            break;
                        }
                        _ => {}
                    }
                }
            }
            let taken = end.unwrap_or(buffer.len());
            let text = &buffer[..taken];
            self.line += text.iter().filter(|byte| **byte == b'\n').count() as u64;
            json.extend_from_slice(text);
            self.input.consume(taken);
            if json.len() > self.most {
                let most = self.most;
                return Err(Error::too_large(format!("the document in line {line} has more than {most} bytes")));
            }
            if end == Some(0) && json.is_empty() {
                let wrong = self.peek()?.map_or(' ', char::from);
                let message = format!("line {line}: {} stands alone", shown(&wrong.to_string()));
                return Err(wrong_at(line, message));
            }
            if end.is_some() {
                return Ok(Piece::of(line, json));
            }
        }
    }

    fn next_line(&mut self) -> Result<Option<Piece>> {
        loop {
            let mut json = Vec::new();
            let most = self.most as u64 + 1;
            let read = (&mut self.input).take(most).read_until(b'\n', &mut json).map_err(|e| broken(&e))?;
            if read == 0 {
                return Ok(None);
            }
            let line = self.line;
            self.line += 1;
            if read as u64 == most && json.last() != Some(&b'\n') {
                let most = self.most;
                return Err(Error::too_large(format!("the document in line {line} has more than {most} bytes")));
            }
            if json.trim_ascii().is_empty() {
                continue;
            }
            json.truncate(json.trim_ascii_end().len());
            return Ok(Some(Piece::of(line, json)));
        }
    }
}

impl<R: Read> Iterator for Values<R> {
    type Item = Result<Piece>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_over {
            return None;
        }
        let next = self.next_piece().transpose();
        self.is_over = !matches!(next, Some(Ok(_)));
        next
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    /// What was read, as `line:json`, and what ended it.
    fn read(text: &str, format: Format) -> (Vec<String>, Option<String>) {
        let mut read = Vec::new();
        for piece in documents(text.as_bytes(), format, "", 100).unwrap() {
            match piece {
                Ok(piece) => {
                    let json = piece.json.map(|json| String::from_utf8(json).unwrap());
                    read.push(format!("{}:{}", piece.line, json.unwrap_or_else(|e| format!("! {e}"))));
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
            let wrong = format!("{line}:! it has 1 cells, and there are 2 names");
            assert!(read.contains(&wrong), "{text:?}: {read:?}");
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
            ("[{\"a\":1}", "no end"),
            ("[{\"a\":1", "line 1 has no end"),
            ("{}}", "stands alone"),
            ("[{},\n,{}]", "line 2: a comma"),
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
        assert!(
            read[1] == "4:! it has 1 cells, and there are 2 names" && read[2] == r#"5:{"a":3,"b":{"c":"z"}}"#,
            "{read:?}"
        );
        let endless = std::io::Read::chain(&b"a\n1\n\""[..], std::io::repeat(b'x'));
        let mut pieces = documents(endless, Format::Csv, "", 100).unwrap();
        assert!(pieces.next().unwrap().is_ok());
        let error = pieces.next().unwrap().unwrap_err();
        assert!(error.message().contains("more than 100 bytes") && pieces.next().is_none(), "{error}");
    }
}
