//! A queue of rows that are read by position, in memory or on disk.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::budget::Reservation;
use super::row::RowMemory;
use super::spill::Run;
use crate::error::{Error, Result};

const MIN_PAGE_BYTES: usize = 512;

/// Rows with a fixed number of cells. It is efficient for a few readers that each move steadily.
pub struct Spool {
    width: usize,
    page_bytes: usize,
    /// Full pages, oldest first.
    pages: VecDeque<Slot>,
    /// The page that is being filled, and its first row.
    open: Page<Vec<u8>>,
    open_row: usize,
    /// Pages that were read from the disk, by their first row. The last one was used most recently.
    cache: Vec<(usize, Page<Bytes>)>,
    readers: usize,
    /// Covers the full pages in memory.
    resident: Reservation,
    /// Covers the open page and the cache.
    buffers: Reservation,
    /// Covers a page with a large row.
    large: RowMemory,
}

#[derive(Default)]
struct Page<B> {
    /// The end of each cell in `cells`, in four bytes.
    ends: B,
    cells: B,
}

struct Slot {
    rows: std::ops::Range<usize>,
    storage: Storage,
}

enum Storage {
    Memory(Page<Vec<u8>>),
    Disk(Arc<Run>),
}

impl<B: AsRef<[u8]>> Page<B> {
    fn bytes(&self) -> usize {
        self.ends.as_ref().len() + self.cells.as_ref().len()
    }

    fn cell(&self, position: usize) -> &[u8] {
        let (ends, _) = self.ends.as_ref().as_chunks::<4>();
        let end = |position: usize| u32::from_le_bytes(ends[position]) as usize;
        &self.cells.as_ref()[position.checked_sub(1).map_or(0, end)..end(position)]
    }
}

impl Spool {
    pub fn new(width: usize, readers: usize, memory: Reservation) -> Spool {
        Spool {
            width,
            page_bytes: (memory.budget().max_required_bytes() / 1024).max(MIN_PAGE_BYTES),
            pages: VecDeque::new(),
            open: Page::default(),
            open_row: 0,
            cache: Vec::new(),
            readers,
            large: RowMemory::new(memory.budget()),
            buffers: memory.sibling(),
            resident: memory,
        }
    }

    /// Appends a cell to the unfinished row.
    pub fn push(&mut self, cell: &[u8]) -> Result<()> {
        let end = self.open.cells.len() + cell.len();
        if end > self.page_bytes {
            self.resident.check_limit(end)?;
            self.large.hold(end)?;
        }

        self.open.cells.extend_from_slice(cell);
        self.open.ends.extend_from_slice(&(end as u32).to_le_bytes());
        Ok(())
    }

    /// Finishes a row, and spills if memory is short.
    pub fn end_row(&mut self) -> Result<()> {
        let row_bytes = size_of::<u32>() * self.width;
        debug_assert!(self.open.ends.len().is_multiple_of(row_bytes));
        if self.open.bytes() < self.page_bytes {
            return self.buffers.grow_to(self.open.bytes().next_power_of_two());
        }

        let mut page = std::mem::take(&mut self.open);
        let rows = self.open_row..self.open_row + page.ends.len() / row_bytes;
        self.open_row = rows.end;

        let storage = if self.resident.try_grow(page.bytes())? {
            page.ends.shrink_to_fit();
            page.cells.shrink_to_fit();
            Storage::Memory(page)
        } else {
            let mut run = self.resident.spill()?;
            run.push(&page.ends, &page.cells)?;
            Storage::Disk(run.finish()?)
        };
        self.pages.push_back(Slot { rows, storage });
        Ok(())
    }

    /// A cell of a row that is finished and has not been released. Each call counts as a step of the query.
    pub fn cell(&mut self, row: usize, column: usize) -> Result<&[u8]> {
        debug_assert!(column < self.width);
        self.resident.budget().step()?;
        if row >= self.open_row {
            return Ok(self.open.cell((row - self.open_row) * self.width + column));
        }

        let index = self.pages.partition_point(|slot| slot.rows.end <= row);
        let first_row = self.pages[index].rows.start;
        debug_assert!(first_row <= row);
        if let Storage::Disk(run) = &self.pages[index].storage {
            match self.cache.iter().rposition(|(cached, _)| *cached == first_row) {
                Some(position) => self.cache[position..].rotate_left(1),
                None => self.load(first_row, run.clone())?,
            }
        }

        let position = (row - first_row) * self.width + column;
        Ok(match &self.pages[index].storage {
            Storage::Memory(page) => page.cell(position),
            Storage::Disk(_) => self.cache[self.cache.len() - 1].1.cell(position),
        })
    }

    /// Reads a page into the end of the cache.
    fn load(&mut self, first_row: usize, run: Arc<Run>) -> Result<()> {
        let record = run.records(0, 0).next().ok_or_else(|| Error::internal("a spilled page is empty"))??;
        let page = Page { ends: record.bytes.slice(..record.key_length), cells: record.into_payload() };
        self.large.hold(page.bytes())?;

        let limit = self.buffers.budget().max_required_bytes() / 8;
        let mut bytes = page.bytes() + self.cache.iter().map(|(_, page)| page.bytes()).sum::<usize>();
        while !self.cache.is_empty() && (self.cache.len() >= self.readers || bytes > limit) {
            bytes -= self.cache.remove(0).1.bytes();
        }

        self.cache.push((first_row, page));
        self.buffers.grow_to(self.page_bytes + bytes.min(limit))
    }

    /// Allows the rows before `row` to be dropped.
    pub fn release(&mut self, row: usize) {
        while self.pages.front().is_some_and(|slot| slot.rows.end <= row) {
            if let Some(Slot { storage: Storage::Memory(page), .. }) = self.pages.pop_front() {
                self.resident.shrink(page.bytes());
            }
        }
    }

    /// Drops all rows. The next one has position 0.
    pub fn clear(&mut self) {
        self.release(usize::MAX);
        self.cache.clear();
        self.open.ends.clear();
        self.open.cells.clear();
        self.open_row = 0;
    }
}
