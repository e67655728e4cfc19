//! The entry point of the `biplane` binary. All commands are implemented in [`biplane::cli`].

use std::process::ExitCode;

/// glibc's allocator keeps freed memory per thread, so a controller with 10,000 services used 50 %
/// more memory with it (design decision 8).
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    biplane::cli::main(std::env::args_os())
}
