//! Reads the statements of a script.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::commands;
use crate::failure::{Failure, Location};
use crate::parse::{Reader, Statement};
use crate::text::encoding::Decoder;

/// The maximum length of a statement, which exceeds that of any document.
const MAX_STATEMENT_BYTES: usize = 32 << 20;
const READ_BYTES: usize = 256 << 10;
/// A pipe that stays silent for this long has no further statement.
const PIPE_SILENCE: Duration = Duration::from_millis(200);

/// A source of statements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Script {
    /// The text of a `-c`, with its number from 1.
    Argument {
        number: usize,
        text: String,
    },
    File(PathBuf),
    StandardInput,
}

impl Script {
    /// Whether running it consumes the standard input.
    pub fn reads_standard_input(&self) -> bool {
        match self {
            Script::Argument { .. } => false,
            Script::File(path) => commands::is_standard_input(path),
            Script::StandardInput => true,
        }
    }

    /// The place of a statement, for its errors.
    pub(super) fn location(&self, statement: &Statement) -> Option<Location> {
        let file = match self {
            Script::File(path) => path.display().to_string(),
            Script::Argument { number, .. } => format!("-c argument {number}"),
            Script::StandardInput => "standard input".to_owned(),
        };
        Some(Location { file, line: statement.first()?.line })
    }
}

type Text = Decoder<Box<dyn BufRead + Send>>;

/// The source, and what was read from it unless it has ended.
type ReadResult = Result<(Text, Option<String>), Failure>;

/// A script that is being read.
pub(super) struct Input {
    script: Script,
    /// `None` after the end.
    reader: Option<Reader>,
    /// `None` before the first read, and during a read.
    text: Option<Text>,
    /// A read may block, so it runs on another thread. It continues if [`Input::next`] is cancelled.
    read: Option<JoinHandle<ReadResult>>,
    statements: VecDeque<Statement>,
    /// The error that follows `statements`.
    failure: Option<Failure>,
}

impl Input {
    pub fn new(script: Script) -> Input {
        let reader = Some(Reader::default());
        Input { script, reader, text: None, read: None, statements: VecDeque::new(), failure: None }
    }

    /// The next statement. This method is cancel safe.
    pub async fn next(&mut self) -> Result<Option<Statement>, Failure> {
        while self.statements.is_empty() && self.reader.is_some() {
            if let Script::Argument { text, .. } = &self.script {
                self.reader.iter_mut().for_each(|reader| reader.push(text));
                self.end();
            } else {
                self.read_more().await?;
            }
        }

        match self.statements.pop_front() {
            Some(statement) => Ok(Some(statement)),
            None => self.failure.take().map_or(Ok(None), Err),
        }
    }

    /// Whether anything but `exit` follows.
    pub async fn has_more(&mut self) -> bool {
        let is_pipe =
            matches!(&self.script, Script::File(path) if !path.is_file()) || self.script == Script::StandardInput;
        let limit = if is_pipe { PIPE_SILENCE } else { Duration::MAX };
        match tokio::time::timeout(limit, self.next()).await {
            Ok(Ok(Some(statement))) => commands::named_by(&statement).is_none_or(|(command, _)| command.name != "exit"),
            Ok(Ok(None)) => false,
            Ok(Err(_)) => true,
            Err(_silence) => self.reader.as_ref().is_some_and(Reader::has_started_statement),
        }
    }

    async fn read_more(&mut self) -> Result<(), Failure> {
        let read = self.read.get_or_insert_with(|| {
            let script = self.script.clone();
            let text = self.text.take();
            tokio::task::spawn_blocking(move || {
                let mut text = text.map_or_else(|| open(&script), Ok)?;
                let piece =
                    text.next().map_err(|error| Failure::Message(format!("cannot read the script: {error}")))?;
                Ok((text, piece))
            })
        });
        let finished = read.await;
        self.read = None;
        let (text, piece) = finished.map_err(io::Error::other)??;

        let (Some(reader), Some(piece)) = (&mut self.reader, piece) else {
            self.end();
            return Ok(());
        };
        reader.push(&piece);
        self.statements.extend(reader.whole());

        if reader.pending() > MAX_STATEMENT_BYTES {
            let line = text.line();
            self.reader = None;
            self.failure = Some(Failure::Message(format!(
                "line {line}: the statement exceeds {MAX_STATEMENT_BYTES} bytes; check for an unclosed quote or bracket"
            )));
        }
        self.text = Some(text);
        Ok(())
    }

    fn end(&mut self) {
        let Some(reader) = self.reader.take() else { return };
        let mut rest = reader.end();
        let unfinished = rest.statements.split_off(rest.runnable().len());
        self.statements.extend(rest.statements);

        let location = unfinished.first().and_then(|statement| self.script.location(statement));
        self.failure = rest.open.map(|open| Failure::not_closed(open).at(location));
    }
}

fn open(script: &Script) -> Result<Text, Failure> {
    let input: Box<dyn BufRead + Send> = match script {
        Script::Argument { text, .. } => Box::new(io::Cursor::new(text.clone())),
        Script::StandardInput => Box::new(BufReader::with_capacity(READ_BYTES, io::stdin())),
        Script::File(path) => {
            let unreadable = |error| Failure::Message(format!("cannot read {}: {error}", path.display()));
            Box::new(open_file(path).map_err(unreadable)?)
        }
    };
    Ok(Decoder::new(input))
}

/// Checks a regular file first, so that nothing runs if it has bytes that are not text.
fn open_file(path: &Path) -> io::Result<BufReader<File>> {
    let mut input = BufReader::with_capacity(READ_BYTES, File::open(path)?);
    if input.get_ref().metadata()?.is_file() {
        let start = input.stream_position()?;
        let mut decoder = Decoder::new(&mut input);
        while decoder.next()?.is_some() {}
        input.seek(io::SeekFrom::Start(start))?;
    }
    Ok(input)
}
