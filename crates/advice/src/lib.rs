//! Decides whether a deployment meets its requirements, and finds the smallest one that does. No I/O here.
//!
//! A [`Deployment`] is read from files, or observed while it runs. [`examine`] predicts what each [`Fault`] would do to it,
//! and applies the [`rules`]. [`design`] tries deployments from the cheapest one up, until the same rules accept one.

#![forbid(unsafe_code)]

mod capacity;
mod case;
pub mod deployment;
pub mod design;
mod faults;
mod outcome;
mod report;
mod requirements;
pub mod rules;
pub mod text;
pub mod units;

pub use capacity::{Capacity, Throughput};
pub use deployment::Deployment;
pub use faults::Prediction;
pub use outcome::{Downtime, Fault, Loss};
pub use report::{Report, examine};
pub use requirements::{Input, Requirements, Usage};
