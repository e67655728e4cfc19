//! A bounded model check of leases: `tests/campaign model [SECONDS] [--quick] [--mutant
//! M41|M42|M43]`.
//!
//! It explores every order of events breadth-first, within bounds. Holders renew, stop, acknowledge
//! fences and restart. Members append, commit and apply entries, run read rounds (linearizable
//! reads), and take over leadership. Time passes on clocks with two different rates. Any message
//! may arrive at any time, twice, or never.
//!
//! **Real kernel code** runs for the ledger (`Ledger::apply`: the switchover state machine, the
//! checks of fences and proofs, the epochs), the response to a renewal (`lease::answer`), the
//! holder (`HeldLease`), and the leader's fence times and proof (`FenceTimes`, `RenewalTimes`).
//!
//! **Modelled** are consensus (one log that grows by whole entries, each member's applied index, a
//! read round in two steps), the network, the clocks and the agent. The agent follows its holder's
//! orders immediately, and runs nothing before it registers. `docs/development/guarantees.md` lists
//! what the model leaves out.
//!
//! `peer` is a second, smaller model: that of two agents that renew a lease between them.
//!
//! A fence is the revocation of a plane's lease in the log, and a proof is the evidence that the
//! plane has stopped. A member's fence times record when it saw each fence. A mutant is a
//! deliberate bug that the check must find.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "this program prints its findings and measures its running time"
)]

mod book;
mod checks;
mod desk;
mod members;
mod moves;
mod peer;
mod run;
mod shelf;
mod state;

/// The product's allocator, because the memory that the states need is part of the result.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    match run::RunOptions::read(std::env::args().skip(1)) {
        Ok(wanted) => run::run(&wanted),
        Err(why) => {
            eprintln!("{why}\n{}", run::USAGE);
            std::process::ExitCode::from(2)
        }
    }
}
