//! The `jettra-server` binary, which calls [`jettra_server::program`].

/// Requests, log entries and tree leaves are small allocations that often move between threads. With the system
/// allocator, allocation takes an eighth of a write's time and the process retains more memory.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    jettra_server::program::main()
}
