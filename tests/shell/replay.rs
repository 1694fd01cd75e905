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
    /// The lines of `text` that have moved to standard error.
    #[serde(skip)]
    confirmations: Vec<String>,
    /// Whether one of the codes 5 to 8 may replace the code 1.
    #[serde(skip)]
    may_have_finer_code: bool,
}

/// Each method follows the upgrade step in `CHANGELOG.md` that its comment quotes.
impl Run {
    fn upgrade(&mut self) {
        if !self.has("--script") && self.args[0] != "lock" {
            self.expect_only_results();
            self.ask_for_tables();
            self.put_commands_before_files();
            self.expect_finer_codes();
        }
        self.omit_empty_system_collections();
        self.confirm_mismatched_types();
    }

    fn has(&self, flag: &str) -> bool {
        self.args.iter().any(|argument| argument == flag)
    }

    /// "The shell without a prompt or `--script`: messages".
    fn expect_only_results(&mut self) {
        self.text.retain(|line| !line.starts_with("Using ") && !line.starts_with("Transaction begun"));
        let is_confirmation = |line: &mut String| line.starts_with("Saved ") || line.starts_with("Deleted ");
        self.confirmations = self.text.extract_if(.., is_confirmation).collect();

        let Some(Value::Array(printed)) = &mut self.json else { return };
        let is_about_session = |value: &Value| match value["status"].as_str() {
            Some("ok") => value.get("database").is_some(),
            status => matches!(status, Some("begun" | "committed" | "rolledback")),
        };
        for pointer in self.save.values_mut() {
            let (position, rest) = pointer[1..].split_once('/').unwrap();
            let kept = printed[..position.parse::<usize>().unwrap()].iter().filter(|value| !is_about_session(value));
            *pointer = format!("/{}/{rest}", kept.count());
        }
        printed.retain(|value| !is_about_session(value));
    }

    /// "The shell without a prompt or `--script`: a pipe or a file as the output".
    fn ask_for_tables(&mut self) {
        if !self.text.is_empty() && !self.has("--format") {
            self.args.extend(["--format", "table"].map(str::to_owned));
        }
    }

    /// "The shell without a prompt or `--script`: `-f` before `-c`".
    fn put_commands_before_files(&mut self) {
        if let Some(at) = self.args.iter().position(|argument| argument == "--file") {
            self.args[at..].rotate_left(2);
        }
    }

    /// "The shell without a prompt or `--script`: a failure".
    fn expect_finer_codes(&mut self) {
        self.may_have_finer_code = self.code == 1;
    }

    /// "`show collections` in a script".
    fn omit_empty_system_collections(&mut self) {
        let is_reserved = |name: &str| matches!(name, "_engine" | "_info" | "_rules");
        self.text.retain(|line| !is_reserved(line));

        let Some(Value::Array(printed)) = &mut self.json else { return };
        for list in printed.iter_mut().filter_map(Value::as_array_mut) {
            list.retain(|name| !name.as_str().is_some_and(is_reserved));
        }
    }

    /// The step for SQL that the stored data contradicts.
    fn confirm_mismatched_types(&mut self) {
        if let Some(statement) =
            self.args.iter_mut().find(|text| *text == "UPDATE people SET seen = 1 WHERE active <> 1")
        {
            statement.push_str(" /* confirm active with number */");
        }
    }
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
    let is_finer = run.may_have_finer_code && matches!(output.status.code(), Some(5..=8));
    if output.status.code() != Some(run.code) && !is_finer {
        return Err(format!("the exit code {} became {}", run.code, output.status));
    }
    if let Some(recorded) = &run.json {
        let values: Result<Value, _> = serde_json::Deserializer::from_str(&stdout).into_iter::<Value>().collect();
        let values = values.map_err(|e| format!("the output is not JSON: {e}"))?;
        variables.save(&run.save, &values);
        recorded::compare(recorded, &values)?;
    }
    find_lines(&run.text, &stdout)?;
    find_lines(&run.confirmations, &String::from_utf8_lossy(&output.stderr))
}

fn find_lines(expected: &[String], output: &str) -> Result<(), String> {
    let mut lines = output.lines().map(normalized);
    let missing = expected.iter().find(|recorded| !lines.any(|line| line == **recorded));
    missing.map_or(Ok(()), |line| Err(format!("the line {line:?} is missing")))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_lines_of_0_7_0_still_work() {
    let cluster = Cluster::start(1).await;
    let (mut variables, dir) = (Variables::new(&cluster.nodes[0].url()), tempfile::tempdir().unwrap());
    let mut differences = Vec::new();
    for line in recorded::lines("shell.ndjson") {
        let mut run: Run = serde_json::from_str(&variables.expand(&line)).unwrap();
        run.upgrade();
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
        let (mut command, mut flags) = recorded::command_and_flags(&line);
        // It is the default, so the help omits it. A recorded command line shows that it is accepted.
        flags.retain(|flag| *flag != "--strict-all");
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
