//! Finds the command that starts `jettra-shell`, so that the demo prints a line that works as printed.

use std::env;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use crate::sys::fatal::shell_word;

/// The name of the shell's executable and of its crate.
pub const NAME: &str = "jettra-shell";

/// Returns the command, without arguments, or `None` if the shell is neither installed nor can be built.
///
/// A shell that belongs to this server is preferred to one on `PATH`, which may be of another version.
pub fn command() -> Option<String> {
    let on_path = on_path();
    let server = env::current_exe().unwrap_or_default();
    let sibling = server.with_file_name(NAME);
    if is_executable(&sibling) {
        let same = on_path.is_some_and(|path| path.canonicalize().ok() == sibling.canonicalize().ok());
        return Some(if same { NAME.to_owned() } else { quoted(&sibling) });
    }
    cargo_run(&server).or_else(|| on_path.map(|_| NAME.to_owned()))
}

fn on_path() -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|folder| folder.join(NAME)).find(|path| is_executable(path))
}

/// If only the server of a checkout was built, returns the command that builds and runs the shell with the same profile.
fn cargo_run(server: &Path) -> Option<String> {
    // `cargo run` names the server's crate. Without it, the server may still be in `<checkout>/target/<profile>/`.
    let server_crate = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let checkout = [server_crate.as_deref().and_then(Path::parent), server.ancestors().nth(3)]
        .into_iter()
        .flatten()
        .find(|folder| folder.join(NAME).join("Cargo.toml").is_file())?;
    let profile = match server.parent()?.file_name()?.to_str() {
        Some("release") => " --release",
        Some("dist") => " --profile dist",
        _ => "",
    };
    Some(format!("cargo run{profile} --manifest-path {} --bin {NAME} --", quoted(&checkout.join("Cargo.toml"))))
}

fn is_executable(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

fn quoted(path: &Path) -> String {
    shell_word(&path.display().to_string())
}
