use std::os::unix::fs::symlink;

use super::*;
use crate::backdating::Backdating;
use crate::files::write;

struct Tree(tempfile::TempDir);

impl Tree {
    fn new() -> Tree {
        Tree(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        dunce::canonicalize(self.0.path()).unwrap().join(name)
    }

    /// Replaces a file, and sets its modification time to `time`.
    fn save(&self, name: &str, text: &str, time: Duration) -> PathBuf {
        let next = self.path(name).with_file_name(".next");
        write(&next, text.as_bytes()).unwrap();
        fs::File::options()
            .write(true)
            .open(&next)
            .unwrap()
            .set_modified(SystemTime::UNIX_EPOCH + time)
            .unwrap();
        fs::rename(next, self.path(name)).unwrap();
        self.path(name)
    }
}

const LONG_AGO: Duration = Duration::from_secs(1000);

#[test]
fn an_edit_is_found_whatever_its_time_and_a_touch_is_only_a_save() {
    let tree = Tree::new();
    for time in [LONG_AGO / 2, LONG_AGO, watch::now() + LONG_AGO] {
        for text in ["one", "two"] {
            let file = tree.save("plugin.js", "one", LONG_AGO);
            let inputs = Inputs::from_iter([&file]).read_since(watch::now());
            assert_eq!(inputs.saved(), None);
            tree.save("plugin.js", text, time);
            assert_eq!((inputs.saved(), inputs.edited().count()), (Some(file), usize::from(text == "two")));
            assert_eq!(inputs.refreshed().read_since(watch::now()).saved(), None, "builds must not loop");
        }
    }
}

#[test]
fn a_file_that_was_saved_or_added_during_the_build_has_changed() {
    let tree = Tree::new();
    let (file, mut scan) = (tree.save("a.go", "", LONG_AGO), Inputs::default());
    scan.add_scan(&tree.path(""), &[".go"]);
    for inputs in [Inputs::from_iter([&file]), scan] {
        assert_eq!(inputs.saved(), None);
        assert_eq!(inputs.read_since(watch::now() - LONG_AGO).edited().next().as_ref(), Some(&file));
    }
}

#[test]
fn a_link_with_another_target_and_a_deleted_file_have_changed() {
    let tree = Tree::new();
    let [_, second] = ["one/a.js", "two/a.js"].map(|name| tree.save(name, name, LONG_AGO));
    symlink("one", tree.path("link")).unwrap();
    let inputs = Inputs::from_iter([tree.path("link/a.js")]).read_since(watch::now());
    fs::remove_file(tree.path("link")).unwrap();
    assert_eq!(inputs.edited().next(), Some(tree.path("link/a.js")));
    symlink("two", tree.path("link")).unwrap();
    assert_eq!(inputs.edited().next(), Some(second));
}

#[test]
fn the_fix_of_a_failure_may_be_a_new_file_near_a_mentioned_one() {
    let tree = Tree::new();
    for name in ["mine/plugin.js", "shared/index.js", "shared/deep/old.js", "other/a.js"] {
        tree.save(name, "", LONG_AGO);
    }
    ["mine/a", "mine/b"].iter().for_each(|cycle| symlink(".", tree.path(cycle)).unwrap());
    for (name, is_watched) in [
        ("shared/new.js", true),
        ("shared/deep/new.json", true),
        ("mine/table.txt", true),
        ("node_modules/dep/index.js", true),
        ("shared/node.log", false),
        ("shared/.#new.js", false),
        ("mine/plugin.js~", false),
        ("other/new.js", false),
    ] {
        let inputs = Inputs::after_failure(
            &tree.path("mine"),
            "Could not resolve \"dep\"\n    ../shared/index.js:1:24:",
        );
        let file = tree.save(name, "", LONG_AGO);
        assert_eq!(inputs.saved(), is_watched.then_some(file), "{name}");
    }
}

#[test]
fn a_compilers_cache_is_suspected_only_at_first_and_after_a_backdated_change() {
    let tree = Tree::new();
    let file = tree.save("lib.rs", "one", LONG_AGO);
    let is_suspected = || {
        let check = Backdating::check(tree.path("list"));
        (check.is_suspected(), check.finish(&Inputs::from_iter([&file]))).0
    };
    assert_eq!([is_suspected(), is_suspected()], [true, false]);
    for (time, expected) in [(LONG_AGO, true), (LONG_AGO * 2, true), (watch::now() + LONG_AGO, false)] {
        tree.save("lib.rs", "two", time);
        assert_eq!([is_suspected(), is_suspected()], [expected, false], "{time:?}");
    }
}
