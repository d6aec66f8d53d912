//! Starters: projects that reply to the requests of a challenge with placeholders, for a learner to fill in.
//! Each language has one skeleton, whose handlers are generated from the challenge's messages.

mod languages;
mod surroundings;
mod template;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_toolchains::project;
use serde_json::{Value, json};

use self::languages::{CARGO_TOML, GO_MOD, HOST_TOML, PACKAGE_JSON, Program, README, Skeleton, Source};
pub use self::surroundings::Surroundings;
use glomers_protocol::HOST;
use glomers_toolchains::Language;

use self::template::render;
use super::messages::{Field, Request};
use super::tasks::Lesson;
use super::wrap;
use crate::list::Challenge;

/// A starter that has been written.
pub struct Created {
    /// The starter's directory.
    pub dir: PathBuf,
    /// The file with the TODOs, relative to `dir`.
    pub handlers: &'static str,
    /// Whether the starter is a plugin, and not an ordinary program.
    pub is_plugin: bool,
    /// Whether the starter is a new Go module that the surrounding `go.work` has yet to list.
    pub needs_go_work_entry: bool,
}

/// The name of a starter's directory, unless the user chooses one.
pub fn default_name(challenge: &Challenge) -> String {
    format!("challenge-{}", challenge.id)
}

/// Writes a starter to a new directory. It is an ordinary program, unless `wants_plugin` is set or the
/// language has only plugins.
pub fn create(
    path: &Path,
    challenge: &Challenge,
    language: &Language,
    wants_plugin: bool,
) -> Result<Created> {
    let name = path.file_name().with_context(|| {
        let example = default_name(challenge);
        format!("{} does not name a new directory; pass a name such as {example}", path.display())
    })?;
    let skeleton = Skeleton::of(language.name);
    let values = values(challenge, skeleton, &package_name(&name.to_string_lossy(), challenge));
    match skeleton.program.as_ref().filter(|_| !wants_plugin) {
        Some(program) => create_program(path, language, program, values),
        None => create_plugin(path, language, skeleton.plugin, values),
    }
}

fn create_plugin(path: &Path, language: &Language, handlers: Source, mut values: Value) -> Result<Created> {
    values["plugin"] = true.into();
    values["handlers"] = handlers.0.into();
    let mut sources = vec![handlers, README, HOST_TOML];
    // Replace the SDK's `package.json`, whose script runs the echo test.
    sources.extend(["js", "ts"].contains(&language.name).then_some(PACKAGE_JSON));
    sources.extend(Skeleton::of(language.name).test);
    let dir = project::create_with(path, language, rendered(&sources, &values))?;
    Ok(Created { dir, handlers: handlers.0, is_plugin: true, needs_go_work_entry: false })
}

fn create_program(dir: &Path, language: &Language, program: &Program, mut values: Value) -> Result<Created> {
    let surroundings = Surroundings::of(dir);
    values["handlers"] = program.handlers.0.into();
    values["program"] = json!({
        "build": program.build,
        "executable": render(program.executable, &values).trim_end(),
        "own_workspace": surroundings.needs_own_cargo_workspace(),
    });
    let is_go_module = language.name == "go" && !surroundings.is_in_go_module();
    let mut sources = vec![program.handlers, README, HOST_TOML];
    sources.extend(program.library);
    sources.extend(values["service"].is_object().then_some(program.kv));
    sources.extend(is_go_module.then_some(GO_MOD));
    sources.extend((language.name == "rust").then_some(CARGO_TOML));
    let mut files = rendered(&sources, &values);
    files.push((".gitignore", format!("/store\n{}", program.ignored)));
    project::create_plain(dir, files)?;
    Ok(Created {
        dir: dir.to_owned(),
        handlers: program.handlers.0,
        is_plugin: false,
        needs_go_work_entry: is_go_module && surroundings.is_in_go_workspace(),
    })
}

fn rendered(sources: &[Source], values: &Value) -> Vec<(&'static str, String)> {
    sources.iter().map(|(path, text)| (*path, render(text, values))).collect()
}

/// Uses the directory's name as the package name, unless it is invalid for a package, as `3c` is.
fn package_name(directory: &str, challenge: &Challenge) -> String {
    let is_valid = directory.starts_with(|first: char| first.is_ascii_alphabetic())
        && directory.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_valid { directory.to_owned() } else { default_name(challenge) }
}

/// The values for the templates. The caller sets either `plugin` or `program`.
fn values(challenge: &Challenge, skeleton: &Skeleton, name: &str) -> Value {
    let lesson = Lesson::of(challenge);
    let service = lesson.service.map(|service| {
        let prefix = service.name().trim_end_matches("-kv");
        json!({"kv": prefix, "Kv": pascal_case(prefix), "KV": prefix.to_uppercase()})
    });
    let handlers =
        lesson.requests.iter().enumerate().map(|(index, request)| handler(request, index, skeleton));
    let first = lesson.requests[0].example().request;
    json!({
        "host": HOST.as_str(),
        "name": name,
        "id": challenge.id,
        "title": challenge.title,
        "task": wrap(lesson.task),
        "flags": challenge.flags,
        "service": service,
        "first": {"kind": lesson.requests[0].kind, "request": first, "python": first.replace("null", "None")},
        "lang": skeleton.language,
        "js": skeleton.language == "js",
        "ts": skeleton.language == "ts",
        "requests": Value::from_iter(handlers),
        "plugin": false,
        "program": false,
    })
}

fn handler(request: &Request, position: usize, skeleton: &Skeleton) -> Value {
    let example = request.example();
    let field = |(index, field): (usize, &Field)| {
        json!({
            "comma": if index == 0 { "" } else { ", " },
            "field": field.name,
            "Field": pascal_case(field.name),
            "type": (skeleton.type_of)(field.shape),
            "placeholder": skeleton.placeholder(field.shape),
        })
    };
    json!({
        "is_later": position > 0,
        "kind": request.kind,
        "Kind": pascal_case(request.kind),
        "meaning": wrap(request.meaning),
        "example": format!("request: {}\nreply:   {}", example.request, example.reply),
        "todo": request.todo,
        "has_fields": !request.fields.is_empty(),
        "fields": Value::from_iter(request.fields.iter().enumerate().map(field)),
        "result": request.result.as_ref().map(|result| field((0, result))),
    })
}

fn pascal_case(snake_case: &str) -> String {
    snake_case.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}
