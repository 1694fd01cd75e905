//! Generates the reference pages of the manual from the tables in the code, and checks that they are current.
//!
//! A page in `docs/reference/` is ordinary Markdown with regions between `<!-- generated: NAME -->` and `<!-- end -->`.
//! `JETTRA_WRITE_EXPECTED=1 cargo test --workspace --lib reference` rewrites the regions.

mod accepted;
pub mod configuration;
mod errors;
mod feature_levels;
mod limits;
mod metrics;
mod mongodb;
pub mod query_options;
pub mod sql_options;

use std::path::Path;

const END: &str = "<!-- end -->";

/// The source text of a file or a whole module, given relative to `src`. This module is left out.
fn source_of(path: impl AsRef<Path>) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(path);
    match std::fs::read_dir(&path) {
        Ok(_) if path.ends_with("reference") => String::new(),
        Ok(entries) => entries.map(|entry| source_of(entry.unwrap().path())).collect(),
        Err(_) => std::fs::read_to_string(path.with_extension("rs")).unwrap_or_default(),
    }
}

/// Fails unless the region `name` of `docs/reference/<page>` is `content`.
fn check_region(page: &str, name: &str, content: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference").join(page);
    let text = std::fs::read_to_string(&path).unwrap();
    let begin = format!("<!-- generated: {name} -->");
    let (before, rest) = text.split_once(&begin).unwrap_or_else(|| panic!("{page} lacks {begin}"));
    let (_, after) = rest.split_once(END).unwrap_or_else(|| panic!("{page} lacks {END} after {begin}"));
    let expected = format!("{before}{begin}\n\n{content}\n{END}{after}");
    if std::env::var_os("JETTRA_WRITE_EXPECTED").is_some() {
        std::fs::write(&path, expected).unwrap();
    } else {
        assert!(text == expected, "docs/reference/{page} is out of date: run this test with JETTRA_WRITE_EXPECTED=1");
    }
}

/// A Markdown table.
fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let mut text = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(N));
    for row in rows {
        text += &format!("| {} |\n", row.map(|cell| cell.replace('|', "\\|")).join(" | "));
    }
    text
}

/// `n` with thousands separators.
fn count(n: u64) -> String {
    if n < 1000 { n.to_string() } else { format!("{},{:03}", count(n / 1000), n % 1000) }
}

/// `n` in the first of `units` that divides it.
fn in_units(n: u64, units: &[(u64, &str)]) -> String {
    match units.iter().find(|(size, _)| n >= *size && n.is_multiple_of(*size)) {
        Some((size, unit)) => format!("{} {unit}", count(n / size)),
        None => count(n),
    }
}

fn bytes(n: u64) -> String {
    in_units(n, &[(1 << 40, "TiB"), (1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")])
}

fn millis(n: u64) -> String {
    in_units(n, &[(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1000, "s"), (1, "ms")])
}

#[test]
fn figures_use_the_largest_exact_unit() {
    assert_eq!([count(999), count(1_000_050)], ["999", "1,000,050"]);
    assert_eq!([bytes(0), bytes(360), bytes(3 << 29)], ["0", "360 bytes", "1,536 MiB"]);
    assert_eq!([millis(250), millis(90_000), millis(604_800_000)], ["250 ms", "90 s", "7 d"]);
}
