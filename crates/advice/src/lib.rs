//! Decides whether a deployment meets its requirements, and finds the smallest one that does. No I/O here.
//!
//! A [`Deployment`] is read from files, or observed while it runs. [`examine`] predicts what each [`Fault`] would do to it,
//! and applies the [`rules`]. [`design`] tries deployments from the cheapest one up, until the same rules accept one.
//! [`health`] has the part of their findings that `tanist status` shows, and [`changes`] the checks before a member is changed.

#![forbid(unsafe_code)]

mod capacity;
mod case;
pub mod changes;
mod choice;
pub mod deployment;
pub mod design;
mod faults;
pub mod health;
mod invocation;
mod outcome;
mod report;
mod requirements;
pub mod rules;
pub mod survey;
pub mod text;
pub mod units;

pub use capacity::{Capacity, Throughput};
pub use deployment::Deployment;
pub use faults::{Kept, Prediction, PrimaryFailure, Promise};
pub use invocation::{Invocation, for_shell};
pub use outcome::{Downtime, Fault, Loss};
pub use report::{Report, examine};
pub use requirements::{Input, Requirements, Usage};
pub use survey::Survey;
