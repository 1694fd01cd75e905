//! The programs under test.

use std::path::{Path, PathBuf};

use super::{TimedChild, process};

/// The server under test.
pub fn program() -> PathBuf {
    built_program("jettra-server")
}

/// The shell under test.
pub fn shell_program() -> PathBuf {
    built_program("jettra-shell")
}

/// The folder of the programs under test. `CARGO_BIN_EXE_*` would cover only the test's own package.
///
/// Cargo puts a test executable below its subfolder `build`, and `tests/build` links one into its subfolder `deps`.
pub fn programs_dir() -> PathBuf {
    let executable = std::env::current_exe().unwrap();
    let subfolder = executable.ancestors().find(|path| path.ends_with("build") || path.ends_with("deps"));
    subfolder.and_then(|path| path.parent()).expect("the test is not below `build` or `deps`").to_owned()
}

fn built_program(name: &str) -> PathBuf {
    let program = programs_dir().join(name);
    assert!(program.exists(), "{} is missing: build it with cargo build --workspace", program.display());
    program
}

/// The output of a program's `--version`.
#[derive(Debug, PartialEq, Eq)]
pub struct Version {
    pub number: String,
    /// The highest level that the program supports.
    pub feature_level: u64,
}

impl Version {
    /// Runs the program, and panics unless it prints `NAME NUMBER (feature level LEVEL)`.
    pub fn of(program: &Path) -> Version {
        let output = TimedChild::spawn(process::command(program).arg("--version")).output();
        let text = String::from_utf8(output.stdout).unwrap();
        let name = program.file_name().unwrap().to_str().unwrap();
        Version::parse(name, &text).unwrap_or_else(|| panic!("{name} --version printed {text:?}"))
    }

    fn parse(name: &str, text: &str) -> Option<Version> {
        let text = text.strip_prefix(name)?.strip_prefix(' ')?.strip_suffix(")\n")?;
        let (number, level) = text.split_once(" (feature level ")?;
        Some(Version { number: number.to_owned(), feature_level: level.parse().ok()? })
    }
}

/// The highest feature level that the server under test supports.
pub fn supported_level() -> u64 {
    Version::of(&program()).feature_level
}
