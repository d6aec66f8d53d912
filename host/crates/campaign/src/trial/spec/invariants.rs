//! Collects a test's invariants from its `--invariant` flags and its `--invariants` file.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow, ensure};
use glomers_simulator::inspection::Invariant;
use glomers_simulator::inspection::condition::Condition;

use super::{TestSpec, toml_file};
use crate::trial::declared::DECLARED;

/// The value of `--invariant` that keeps a hunt from checking the declared invariants.
const NONE: &str = "none";

pub(in crate::trial) fn invariant(name: &str, expression: &str) -> Result<Invariant> {
    let condition = Condition::parse(expression).map_err(|error| anyhow!("invalid invariant: {error}"))?;
    Ok(Invariant { name: name.to_owned(), condition })
}

impl TestSpec {
    /// Parses the invariants from the `--invariant` flags and the `--invariants` file.
    pub(in crate::trial) fn invariants(&self) -> Result<Vec<Invariant>> {
        let expressions =
            self.invariant.iter().filter(|expression| ![DECLARED, NONE].contains(&expression.as_str()));
        let mut invariants: Vec<_> = expressions.map(|text| invariant(text, text)).collect::<Result<_>>()?;
        let Some(file) = &self.invariants else { return Ok(invariants) };
        let named: BTreeMap<String, String> = toml_file::read(file)?;
        ensure!(
            !named.is_empty(),
            "{} holds no invariant; add lines of the form \"name\" = 'expression'",
            file.display()
        );
        for (name, expression) in &named {
            invariants
                .push(invariant(name, expression).with_context(|| format!("{}: {name}", file.display()))?);
        }
        Ok(invariants)
    }
}
