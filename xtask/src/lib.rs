//! What the tasks share with the benchmarks. These are a program of their own, so that no other task waits for the
//! crates that they need.

pub mod shell;
