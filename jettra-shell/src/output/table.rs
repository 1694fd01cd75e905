//! Tables that adapt to the width of the terminal.

use comfy_table::{ContentArrangement, Table, presets};

use crate::text;

/// Draws a table for the terminal's width. Cells contain user data, so their control characters are escaped.
pub fn table(header: &[&str], rows: &[Vec<String>]) -> String {
    let width = Table::new().width().filter(|width| *width > 0);
    table_within(width.map_or(usize::MAX, usize::from), header, rows)
}

/// Uses the first layout that fits in `width` columns: framed, unframed, or one line per cell. Cells are never wrapped, so
/// that their content can be copied and searched.
fn table_within(width: usize, header: &[&str], rows: &[Vec<String>]) -> String {
    let mut table = Table::new();
    table.load_style(presets::UTF8_FULL_CONDENSED).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header);
    for row in rows {
        table.add_row(row.iter().map(|cell| text::plain(cell)));
    }
    let framed = table.to_string();
    if fits(&framed, width) {
        return framed;
    }
    table.load_style(presets::NOTHING);
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    let bare = table.trim_fmt();
    if fits(&bare, width) || rows.is_empty() {
        return bare;
    }
    let record =
        |(number, row): (u64, &Vec<String>)| upright(number, header, row.iter().map(|cell| Some(text::plain(cell))));
    (1..).zip(rows).map(record).collect::<Vec<_>>().join("\n")
}

/// Whether every line fits in `width` columns.
fn fits(drawn: &str, width: usize) -> bool {
    drawn.lines().all(|line| text::width(line) <= width)
}

/// A numbered row, with a line for each of the cells that it has.
pub fn upright(number: u64, names: &[impl AsRef<str>], cells: impl Iterator<Item = Option<String>>) -> String {
    let widest = names.iter().map(|name| name.as_ref().chars().count()).max().unwrap_or_default();
    let mut record = format!("── {number} ──");
    for (name, cell) in names.iter().map(AsRef::as_ref).zip(cells) {
        let Some(cell) = cell else { continue };
        record.extend(["\n", name]);
        record.extend(std::iter::repeat_n(' ', widest + 2 - name.chars().count()));
        record.push_str(&cell);
    }
    record
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_that_is_too_wide_loses_its_frame_and_then_stands_upright() {
        let drawn = |width| table_within(width, &["Node", "URL"], &[vec!["node1".into(), "http://db1:8080".into()]]);
        assert!(drawn(27).starts_with('┌'), "{}", drawn(27));
        assert_eq!(drawn(26), "Node   URL\nnode1  http://db1:8080");
        assert_eq!(drawn(21), "── 1 ──\nNode  node1\nURL   http://db1:8080");
    }

    #[test]
    fn cells_are_plain() {
        let drawn = table(&["Name"], &[vec!["a\u{1b}[2J".into()]]);
        assert!(drawn.contains("a\\u{1b}[2J") && !drawn.contains('\u{1b}'), "{drawn}");
    }
}
