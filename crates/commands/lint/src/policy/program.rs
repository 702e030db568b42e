//! Compiles the spec of one admission policy, and evaluates it as the API server does.

use std::collections::HashMap;
use std::sync::Arc;

use cel::{Context, Env, ExecutionError, Program, Value};
use serde::Deserialize;
use serde_json::Value as Json;

use super::threads;
use crate::error::Failure;

/// These lists follow the random order of a map. They are sorted, so that each run prints the same message.
const UNORDERED: [&str; 3] = ["valueErrors", "unknownAnnotations", "misplacedLabels"];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    pub(super) match_conditions: Vec<Rule>,
    variables: Vec<Rule>,
    mutations: Vec<Mutation>,
    validations: Vec<Rule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Rule {
    name: String,
    expression: String,
    message: String,
    message_expression: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Mutation {
    json_patch: Rule,
}

pub(super) struct Policy {
    conditions: Vec<Program>,
    variables: Vec<(String, Program)>,
    mutations: Vec<Program>,
    /// Each has a condition and a message.
    validations: Vec<(Program, Program)>,
}

impl Policy {
    pub(super) fn compile(env: &Env, spec: &Spec) -> Result<Self, Failure> {
        let literal = |rule: &Rule| Json::from(rule.message.as_str()).to_string();
        let expressions = |rules: &[Rule]| Vec::from_iter(rules.iter().map(|rule| rule.expression.clone()));

        // The parser takes most of the time of a small input, so all expressions are one job.
        let mut sources = [expressions(&spec.match_conditions), expressions(&spec.variables)].concat();
        sources.extend(spec.mutations.iter().map(|one| one.json_patch.expression.clone()));
        for rule in &spec.validations {
            sources.extend([rule.expression.clone(), rule.message_expression.clone().unwrap_or_else(|| literal(rule))]);
        }

        let programs = threads::map(&sources, |source| env.compile(source).ok()).ok_or(Failure::Evaluator)?;
        let mut programs = programs.into_iter().collect::<Option<Vec<_>>>().ok_or(Failure::Evaluator)?.into_iter();
        Ok(Self {
            conditions: programs.by_ref().take(spec.match_conditions.len()).collect(),
            variables: spec.variables.iter().map(|rule| rule.name.clone()).zip(programs.by_ref()).collect(),
            mutations: programs.by_ref().take(spec.mutations.len()).collect(),
            validations: std::iter::from_fn(|| programs.next().zip(programs.next())).collect(),
        })
    }

    /// Applies the mutations to `pod`. Returns the message of the first validation that fails.
    pub(super) fn apply(&self, settings: &Context<'_, '_>, pod: &mut Json) -> Result<Option<String>, Failure> {
        let mut context = settings.new_inner_scope();
        context.add_variable_from_value("object", to_cel(pod));

        for condition in &self.conditions {
            if !evaluate::<bool>(condition, &context)? {
                return Ok(None);
            }
        }

        self.define_variables(&mut context)?;
        for mutation in &self.mutations {
            let patch: json_patch::Patch = evaluate(mutation, &context)?;
            json_patch::patch(pod, &patch).map_err(Failure::evaluator)?;
        }

        for (condition, message) in &self.validations {
            if !evaluate::<bool>(condition, &context)? {
                return evaluate(message, &context).map(Some);
            }
        }

        Ok(None)
    }

    fn define_variables(&self, context: &mut Context<'_, '_>) -> Result<(), Failure> {
        for (name, program) in &self.variables {
            let mut value = match program.execute(context).map_err(Failure::from) {
                Ok(value) => value,
                // The API server computes a variable at its first use, so only a use may fail.
                Err(Failure::Evaluator) => continue,
                Err(limit) => return Err(limit),
            };
            if let Value::List(items) = &mut value
                && UNORDERED.contains(&name.as_str())
            {
                Arc::make_mut(items).sort_by(|a, b| a.partial_cmp(b).unwrap_or(std::cmp::Ordering::Equal));
            }

            context.add_variable_from_value(format!("variables.{name}"), value);
        }

        Ok(())
    }
}

/// The crate's own conversion makes a positive number unsigned, and CEL cannot add that to an `int`.
fn to_cel(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(value) => Value::Bool(*value),
        Json::Number(number) => number.as_i64().map_or(Value::Null, Value::Int),
        Json::String(text) => text.as_str().into(),
        Json::Array(items) => items.iter().map(to_cel).collect::<Vec<_>>().into(),
        Json::Object(map) => {
            map.iter().map(|(key, value)| (key.clone(), to_cel(value))).collect::<HashMap<_, _>>().into()
        }
    }
}

fn evaluate<T: serde::de::DeserializeOwned>(program: &Program, context: &Context<'_, '_>) -> Result<T, Failure> {
    let json = program.execute(context)?.json().map_err(Failure::evaluator)?;
    serde_json::from_value(json).map_err(Failure::evaluator)
}

impl From<ExecutionError> for Failure {
    fn from(error: ExecutionError) -> Self {
        match error {
            ExecutionError::IterationBudgetExceeded { .. } => Self::TooLarge,
            ExecutionError::Interrupted => Self::OutOfTime,
            _ => Self::Evaluator,
        }
    }
}
