//! Generates the options and commands in `docs/reference/shell.md` from the shell's own help, and checks that they are current.

use std::fmt::Write;

use jettra_client::testing::FakeNode;
use serde::Deserialize;

use crate::program::timed_shell;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/shell.md");
/// Everything after this line is generated.
const MARKER: &str = "<!-- Generated from here on. Update with: JETTRA_WRITE_EXPECTED=1 cargo test --workspace --test shell reference -->\n";

/// One row of the command table, as `help` prints it in JSON.
#[derive(Deserialize)]
struct Entry {
    usage: String,
    help: String,
    aliases: Vec<String>,
    group: String,
}

fn output_of(arguments: &[&str]) -> String {
    let output = timed_shell().args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn generated() -> String {
    let mut page = String::new();
    for (title, arguments) in [
        ("Options", &["-h"][..]),
        ("Options of `lock`", &["lock", "-h"]),
        ("Options of `import`", &["import", "-h"]),
        ("Options of `migrate`", &["migrate", "-h"]),
        ("Options of `bench`", &["bench", "-h"]),
    ] {
        let help = output_of(arguments);
        let lines: Vec<&str> = help.lines().map(str::trim_end).collect();
        writeln!(page, "\n## {title}\n\n```text\n{}\n```", lines.join("\n")).unwrap();
    }
    let node = FakeNode::start().unwrap();
    let entries: Vec<Entry> =
        serde_json::from_str(&output_of(&[&node.url(), "--format", "json", "-c", "help --all"])).unwrap();
    page += "\n## Commands\n";
    let mut current_group = String::new();
    for Entry { usage, help, aliases, group } in entries {
        if group != current_group {
            writeln!(page, "\n### `help {group}`\n\n| Command | Description |\n|---|---|").unwrap();
            current_group = group;
        }
        let also = if aliases.is_empty() { String::new() } else { format!("; also `{}`", aliases.join("`, `")) };
        let help = help.replace('|', "\\|").replace('<', "&lt;").replace('*', "\\*");
        writeln!(page, "| `{}` | {help}{also} |", usage.replace('|', "\\|")).unwrap();
    }
    page
}

#[test]
fn the_reference_page_is_current() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("the page has the marker");
    let expected = format!("{introduction}{MARKER}{}", generated());
    if std::env::var_os("JETTRA_WRITE_EXPECTED").is_some() {
        return std::fs::write(PAGE, expected).unwrap();
    }
    assert!(page == expected, "docs/reference/shell.md is outdated; run this test with JETTRA_WRITE_EXPECTED=1");
}
