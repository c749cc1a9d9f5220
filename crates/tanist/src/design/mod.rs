//! `tanist design`: from requirements to a deployment, and from a deployment to a verdict.

mod measure;
mod page;
mod prove;
mod verify;

use std::fs;
use std::io::{IsTerminal as _, Read as _, stdin, stdout};
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, ensure};
use clap::Args;
use serde::Serialize;
use tanist_admin::output::{paragraph_width, print_report, print_result, print_stderr};
use tanist_advice::design::{Design, Pins, design};
use tanist_advice::{Capacity, Deployment, Input, Report, Requirements, examine, text};
use tanist_runtime::durable;

use crate::requirements::{self, RequirementOptions};
use prove::Proof;
use verify::Files;

/// Design a deployment from requirements, or check one against them
///
/// Finds the deployment with the fewest hosts, and shows the reason for each choice and the worst loss and downtime of
/// each fault. In a terminal and without options, it asks for the requirements. The exit status is 1 if they conflict or
/// are missed, or if a measurement exceeds its prediction.
#[derive(Args, Debug)]
pub(crate) struct Designer {
    /// Make a choice yourself: shards, replicas, replication, persistence or silent-after
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "verify")]
    choose: Vec<String>,
    /// Write the topology file, the configuration files and the values for the chart into this new directory
    #[arg(long, value_name = "DIR", conflicts_with = "verify")]
    out: Option<PathBuf>,
    /// Measure the capacity of a node on this machine, instead of estimating it from the benchmarks
    #[arg(long)]
    measure: bool,
    #[command(flatten)]
    files: Files,
    /// Start the deployment on this machine with at most three shards, cause each fault, and measure what it does
    #[arg(long)]
    prove: bool,
    /// Show the designer in a browser, at this address [default: 127.0.0.1:8080]
    #[arg(long, value_name = "HOST:PORT", num_args = 0..=1, default_missing_value = "127.0.0.1:8080")]
    #[arg(conflicts_with_all = ["verify", "prove", "out", "json", "measure", "choose"])]
    serve: Option<String>,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    requirements: RequirementOptions,
}

/// The output of `--json`.
#[derive(Serialize)]
struct Json<'a, T> {
    #[serde(flatten)]
    result: &'a T,
    #[serde(skip_serializing_if = "Option::is_none")]
    proof: Option<&'a Proof>,
}

impl Designer {
    /// Returns whether the requirements are met.
    pub(crate) fn execute(&self) -> Result<bool> {
        if let Some(address) = &self.serve {
            return page::serve(address, &self.requirements.0);
        }
        let can_cut_links = self.prove && tanist_local::links::isolate()?;
        let is_bare = std::env::args_os().count() == 2 && stdin().is_terminal() && stdout().is_terminal();
        let needs = if is_bare { requirements::ask()? } else { self.requirements.0.clone() };
        let capacity = if self.measure { measure::capacity(&needs)? } else { Capacity::estimate(&needs) };
        let width = paragraph_width();
        if let Some(deployment) = self.files.deployment()? {
            let report = examine(&deployment, &needs, &capacity);
            let text = format!(
                "{}{}\n{}",
                text::requirements(&needs, width),
                report.text(width),
                verdict(&report, &needs)
            );
            return Ok(self.finish(&report, text, || Ok(deployment.clone()), &needs, can_cut_links)?
                && report.meets_requirements);
        }
        let needs = needs.checking(Input::all());
        let design = match design(&needs, &capacity, &self.pins()?) {
            Ok(design) => design,
            Err(conflict) => {
                let json = || serde_json::json!({ "meets_requirements": false, "conflict": conflict });
                return Ok(print_report(self.json, json, || conflict.text(width)).map(|()| false)?);
            }
        };
        let mut text = format!("{}\n{}", text::requirements(&needs, width), design.text(width));
        if let Some(dir) = &self.out {
            write(&design, dir).with_context(|| format!("cannot write the files into {}", dir.display()))?;
            text += &format!("\nThe files are in {}; its README.md says how to run them.", dir.display());
        }
        let miniature = || Deployment::of_topology(&design.miniature()).map_err(Error::msg);
        Ok(self.finish(&design, text, miniature, &needs, can_cut_links)? && design.report.meets_requirements)
    }

    /// Prints a result, and proves it if that is requested. Returns whether no measurement has exceeded its prediction.
    fn finish(
        &self,
        result: &impl Serialize,
        text: String,
        tested: impl FnOnce() -> Result<Deployment>,
        needs: &Requirements,
        can_cut_links: bool,
    ) -> Result<bool> {
        if !self.json {
            print_result(text.trim_end())?;
        }
        let progress = |step: &str| print_stderr(format_args!("testing: {step}"));
        let proof = self.prove.then(|| Proof::run(&tested()?, needs, can_cut_links, progress)).transpose()?;
        if self.json || proof.is_some() {
            print_report(
                self.json,
                || Json { result, proof: proof.as_ref() },
                || proof.iter().map(Proof::text).collect(),
            )?;
        }
        Ok(proof.is_none_or(|proof| proof.holds))
    }

    fn pins(&self) -> Result<Pins> {
        let mut pins = Pins::default();
        for choice in &self.choose {
            let (name, value) = choice.split_once('=').unwrap_or((choice, ""));
            pins.set(name, value).map_err(Error::msg).with_context(|| format!("--choose {choice:?}"))?;
        }
        Ok(pins)
    }
}

/// Returns the last line of `--verify`.
fn verdict(report: &Report, needs: &Requirements) -> &'static str {
    if report.findings.iter().any(|finding| finding.requirement.is_some()) {
        "Requirements are missed."
    } else if !report.meets_requirements {
        "The critical findings above can make a fault worse than predicted."
    } else if !Input::all().any(|input| needs.is_given(input)) {
        "No requirements were given. To check some, add options such as --max-loss 0 --survive host."
    } else if report.doubts.is_empty() {
        "All requirements are met."
    } else {
        "All requirements are met. The warnings above can still make a fault worse than predicted."
    }
}

/// Writes the files of a design, with a new password. Members store their data and their votes there, so nothing is replaced.
fn write(design: &Design, dir: &Path) -> Result<()> {
    fs::create_dir_all(dir)?;
    ensure!(fs::read_dir(dir)?.next().is_none(), "the directory is not empty");
    let mut random = [0; 16];
    fs::File::open("/dev/urandom")?.read_exact(&mut random)?;
    for (name, text) in design.files(&format!("{:032x}", u128::from_le_bytes(random))) {
        let path = dir.join(name);
        fs::create_dir_all(path.parent().unwrap_or(dir))?;
        durable::write(&path, text.as_bytes())?;
    }
    Ok(())
}
