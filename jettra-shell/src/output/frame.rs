//! The lines of a table whose column widths are known, so that it can be printed row by row.

use crate::text;

/// The width of output that is not a terminal, or whose terminal does not report one.
const DEFAULT_WIDTH: u16 = 240;

/// The number of columns available on standard output.
pub fn output_width() -> usize {
    comfy_table::Table::new().width().filter(|width| *width > 0).unwrap_or(DEFAULT_WIDTH).into()
}

/// The geometry of a column.
#[derive(Clone, Copy)]
pub struct Slot {
    /// The width without padding.
    pub width: usize,
    pub is_right_aligned: bool,
}

/// The columns of a table.
#[derive(Default)]
pub struct Frame(pub Vec<Slot>);

impl Frame {
    /// The width of every line.
    pub fn width(&self) -> usize {
        1 + self.0.iter().map(|slot| slot.width + 3).sum::<usize>()
    }

    pub fn top(&self) -> String {
        format!("┌{}┐", self.rule("─", "┬"))
    }

    pub fn below_header(&self) -> String {
        format!("╞{}╡", self.rule("═", "╪"))
    }

    pub fn bottom(&self) -> String {
        format!("└{}┘", self.rule("─", "┴"))
    }

    fn rule(&self, line: &str, crossing: &str) -> String {
        self.0.iter().map(|slot| line.repeat(slot.width + 2)).collect::<Vec<_>>().join(crossing)
    }

    /// A line of cells without control characters. Cells that are too wide are truncated.
    pub fn row(&self, cells: impl IntoIterator<Item = impl AsRef<str>>) -> String {
        let mut line = String::new();
        for (slot, cell) in self.0.iter().zip(cells) {
            let cell = text::truncated(cell.as_ref(), slot.width);
            let padding = slot.width.saturating_sub(text::width(&cell));
            let before = if slot.is_right_aligned { padding } else { 0 };

            line.push(if line.is_empty() { '│' } else { '┆' });
            line.extend(std::iter::repeat_n(' ', 1 + before));
            line.push_str(&cell);
            line.extend(std::iter::repeat_n(' ', 1 + padding - before));
        }
        line + "│"
    }
}
