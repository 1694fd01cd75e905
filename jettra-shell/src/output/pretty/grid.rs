//! Fits a table into a width, by truncating long cells and then by hiding the last columns.

use crate::output::frame::{Frame, Slot};
use crate::text;

/// Text is not truncated below this width, which shows the day of a date.
const MIN_TEXT_WIDTH: usize = 11;
/// A truncated number misleads, so only numbers longer than any Decimal128 are truncated.
const MAX_NUMBER_WIDTH: usize = 42;
/// An id of up to this width, which suffices for a UUID, is the first to get spare space, so that it can be copied.
const MAX_ID_WIDTH: usize = 44;

/// A column whose name and cells have no control characters.
pub struct Column {
    pub name: String,
    /// The type, for a second line of the header.
    pub kind: Option<&'static str>,
    pub is_numeric: bool,
    pub cells: Vec<String>,
}

impl Column {
    fn widest_cell(&self) -> usize {
        self.cells.iter().map(|cell| text::width(cell)).max().unwrap_or_default()
    }

    fn full_width(&self) -> usize {
        self.widest_cell().max(text::width(&self.name)).max(self.kind.map_or(1, str::len))
    }

    fn min_width(&self) -> usize {
        let digits = if self.is_numeric { self.widest_cell().min(MAX_NUMBER_WIDTH) } else { 0 };
        self.full_width().min(MIN_TEXT_WIDTH).max(digits)
    }
}

/// The visible columns and their widths.
pub struct Grid {
    columns: Vec<Column>,
    frame: Frame,
}

impl Grid {
    pub fn fit(mut columns: Vec<Column>, width: usize) -> Grid {
        let alone = width.saturating_sub(4).max(1);
        let slot = |column: &Column| Slot { width: column.min_width().min(alone), is_right_aligned: column.is_numeric };
        let mut frame = Frame(columns.iter().map(slot).collect());
        while frame.width() > width && frame.0.len() > 1 {
            frame.0.pop();
        }
        columns.truncate(frame.0.len());

        let full: Vec<usize> = columns.iter().map(Column::full_width).collect();
        if let Some(id) = columns.iter().position(|column| column.name == "_id")
            && full[id] <= MAX_ID_WIDTH
            && frame.width() + full[id] - frame.0[id].width <= width
        {
            frame.0[id].width = full[id];
        }

        for _ in frame.width()..width {
            let truncated = frame.0.iter_mut().zip(&full).filter(|(slot, full)| slot.width < **full);
            let Some((narrowest, _)) = truncated.min_by_key(|(slot, _)| slot.width) else { break };
            narrowest.width += 1;
        }
        debug_assert!(frame.width() <= width.max(5));
        Grid { columns, frame }
    }

    pub fn visible_columns(&self) -> usize {
        self.columns.len()
    }

    pub fn is_truncated(&self) -> bool {
        self.columns.iter().zip(&self.frame.0).any(|(column, slot)| slot.width < column.full_width())
    }

    pub fn draw(&self) -> String {
        let Grid { columns, frame } = self;
        let mut lines = vec![frame.top(), frame.row(columns.iter().map(|column| &column.name))];
        if let Some(kinds) = columns.iter().map(|column| column.kind).collect::<Option<Vec<_>>>() {
            lines.push(frame.row(kinds));
        }
        lines.push(frame.below_header());

        for row in 0..columns.first().map_or(0, |column| column.cells.len()) {
            lines.push(frame.row(columns.iter().zip(&frame.0).map(|(column, slot)| cell(column, row, slot.width))));
        }
        lines.push(frame.bottom());
        lines.join("\n")
    }
}

/// Consecutive ObjectIds differ only at their end, so they lose their beginning.
fn cell(column: &Column, row: usize, width: usize) -> String {
    let cell = &column.cells[row];
    if column.kind == Some("objectId") && cell.is_ascii() && cell.len() > width {
        return format!("…{}", &cell[cell.len() + 1 - width..]);
    }
    cell.clone()
}
