//! Imports from a pipe, in constant memory.
//!
//! A sequence of JSON documents is sent in batches. Its producer may then pause for any time, and the number of stored documents is known even
//! if a node fails. Other input cannot be split, and is sent as one request.

use std::io::{self, Cursor, Read};
use std::time::Duration;

use jettra_client::import::ImportReport;
use jettra_client::{Error, JettraClient};
use serde::de::IgnoredAny;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::failure::Failure;
use crate::output::note;
use crate::output::progress::transferred;
use crate::text::counted;

const CHUNK_BYTES: usize = 64 << 10;
/// Reading continues this far ahead while a batch is being stored.
const QUEUED_CHUNKS: usize = 64;
const BATCH_BYTES: usize = 4 << 20;
/// A smaller batch is sent after this time.
const BATCH_DELAY: Duration = Duration::from_secs(1);
/// Input without a line between two documents in this many bytes is sent as one request.
const MAX_UNSPLIT_BYTES: usize = 16 << 20;
/// The limits of a node's report.
const MAX_ERRORS: usize = 100;
const MAX_WARNINGS: usize = 50;

/// The destination and the options of an import.
pub struct Target<'a> {
    pub client: &'a JettraClient,
    pub database: &'a str,
    pub collection: &'a str,
    pub parameters: &'a [(&'a str, &'a str)],
}

/// Imports the bytes of the reader that `open` returns. Both may block.
pub async fn run<R: Read>(
    target: Target<'_>,
    open: impl FnOnce() -> io::Result<R> + Send + 'static,
) -> Result<ImportReport, Failure> {
    let mut pipe = Pipe::read(open)?;
    let unreadable = |error| Failure::Message(format!("cannot read the input: {error}"));
    let start = pipe.first_line().await.map_err(unreadable)?;

    let mut parameters = target.parameters.to_vec();
    let is_given = |wanted: &str| target.parameters.iter().any(|(name, _)| *name == wanted);
    if !is_given("format") {
        parameters.push(("format", if spans_lines(start) { "json" } else { "ndjson" }));
    }
    pipe.boundary = boundary(start, &parameters);

    let mut tally = Tally::default();

    let progress = transferred("sent", 0);
    loop {
        let part = pipe.next_part().await.map_err(|error| tally.failure(unreadable(error)))?;
        let is_last = !matches!(part, Part::Batch(_));
        let (lines, bytes, body): (u64, usize, Box<dyn Read + Send>) = match part {
            Part::Last(bytes) if tally.bytes > 0 && bytes.trim_ascii().is_empty() => return Ok(tally.finish()),
            Part::Batch(bytes) | Part::Last(bytes) => (line_count(&bytes), bytes.len(), Box::new(Cursor::new(bytes))),
            Part::Rest(rest) => (0, 0, Box::new(rest)),
        };

        let progress = progress.clone();
        let sent_before = tally.bytes;
        let progress = move |sent| progress(sent_before + sent);

        // The node detects the encoding from the start of a request, which must not differ between batches.
        let encoding =
            tally.report.detected.as_ref().filter(|_| !is_given("encoding")).map(|read| read.encoding.clone());
        let options = [&parameters[..], encoding.as_deref().map(|encoding| ("encoding", encoding)).as_slice()].concat();

        tally.is_sending = true;
        let imported = target.client.import_reader(target.database, target.collection, body, &options, progress).await;
        tally.is_sending = false;
        match imported {
            Ok(report) => tally.add(report, lines, bytes),
            Err(error) => return Err(tally.rejection(error)),
        }
        if is_last {
            return Ok(tally.finish());
        }
    }
}

/// Whether the input that begins with this line is an array, or has indented documents as `jq` writes them.
fn spans_lines(first_line: &[u8]) -> bool {
    first_line.starts_with(b"[") || first_line.trim_ascii_end() == b"{"
}

/// Finds the end of the last complete document.
type Boundary = fn(&[u8]) -> Option<usize>;

/// How the input that begins with this line can be split, if at all.
fn boundary(first_line: &[u8], parameters: &[(&str, &str)]) -> Option<Boundary> {
    // This excludes an array, UTF-16 and compressed data.
    let is_object = first_line.starts_with(b"{") && first_line.get(1) != Some(&0);
    if !is_object || parameters.contains(&("dry_run", "true")) {
        None
    } else if parameters.contains(&("format", "ndjson")) {
        Some(end_of_lines)
    } else {
        parameters.contains(&("format", "json")).then_some(end_of_documents)
    }
}

fn end_of_lines(bytes: &[u8]) -> Option<usize> {
    bytes.iter().rposition(|byte| *byte == b'\n').map(|line_feed| line_feed + 1)
}

fn line_count(bytes: &[u8]) -> u64 {
    bytes.split(|byte| *byte == b'\n').count() as u64 - 1
}

/// The input of one request.
enum Part {
    /// Complete documents, which more input follows.
    Batch(Vec<u8>),
    Last(Vec<u8>),
    /// All remaining input, which is still being read.
    Rest(Rest),
}

type Chunks = mpsc::Receiver<io::Result<Vec<u8>>>;

struct Pipe {
    /// `None` once [`Part::Rest`] has them.
    chunks: Option<Chunks>,
    buffer: Vec<u8>,
    boundary: Option<Boundary>,
}

impl Pipe {
    fn read<R: Read>(open: impl FnOnce() -> io::Result<R> + Send + 'static) -> io::Result<Pipe> {
        let (sender, chunks) = mpsc::channel(QUEUED_CHUNKS);
        std::thread::Builder::new().name("pipe".into()).spawn(move || {
            if let Err(error) = open().and_then(|reader| send_chunks(reader, &sender)) {
                sender.blocking_send(Err(error)).ok();
            }
        })?;
        Ok(Pipe { chunks: Some(chunks), buffer: Vec::new(), boundary: None })
    }

    /// Waits for the first line that is not blank, or for the start of a long one.
    async fn first_line(&mut self) -> io::Result<&[u8]> {
        fn content(bytes: &[u8]) -> &[u8] {
            bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).trim_ascii_start()
        }

        while self.buffer.len() < CHUNK_BYTES
            && !content(&self.buffer).contains(&b'\n')
            && let Some(chunks) = &mut self.chunks
            && let Some(chunk) = chunks.recv().await
        {
            self.buffer.extend(chunk?);
        }
        Ok(content(&self.buffer).split(|byte| *byte == b'\n').next().unwrap_or_default())
    }

    async fn next_part(&mut self) -> io::Result<Part> {
        let mut deadline = Instant::now() + BATCH_DELAY;
        let mut limit = BATCH_BYTES;
        while let Some(chunks) = &mut self.chunks {
            if self.buffer.len() >= limit || deadline <= Instant::now() {
                if let Some(end) = self.boundary.and_then(|boundary| boundary(&self.buffer)) {
                    let rest = self.buffer.split_off(end);
                    return Ok(Part::Batch(std::mem::replace(&mut self.buffer, rest)));
                }
                deadline = Instant::now() + BATCH_DELAY;
                limit = self.buffer.len() + BATCH_BYTES;
            }
            if self.buffer.len() >= MAX_UNSPLIT_BYTES {
                let current = Cursor::new(std::mem::take(&mut self.buffer));
                return Ok(Part::Rest(Rest { current, chunks: self.chunks.take() }));
            }

            match tokio::time::timeout_at(deadline, chunks.recv()).await {
                Ok(Some(chunk)) => self.buffer.extend(chunk?),
                Ok(None) => break,
                Err(_elapsed) => {}
            }
        }
        Ok(Part::Last(std::mem::take(&mut self.buffer)))
    }
}

fn send_chunks(mut reader: impl Read, sender: &mpsc::Sender<io::Result<Vec<u8>>>) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let length = match reader.read(&mut chunk) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            length => length?,
        };
        if length == 0 || sender.blocking_send(Ok(chunk[..length].to_vec())).is_err() {
            return Ok(());
        }
    }
}

/// Like [`end_of_lines`], for documents that span lines. Within a document, no object follows another without a comma.
fn end_of_documents(bytes: &[u8]) -> Option<usize> {
    let end = end_of_lines(bytes)?;
    let starts_document =
        |at: &usize| bytes[*at] == b'{' && bytes[*at - 1] == b'\n' && bytes[..*at].trim_ascii_end().ends_with(b"}");
    let last = (1..bytes.len()).rev().find(starts_document).unwrap_or(0);

    let is_complete = serde_json::from_slice::<IgnoredAny>(&bytes[last..end]).is_ok();
    if is_complete { Some(end) } else { Some(last).filter(|last| *last > 0) }
}

struct Rest {
    current: Cursor<Vec<u8>>,
    chunks: Option<Chunks>,
}

impl Read for Rest {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.current.read(buffer)?;
        if length > 0 {
            return Ok(length);
        }
        let Some(chunk) = self.chunks.as_mut().and_then(Chunks::blocking_recv) else { return Ok(0) };
        self.current = Cursor::new(chunk?);
        self.current.read(buffer)
    }
}

/// The batches that have been stored. If the import is cancelled, dropping it says how far it has come.
#[derive(Default)]
struct Tally {
    report: ImportReport,
    lines: u64,
    bytes: u64,
    is_sending: bool,
    has_ended: bool,
}

impl Tally {
    fn add(&mut self, mut batch: ImportReport, lines: u64, bytes: usize) {
        for error in &mut batch.errors {
            error.line += self.lines;
        }
        let total = std::mem::take(&mut self.report);
        batch.count += total.count;
        batch.inserted += total.inserted;
        batch.replaced += total.replaced;
        batch.skipped += total.skipped;
        batch.failed += total.failed;
        batch.errors = total.errors.into_iter().chain(batch.errors).take(MAX_ERRORS).collect();

        // Each batch repeats the warnings of the others, with its own numbers.
        let words = |warning: &str| warning.replace(|c: char| c.is_ascii_digit(), "");
        batch.warnings.retain(|warning| !total.warnings.iter().any(|known| words(known) == words(warning)));
        batch.warnings = total.warnings.into_iter().chain(batch.warnings).take(MAX_WARNINGS).collect();

        self.report = batch;
        self.lines += lines;
        self.bytes += bytes as u64;
    }

    fn finish(mut self) -> ImportReport {
        self.has_ended = true;
        std::mem::take(&mut self.report)
    }

    /// The error of a request, with the line and the count of the whole input.
    fn rejection(&mut self, mut error: Error) -> Failure {
        let is_uncertain = error.outcome_unknown();
        let Error::Server { message, details, .. } = &mut error else { return self.failure(error.into()) };
        if let Some(line) = details.get("line").and_then(|line| line.as_u64()) {
            *message = message.replacen(&format!("line {line}"), &format!("line {}", self.lines + line), 1);
            details.insert("line".into(), (self.lines + line).into());
        }

        let Some(stored) = details.get("count").and_then(|count| count.as_u64()) else {
            return self.failure(error.into());
        };
        self.has_ended = true;
        if self.report.count > 0 {
            let count = self.report.count + stored;
            let at_least = if is_uncertain { "at least " } else { "" };
            let verb = if count == 1 { "was" } else { "were" };

            // The node's message ends with its own count, in brackets.
            message.truncate(message.rfind(" (").unwrap_or(message.len()));
            *message += &format!(" ({at_least}{} before it {verb} imported)", counted(count, "document"));
            details.insert("count".into(), count.into());
        }
        error.into()
    }

    fn failure(&mut self, failure: Failure) -> Failure {
        self.has_ended = true;
        let is_uncertain = matches!(&failure, Failure::Client(error) if error.outcome_unknown());
        Failure::Partial { cause: Box::new(failure), count: self.report.count, effect: self.effect(is_uncertain) }
    }

    fn effect(&self, is_uncertain: bool) -> String {
        let stored =
            format!("stored {} from the first {}", counted(self.report.count, "document"), counted(self.lines, "line"));
        match (self.lines, is_uncertain) {
            (0, false) => "nothing was imported".to_owned(),
            (0, true) => "an unknown part of the input was imported".to_owned(),
            (_, false) => stored,
            (_, true) => format!("{stored}, and possibly some of the following ones"),
        }
    }
}

impl Drop for Tally {
    fn drop(&mut self) {
        if !self.has_ended {
            note(&self.effect(self.is_sending));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_ends_only_between_documents() {
        for (batch, rest) in [
            ("{\"a\":1}\n{\"a\":2}\r\n", "{\"a\""),
            ("{\"a\":1}\n", ""),
            ("{\n  \"a\": {\n  }\n}\n", "{\n  \"b\": {\n  }\n"),
            ("{\n}\n{\n  \"b\": 1\n}\n", ""),
            ("", "{\"a\":[\n{\"b\":1}\n"),
            ("", "{\"a\":[{},\n{\"b\":1}\n"),
            ("", "{\"a\":{\n}\n"),
            ("", "[\n{\"a\":1}\n"),
            ("", "{\"a\":1}"),
        ] {
            let end = end_of_documents(format!("{batch}{rest}").as_bytes());
            assert_eq!(end.unwrap_or(0), batch.len(), "{batch}{rest}");
        }
    }
}
