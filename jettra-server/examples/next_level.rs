//! A `jettra-server` that supports one more feature level, as a later release would. The upgrade tests run it.

fn main() -> std::process::ExitCode {
    jettra_server::feature::support(jettra_server::feature::LEVEL + 1);
    jettra_server::program::main()
}
