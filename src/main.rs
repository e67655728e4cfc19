//! The entry point of the `biplane` binary. All commands are implemented in [`biplane_cli`].

use std::process::ExitCode;

/// glibc's allocator keeps freed memory with the thread that freed it, so a large controller needs
/// more memory with glibc than with mimalloc. See "Memory allocator" in
/// `docs/development/design-decisions.md`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    biplane_cli::main(std::env::args_os())
}
