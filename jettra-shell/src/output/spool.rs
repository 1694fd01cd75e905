//! Temporary storage for rows that cannot be printed yet.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, Write};

use crate::failure::Failure;

/// Rows move to a temporary file once they take this many bytes.
const MEMORY_BYTES: usize = 4 << 20;
/// The limit if the file cannot be written, as in a read-only container.
const MAX_MEMORY_BYTES: usize = 128 << 20;
const READ_BYTES: usize = 256 << 10;

/// A sequence of rows, each after its length. The file has no name, and only its owner can read it.
#[derive(Default)]
pub struct Spool {
    file: Option<File>,
    /// The length of the valid part of the file. A failed write may have left more.
    file_bytes: u64,
    /// The rows after those in the file.
    tail: Vec<u8>,
    /// Why rows no longer move to the file.
    write_error: Option<io::Error>,
    count: u64,
}

impl Spool {
    /// The number of rows.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The stored size of the rows.
    pub fn bytes(&self) -> u64 {
        self.file_bytes + self.tail.len() as u64
    }

    /// Appends a row.
    ///
    /// # Errors
    /// If the rows fit neither in the temporary directory nor in memory.
    pub fn push(&mut self, row: &str) -> Result<(), Failure> {
        self.push_bytes(row.as_bytes())
    }

    /// Like [`Spool::push`], for a row that need not be text.
    pub fn push_bytes(&mut self, row: &[u8]) -> Result<(), Failure> {
        let length = u32::try_from(row.len()).map_err(io::Error::other)?;
        self.tail.extend_from_slice(&length.to_le_bytes());
        self.tail.extend_from_slice(row);
        self.count += 1;

        if self.tail.len() >= MEMORY_BYTES && self.write_error.is_none() {
            self.write_error = self.spill().err();
        }
        match &self.write_error {
            Some(error) if self.tail.len() > MAX_MEMORY_BYTES => Err(Failure::Message(format!(
                "cannot store the result in a temporary file: {error}; set TMPDIR, or use --format ndjson"
            ))),
            _ => Ok(()),
        }
    }

    /// Moves all rows to the file. Returns false if it cannot be written.
    pub fn release_memory(&mut self) -> bool {
        if self.write_error.is_none() {
            self.write_error = self.spill().err();
            self.tail.shrink_to_fit();
        }
        self.write_error.is_none()
    }

    fn spill(&mut self) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(tempfile::tempfile()?),
        };
        file.seek(io::SeekFrom::Start(self.file_bytes))?;
        file.write_all(&self.tail)?;

        self.file_bytes += self.tail.len() as u64;
        self.tail.clear();
        Ok(())
    }

    /// Visits the rows in order.
    ///
    /// # Errors
    /// If the file cannot be read, or `visit` fails.
    pub fn for_each(&self, mut visit: impl FnMut(&str) -> Result<(), Failure>) -> Result<(), Failure> {
        self.for_each_bytes(|row| visit(std::str::from_utf8(row).map_err(io::Error::other)?))
    }

    /// Like [`Spool::for_each`], for rows that need not be text.
    pub fn for_each_bytes(&self, mut visit: impl FnMut(&[u8]) -> Result<(), Failure>) -> Result<(), Failure> {
        let mut input: Box<dyn Read> = Box::new(&self.tail[..]);
        if let Some(mut file) = self.file.as_ref() {
            file.rewind()?;
            input = Box::new(BufReader::with_capacity(READ_BYTES, file.take(self.file_bytes)).chain(input));
        }

        let mut row = Vec::new();
        for _ in 0..self.count {
            let mut length = [0; 4];
            input.read_exact(&mut length)?;
            row.resize(u32::from_le_bytes(length) as usize, 0);
            input.read_exact(&mut row)?;
            visit(&row)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_leave_memory_and_survive_a_full_disk() {
        let row = |number: usize| format!("{number}\n{}", "é".repeat(50_000));
        let mut spool = Spool::default();
        for number in 0..100 {
            spool.push(&row(number)).unwrap();
            assert!(spool.tail.len() < MEMORY_BYTES);
        }

        spool.file.as_ref().unwrap().write_all(b"a partial write").unwrap();
        spool.write_error = Some(io::ErrorKind::StorageFull.into());
        (100..150).for_each(|number| spool.push(&row(number)).unwrap());

        let mut expected = (0..150).map(row);
        let compare = |read: &str| {
            assert!(expected.next().unwrap() == read);
            Ok(())
        };
        spool.for_each(compare).unwrap();
        assert_eq!(expected.count(), 0);
    }
}
