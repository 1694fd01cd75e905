//! Replays the command lines of the last release. `tests/fixtures/README.md` describes the recordings.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Output;

use serde::Deserialize;
use serde_json::Value;

use crate::common::{Cluster, Version, program, shell_program};
use crate::program::timed_shell;
use crate::recorded::{self, RELEASE, Variables};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Run {
    args: Vec<String>,
    #[serde(default)]
    stdin: String,
    /// Files to write into the working directory first.
    #[serde(default)]
    files: BTreeMap<String, String>,
    /// Variables to set from the list of printed JSON values, each with a JSON pointer.
    #[serde(default)]
    save: BTreeMap<String, String>,
    code: i32,
    /// The JSON values that are printed.
    json: Option<Value>,
    /// Lines of text that are printed in this order, as [`normalized`] returns them. Others may come between them.
    #[serde(default)]
    text: Vec<String>,
}

fn shell(dir: &Path, args: &[impl AsRef<std::ffi::OsStr>], stdin: &str) -> Output {
    let mut command = timed_shell();
    command.current_dir(dir);
    command.args(args).write_stdin(stdin).output().unwrap()
}

/// The words of a line without table borders, and with `#` for each word that contains a digit.
fn normalized(line: &str) -> String {
    let words = line.split_whitespace().filter(|word| word.chars().any(|c| c.is_ascii_alphanumeric()));
    words.map(|word| if word.contains(|c: char| c.is_ascii_digit()) { "#" } else { word }).collect::<Vec<_>>().join(" ")
}

fn compare(run: &Run, output: &Output, variables: &mut Variables) -> Result<(), String> {
    let stdout = String::from_utf8_lossy(&output.stdout);
    if output.status.code() != Some(run.code) {
        return Err(format!("the exit code {} became {}", run.code, output.status));
    }
    if let Some(recorded) = &run.json {
        let values: Result<Value, _> = serde_json::Deserializer::from_str(&stdout).into_iter::<Value>().collect();
        let values = values.map_err(|e| format!("the output is not JSON: {e}"))?;
        variables.save(&run.save, &values);
        recorded::compare(recorded, &values)?;
    }
    let mut lines = stdout.lines().map(normalized);
    let missing = run.text.iter().find(|recorded| !lines.any(|line| line == **recorded));
    missing.map_or(Ok(()), |line| Err(format!("the line {line:?} is missing")))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_lines_of_0_7_0_still_work() {
    let cluster = Cluster::start(1).await;
    let (mut variables, dir) = (Variables::new(&cluster.nodes[0].url()), tempfile::tempdir().unwrap());
    let mut differences = Vec::new();
    for line in recorded::lines("shell.ndjson") {
        let mut run: Run = serde_json::from_str(&variables.expand(&line)).unwrap();
        if let Some(Value::Array(printed)) = &mut run.json {
            printed.iter_mut().for_each(recorded::omit_removed_keys);
        }
        for (name, content) in &run.files {
            std::fs::write(dir.path().join(name), content).unwrap();
        }
        let output = tokio::task::block_in_place(|| shell(dir.path(), &run.args, &run.stdin));
        if let Err(why) = compare(&run, &output, &mut variables) {
            let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
            differences.push(format!("{:?}: {why}\n{out}{err}", run.args));
        }
    }
    assert!(differences.is_empty(), "scripts written against {RELEASE} break:\n{}", differences.join("\n"));
}

#[test]
fn every_released_flag_and_command_still_exists() {
    let dir = tempfile::tempdir().unwrap();
    for line in recorded::lines("shell-flags.txt") {
        let (mut command, flags) = recorded::command_and_flags(&line);
        command.push("--help");
        recorded::assert_lists_flags(&shell(dir.path(), &command, ""), &flags);
    }
    let script: String = recorded::lines("shell-commands.txt").iter().map(|name| format!("help {name}\n")).collect();
    let node = jettra_client::testing::FakeNode::start().unwrap();
    let output = shell(dir.path(), &[&node.url(), "--keep-going"], &script);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_version_includes_the_feature_level() {
    assert_eq!(Version::of(&shell_program()), Version::of(&program()));
}
