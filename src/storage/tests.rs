//! Storage tests: the same crash tests for both stores, and the file store's handling of foreign
//! and damaged files.

mod crash;
mod files;
mod golden;
mod rot;
mod workload;
