//! Lists the result of a query: a page at a time for a person, and as a stream for a script.

use std::collections::VecDeque;
use std::io::{self, BufWriter, IsTerminal, Write};

use jettra_client::{Document, RowStream};

use crate::failure::Failure;
use crate::output::{Format, Layout, Output, Report, RowKind, RowStyle, RowWriter, pretty};
use crate::read_ahead::Source;
use crate::text::counted;

/// The lines of the screen that a table's frame, its footer and the prompt take.
const PAGE_MARGIN: usize = 8;
const MIN_PAGE_ROWS: usize = 10;
const MAX_PAGE_ROWS: usize = 50;
/// A page ends early once its rows have this many bytes.
const MAX_PAGE_BYTES: usize = 1 << 20;
/// The rows of each table, if a script requests a layout.
const SCRIPT_PAGE_ROWS: usize = 1000;
const OUTPUT_BUFFER_BYTES: usize = 64 << 10;

/// A writer of rows. Without a format, a program gets NDJSON.
pub fn row_writer(output: &Output, format: Option<Format>, style: RowStyle) -> RowWriter<BufWriter<Output>> {
    let default = if io::stdout().is_terminal() { Format::Table } else { Format::Ndjson };
    RowWriter::new(BufWriter::with_capacity(OUTPUT_BUFFER_BYTES, output.clone()), format.unwrap_or(default), style)
}

/// The part of a result that has not been shown. Dropping it ends the query on the server.
pub struct Cursor {
    stream: RowStream,
    style: RowStyle,
    /// Rows that have been received but not shown.
    pending: VecDeque<Document>,
    /// The number of rows that have been shown.
    position: u64,
}

impl Cursor {
    pub fn new(stream: RowStream, style: RowStyle) -> Cursor {
        Cursor { stream, style, pending: VecDeque::new(), position: 0 }
    }

    /// Whether rows may follow the last page.
    pub fn has_more(&self) -> bool {
        !self.pending.is_empty() || !self.stream.is_finished()
    }

    /// Ends the query, and waits for the server to confirm it.
    pub async fn close(self) {
        self.stream.close().await;
    }

    /// The rows that fill the next screen.
    pub async fn next_page(&mut self, format: Format, layout: Option<Layout>) -> Result<Report, Failure> {
        let height = usize::from(console::Term::stdout().size().0);
        let first = self.position + 1;
        let page = self.take(height.saturating_sub(PAGE_MARGIN).clamp(MIN_PAGE_ROWS, MAX_PAGE_ROWS)).await?;
        let rows: Vec<&str> = page.iter().map(Document::as_str).collect();

        let body = match layout {
            Some(layout) => pretty::rows(&rows, self.style, layout, pretty::output_width()),
            None => self.style.render(rows, format)?,
        };
        let footer = match layout {
            _ if self.has_more() => {
                format!("({}s {first} to {}; type \"it\" for more)", noun(self.style), self.position)
            }
            Some(_) => format!("({})", counted(self.position, noun(self.style))),
            None => String::new(),
        };
        let separator = if body.is_empty() || footer.is_empty() { "" } else { "\n" };
        Ok(Report::Page(format!("{body}{separator}{footer}")))
    }

    async fn take(&mut self, max_rows: usize) -> Result<Vec<Document>, Failure> {
        let mut page = Vec::new();
        let mut bytes = 0;
        while page.len() < max_rows && bytes < MAX_PAGE_BYTES {
            if self.pending.is_empty() {
                self.pending = self.stream.next_batch().await.map_err(Failure::incomplete)?.unwrap_or_default().into();
            }
            let Some(row) = self.pending.pop_front() else { break };
            bytes += row.as_str().len();
            page.push(row);
        }

        adapt_style(&mut self.style, page.iter().map(Document::as_str));
        self.position += page.len() as u64;
        Ok(page)
    }
}

/// Prints all rows in a layout for people.
pub async fn print_pages(
    output: &Output,
    stream: RowStream,
    mut style: RowStyle,
    layout: Layout,
) -> Result<(), Failure> {
    let mut count = 0;
    let mut print = |page: Vec<String>| {
        let rows: Vec<&str> = page.iter().map(String::as_str).collect();
        adapt_style(&mut style, rows.iter().copied());
        count += rows.len() as u64;
        output.line(&pretty::rows(&rows, style, layout, pretty::output_width()))
    };

    let mut page = Vec::new();
    let mut bytes = 0;
    let add = |row: &[u8], _: bool| {
        page.push(as_text(row)?.to_owned());
        bytes += row.len();
        if page.len() < SCRIPT_PAGE_ROWS && bytes < MAX_PAGE_BYTES {
            return Ok(());
        }
        bytes = 0;
        print(std::mem::take(&mut page))
    };
    Source::Rows(stream).for_each(add).await?;

    if !page.is_empty() {
        print(page)?;
    }
    output.line(&format!("({})", counted(count, noun(style))))
}

/// Passes all rows to `writer`, and returns it for the caller to finish.
pub async fn write_rows<W: Write>(mut writer: RowWriter<W>, stream: RowStream) -> Result<RowWriter<W>, Failure> {
    let write = |row: &[u8], must_flush: bool| {
        writer.push(as_text(row)?)?;
        if must_flush { writer.flush() } else { Ok(()) }
    };

    let written = Source::Rows(stream).for_each(write).await;
    match written {
        Ok(()) => Ok(writer),
        Err(failure) => writer.abort().and(Err(failure)),
    }
}

fn as_text(row: &[u8]) -> io::Result<&str> {
    std::str::from_utf8(row).map_err(io::Error::other)
}

/// `distinct` lists values that are not documents.
fn adapt_style<'a>(style: &mut RowStyle, mut rows: impl Iterator<Item = &'a str>) {
    if rows.any(|row| !row.starts_with('{')) {
        style.kind = RowKind::Pipeline;
    }
}

fn noun(style: RowStyle) -> &'static str {
    if style.kind == RowKind::Documents { "document" } else { "row" }
}
