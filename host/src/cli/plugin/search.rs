//! Finds the component or the project that `--plugin` names, and builds nothing.

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use glomers_campaign::subject::plugin::is_bare_name;
use glomers_protocol::HOST;
use glomers_toolchains::program::is_program;
use glomers_toolchains::{
    existing_component, from_here, is_project, is_superseded, plugins_at, plugins_named, source_of,
};

use super::missing::{ambiguous, missing_path, not_built, unknown_name};
use super::order::{Kind, Place, is_node, places};
use crate::cli::bundled::{self, is_source as is_bundled};
use crate::cli::program;
use crate::cli::terminal::note_once;

/// The result of a search for a plugin.
pub(in crate::cli) enum Location {
    /// A component that was given by its path, or that has no sources.
    File(PathBuf),
    /// The sources of a plugin that was given by its name, and its component if it has been built.
    Named { source: PathBuf, component: Option<PathBuf> },
    /// A project that was given by its directory.
    Directory(PathBuf),
}

impl Location {
    pub fn path(&self) -> &Path {
        let (Location::File(path) | Location::Named { source: path, .. } | Location::Directory(path)) = self;
        path
    }
}

/// Whether `plugin` is a name, as opposed to a path.
pub(in crate::cli) fn is_name(plugin: &str) -> bool {
    is_bare_name(plugin) && ![".", ".."].contains(&plugin)
}

/// Searches for a plugin. The error says how to get a missing one.
pub(in crate::cli) fn locate(plugin: &str) -> Result<Location> {
    if !is_name(plugin) {
        return locate_path(plugin);
    }
    match locate_names(&[plugin], |_, _| true)? {
        Some(found) => Ok(found),
        None => program::refuse_as_plugin(Path::new(plugin)).and_then(|()| Err(unknown_name(plugin))),
    }
}

/// The first wanted plugin with one of these names. `is_wanted` gets the name, and a directory or a component.
pub(in crate::cli) fn locate_names(names: &[&str], is_wanted: fn(&str, &Path) -> bool) -> Found {
    let places = places();
    for (place, name) in places.iter().flat_map(|place| names.iter().map(move |name| (place, name))) {
        let is_around =
            |it: &&Place| matches!(it.kind, Kind::Repository(_)) && place.dir.starts_with(&it.dir);
        let query = Query { name, is_wanted: &|path| is_wanted(name, path) };
        if let Some(found) = query.look_up(place, [place].into_iter().chain(&places).find(is_around))? {
            return Ok(Some(found));
        }
    }
    let carried = |name: &&str| bundled::find(name).map(|it| it.filter(|it| is_wanted(name, it))).transpose();
    Ok(names.iter().find_map(carried).transpose()?.map(Location::File))
}

type Found = Result<Option<Location>>;

struct Query<'a> {
    name: &'a str,
    is_wanted: &'a dyn Fn(&Path) -> bool,
}

impl Query<'_> {
    fn look_up(&self, place: &Place, repository: Option<&Place>) -> Found {
        let (name, plugins) = (self.name, place.plugins());
        let file =
            Some(plugins.join(format!("{name}.wasm"))).filter(|it| it.is_file() && (self.is_wanted)(it));
        let nearby = match place.kind {
            Kind::Temporary => return Ok(file.map(Location::File)),
            Kind::Repository(_) => return self.choose(self.in_repository(place), None),
            _ => Vec::from_iter(plugins_at(&plugins, name).into_iter().filter(|dir| (self.is_wanted)(dir))),
        };
        let is_own = |dir: &&PathBuf| !is_bundled(dir) && (is_project(dir) || !is_program(dir));
        let own = Vec::from_iter(nearby.iter().filter(is_own).cloned());
        if !own.is_empty() {
            return self
                .choose(own, file.filter(|it| !is_bundled(&nearby[0]) && !is_superseded(it, &nearby[0])));
        }
        // A bundled plugin, a program or a leftover file must not hide a plugin further down.
        let deeper = match repository {
            Some(repository) if file.is_some() || !nearby.is_empty() => self.in_repository(repository),
            None if nearby.is_empty() => plugins_named(&plugins, name, &|_| true),
            _ => Vec::new(),
        };
        match (deeper.first(), file, nearby.first()) {
            (Some(source), file, other) => {
                self.choose(deeper.clone(), file.filter(|it| other.is_none() && !is_superseded(it, source)))
            }
            (None, _, Some(source)) if is_bundled(source) => {
                let component = Some(source.with_extension("wasm")).filter(|file| file.is_file());
                Ok(Some(Location::Named { source: source.clone(), component }))
            }
            (None, None, Some(dir)) => program::refuse_as_plugin(from_here(dir).as_ref()).map(|()| None),
            (None, Some(file), _) if is_project(&place.dir) => bail!(
                "{0} is not rebuilt, because its project has another name; pass the project's directory, or {0}",
                from_here(&file)
            ),
            (None, file, _) => Ok(file.map(Location::File)),
        }
    }

    fn choose(&self, mut sources: Vec<PathBuf>, file: Option<PathBuf>) -> Found {
        sources.dedup_by_key(|source| dunce::canonicalize(source).ok());
        if sources.len() > 1 {
            return Err(ambiguous(self.name, &sources));
        }
        let component = file.or_else(|| existing_component(sources.first()?));
        Ok(sources.pop().map(|source| Location::Named { source, component }))
    }

    /// The plugins of a name in a repository that are nearest to the user.
    fn in_repository(&self, place: &Place) -> Vec<PathBuf> {
        let Place { dir: root, kind: Kind::Repository(user) } = place else { return Vec::new() };
        let is_hosts = |dir: &Path| {
            (dir.ends_with("host") || dir.ends_with("guest-sdk"))
                && dir.parent().is_some_and(bundled::is_own_checkout)
        };
        let mut found = plugins_named(root, self.name, &|dir| !is_hosts(dir) && !is_bundled(dir));
        found.retain(|dir| (self.is_wanted)(dir));
        let nearest = user.ancestors().find(|above| found.iter().any(|dir| dir.starts_with(above)));
        found.retain(|dir| nearest.is_some_and(|nearest| dir.starts_with(nearest)));
        found
    }
}

fn locate_path(plugin: &str) -> Result<Location> {
    let (path, mut tried, mut unbuilt) = (Path::new(plugin), Vec::<PathBuf>::new(), None);
    let is_component = path.extension().is_some_and(|ending| ending == "wasm");
    for (kind, candidate) in places().iter().filter_map(|it| Some((&it.kind, it.resolve(path)?))) {
        // A bundled plugin never replaces a project that is not built.
        if unbuilt.is_some() && (*kind == Kind::AboveExecutable || is_bundled(&candidate.with_extension("")))
        {
            break;
        } else if *kind == Kind::AboveExecutable {
            // Only a node may not know the user's directory. If that has `plugins`, a missing file in it is an error.
            if !is_node() || path.starts_with("plugins") && tried[0].parent().is_some_and(Path::is_dir) {
                break;
            } else if candidate.is_file() {
                let file = candidate.display();
                note_once(format!(
                    "there is no {plugin} here, so using {file}, which is above the {HOST} executable"
                ));
            }
        } else if is_project(&candidate) {
            return Ok(Location::Directory(candidate));
        } else if !is_component {
            program::refuse_as_plugin(from_here(&candidate).as_ref())?;
        }
        if candidate.is_file() {
            return Ok(Location::File(from_here(&candidate).into()));
        }
        match source_of(&candidate).filter(|_| is_component && *kind != Kind::Temporary) {
            Some(source) if is_bundled(&source) => return Ok(Location::Named { source, component: None }),
            Some(source) => _ = unbuilt.get_or_insert(not_built(plugin, &source)),
            None => tried.push(candidate),
        }
    }
    Err(unbuilt.unwrap_or_else(|| missing_path(plugin, &tried)))
}

/// A directory as a value of `--plugin`.
pub(in crate::cli) fn as_argument(source: &Path) -> String {
    match from_here(source) {
        path if is_name(&path) => format!("./{path}"),
        path => path,
    }
}
