//! Applies the declarations that nodes make at startup: their invariants, their settings to vary, and whether
//! they expose their state.

use anyhow::{Context, Result, ensure};
use glomers_protocol::quote;
use glomers_simulator::Test;
use glomers_simulator::inspection::Inspection;
use glomers_simulator::operator::Declaration;
use glomers_simulator::random::Seed;

use super::Trial;
use super::spec::TestSpec;
use super::spec::invariants::invariant;

/// The value of `--invariant` that stands for the invariants which the nodes declare.
pub(crate) const DECLARED: &str = "declared";

/// The value of `--vary` that stands for the settings which the nodes declare.
pub(crate) fn declared_settings() -> (String, String) {
    ("settings".to_owned(), DECLARED.to_owned())
}

impl TestSpec {
    pub(crate) fn has_declared_invariants(&self) -> bool {
        self.invariant.iter().any(|expression| expression == DECLARED)
    }

    fn has_declared_settings(&self) -> bool {
        self.vary.contains(&declared_settings())
    }

    /// Returns the declared settings that the user has not already given with `--set`, `--env` or `--vary`.
    pub(crate) fn free_settings(&self, declaration: &Declaration) -> Vec<(String, Vec<String>)> {
        let is_free = |key: &str| !self.has_value_for(key) && self.vary.iter().all(|(other, _)| other != key);
        declaration.settings.clone().into_iter().filter(|(key, _)| is_free(key)).collect()
    }
}

impl Trial {
    /// Starts the nodes and returns their declarations. Returns `None` if the nodes fail before they declare
    /// anything; the real runs will report that failure.
    pub(crate) fn declaration(&self) -> Option<Declaration> {
        let (liveness, inspection) = (Default::default(), Inspection::default());
        // Disable faults, because a swap during this run would add the next version's declarations.
        let (faults, adversary) = Default::default();
        let test = Test {
            time_limit_ns: 1,
            seed: Seed(1),
            liveness,
            inspection,
            faults,
            adversary,
            ..self.test.clone()
        };
        let run = self.run_as(&test, &mut |_| {}).run;
        // If the run aborted before any declaration, the declarations are unknown rather than empty, because
        // the nodes may start with another seed.
        let is_known = run.aborted.is_none() || run.declaration != Declaration::default();
        let mut declaration = is_known.then_some(run.declaration)?;
        // Keep only the settings and invariants that all versions declare. One version may reject another's
        // settings, or lack the state fields that another's invariants read.
        let mut alone = test.clone();
        alone.variation.versions = Default::default();
        let mut versions = self.subject.other_versions(&test);
        versions.extend((!versions.is_empty()).then(|| self.subject.clone()));
        for version in versions {
            let own = version.run(&alone, &mut |_| {}).run.declaration;
            declaration.settings.retain(|key, values| {
                values.retain(|value| own.settings.get(key).is_some_and(|own| own.contains(value)));
                !values.is_empty()
            });
            declaration.invariants.retain(|name, expression| own.invariants.get(name) == Some(expression));
        }
        Some(declaration)
    }

    /// Adds the declared invariants and settings to the test, if `spec` asks for them. Fails if the test
    /// needs node state and the nodes expose none.
    pub(super) fn apply_declaration(&mut self, spec: &TestSpec, known: Option<Declaration>) -> Result<()> {
        let is_wanted = spec.has_declared_invariants() || spec.has_declared_settings() || self.lacks_state();
        let needs_run = known.is_none() && is_wanted && self.subject.is_deterministic();
        let declaration = if needs_run { self.declaration() } else { known }.unwrap_or_default();
        if spec.has_declared_invariants() {
            let mut invariants = spec.invariants()?;
            // Check invariants only every few events if the nodes declared all of them. Invariants that the
            // user passed must be checked after every event.
            self.test.variation.samples_states = invariants.is_empty();
            for (name, expression) in &declaration.invariants {
                let declared = invariant(name, expression);
                invariants.push(declared.with_context(|| format!("the declaration of `{}`", quote(name)))?);
            }
            self.test.inspection.invariants = invariants.into();
        }
        if spec.has_declared_settings() {
            let strategies = &mut self.test.strategies;
            let is_environment = self.subject.capabilities().environment;
            let varied = if is_environment { &mut strategies.environment } else { &mut strategies.settings };
            varied.extend(spec.free_settings(&declaration));
        }
        ensure!(!self.lacks_state() || declaration.has_state, self.subject.why_no_state());
        Ok(())
    }

    /// Fails if `spec` asks for declared invariants, and the nodes declare none.
    pub(crate) fn check_declared_invariants(&self, spec: &TestSpec) -> Result<()> {
        ensure!(
            !spec.has_declared_invariants()
                || self.declaration().is_none_or(|declaration| !declaration.invariants.is_empty()),
            "--invariant declared: the nodes declare no invariant when they start; pass an expression instead"
        );
        Ok(())
    }

    fn lacks_state(&self) -> bool {
        let reads_state = self.test.inspection.looks() || !self.test.liveness.invariants.is_empty();
        reads_state && !self.subject.can_inspect()
    }
}
