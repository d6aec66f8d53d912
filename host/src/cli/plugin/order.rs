//! The places in which a plugin is looked up, in one ordered list.

use std::env;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use glomers_protocol::repository;

use crate::cli::bundled::is_own_checkout;

/// Set if the user may be somewhere other than the working directory.
static USER_DIRECTORIES: OnceLock<Vec<PathBuf>> = OnceLock::new();

/// A directory in the search order.
pub(super) struct Place {
    pub dir: PathBuf,
    pub kind: Kind,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Kind {
    /// A directory of the user's, or `$GLOMERS_PLUGINS`. Any relative path starts there.
    Start,
    /// `$GLOMERS_PLUGINS`, as a directory that holds components itself.
    Components,
    /// A directory above the user's. Only its `plugins` counts for a path.
    Parent,
    /// The root of a repository, for names at any depth. The nearest one to this directory wins.
    Repository(PathBuf),
    /// The working directory, if it is not the user's. Anyone can put a project into the temporary directory,
    /// so a name finds only components there.
    Temporary,
    AboveExecutable,
}

impl Place {
    /// The directory in which a name is a component.
    pub fn plugins(&self) -> PathBuf {
        if self.kind == Kind::Components { self.dir.clone() } else { self.dir.join("plugins") }
    }

    /// Where a relative path leads from here, if this place applies to it.
    pub fn resolve(&self, path: &Path) -> Option<PathBuf> {
        match self.kind {
            Kind::Start | Kind::Temporary | Kind::AboveExecutable => Some(self.dir.join(path)),
            Kind::Components | Kind::Parent => Some(self.plugins().join(path.strip_prefix("plugins").ok()?)),
            Kind::Repository(_) => None,
        }
    }
}

/// Makes all searches of this process start in these absolute directories, instead of the working directory.
#[cfg(unix)]
pub(in crate::cli) fn search_from(directories: Vec<PathBuf>) {
    USER_DIRECTORIES.get_or_init(|| directories);
}

/// Whether this process is a node on standard input and output.
pub(super) fn is_node() -> bool {
    USER_DIRECTORIES.get().is_some()
}

pub(super) fn plugins_dir() -> Option<PathBuf> {
    env::var_os("GLOMERS_PLUGINS").map(PathBuf::from)
}

pub(super) fn places() -> Vec<Place> {
    let here = env::current_dir().unwrap_or_default();
    let user = USER_DIRECTORIES.get().cloned().unwrap_or_else(|| vec![here.clone()]);
    list(&user, &here, plugins_dir(), &env::current_exe().unwrap_or_default())
}

fn list(user: &[PathBuf], here: &Path, configured: Option<PathBuf>, executable: &Path) -> Vec<Place> {
    let (place, mut places) = (|dir: &Path, kind| Place { dir: dir.to_owned(), kind }, Vec::new());
    for start in user {
        // A directory above the executable comes last, unless the user is there.
        let is_there = *start == user[0] || env::var_os("PWD").is_some_and(|shell| *start == shell);
        let is_users = |dir: &Path| is_there || !executable.starts_with(dir);
        // The directory of a script that has entered the user's may hold other repositories.
        let root = root_around(start).filter(|_| start == here || user[0] != here);
        places.extend(is_users(start).then(|| place(start, Kind::Start)));
        for dir in configured.iter().map(|dir| start.join(dir)) {
            let mut kinds = [Kind::Start, Kind::Components];
            kinds.rotate_left(dir.ends_with("plugins").into());
            places.extend(kinds.map(|kind| place(&dir, kind)));
        }
        for dir in start.ancestors() {
            places.extend((dir != start && is_users(dir)).then(|| place(dir, Kind::Parent)));
            places
                .extend((root.as_deref() == Some(dir)).then(|| place(dir, Kind::Repository(start.clone()))));
        }
    }
    if !user.iter().any(|dir| dir == here) {
        places.retain(|place| place.dir != here);
        places.push(place(here, Kind::Temporary));
    }
    places.extend(executable.ancestors().skip(1).map(|dir| place(dir, Kind::AboveExecutable)));
    places
}

/// The repository around `dir`, or else `dir` itself, unless unrelated projects are below it.
fn root_around(dir: &Path) -> Option<PathBuf> {
    let general = [env::home_dir(), Some(env::temp_dir()), Some("/tmp".into())].into_iter().flatten();
    let is_general = general.flat_map(dunce::canonicalize).any(|general| general.starts_with(dir));
    let checkout = || dir.ancestors().find(|above| is_own_checkout(above));
    repository::root_of(dir).or_else(|| checkout().or((!is_general).then_some(dir)).map(Path::to_owned))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(path: &str, here: &str) -> Vec<String> {
        let places = list(&["/w/x".into()], here.as_ref(), Some("/p".into()), "/a/target/host".as_ref());
        places.iter().filter_map(|place| Some(place.resolve(path.as_ref())?.display().to_string())).collect()
    }

    #[test]
    fn a_file_in_plugins_is_also_tried_in_the_parents() {
        let expected = [
            "/w/x/plugins",
            "/p/plugins",
            "/p",
            "/w/plugins",
            "/plugins",
            "/a/target/plugins",
            "/a/plugins",
            "/plugins",
        ];
        assert_eq!(tried("plugins/x.wasm", "/w/x"), expected.map(|dir| format!("{dir}/x.wasm")));
    }

    #[test]
    fn a_callers_directory_is_searched_in_depth_only_if_the_node_was_moved() {
        for (here, expected) in [("/w/x", 1), ("/t", 2)] {
            let places = list(&["/w/x".into(), "/w".into()], here.as_ref(), None, "/a/host".as_ref());
            assert_eq!(places.iter().filter(|it| matches!(it.kind, Kind::Repository(_))).count(), expected);
        }
    }

    #[test]
    fn the_temporary_directory_follows_the_users() {
        let expected = ["/w/x", "/p", "/t", "/a/target", "/a", ""];
        assert_eq!(tried("y/x.wasm", "/t"), expected.map(|dir| format!("{dir}/y/x.wasm")));
    }
}
