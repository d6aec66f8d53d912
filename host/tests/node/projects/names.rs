//! Which plugin a name means in a repository, and where a directory's component goes.

use std::fs;

use glomers_test_support::process::output;
use glomers_toolchains::component_of;

use super::Repository;
use super::commands::{TEST, WRONG};

impl Repository {
    fn rename(&self, from: &str, to: &str) {
        fs::create_dir_all(self.path(to).parent().unwrap()).unwrap();
        fs::rename(self.path(from), self.path(to)).unwrap();
    }
}

#[test]
fn a_name_means_the_nearest_plugin_of_the_repository_and_the_verdict_names_it() {
    let repository = Repository::new(WRONG);
    repository.write(".git/HEAD", "");
    repository.write("docs/index", "");
    repository.rename("echo", "rust/cmd/01");
    let test = |directory| repository.run(directory, &format!("{TEST} --plugin echo"));
    let assert_ran = |directory| {
        let (status, text) = test(directory);
        assert!(
            status == 1 && text.lines().any(|it| it.contains("tested: ") && it.ends_with("/cmd/01")),
            "{text}"
        );
    };
    // Neither another worktree nor the component from before a move gets in the way.
    repository.write("branch/.git", "gitdir: ../.git/worktrees/branch");
    repository.write("branch/echo/plugin.c", "");
    repository.write("plugins/echo.wasm", "");
    fs::File::open(repository.path("plugins/echo.wasm"))
        .unwrap()
        .set_modified(std::time::UNIX_EPOCH)
        .unwrap();
    assert_ran("");
    fs::remove_dir_all(repository.path("plugins")).unwrap();
    ["", "docs"].into_iter().for_each(assert_ran);

    repository.write("c/echo/plugin.c", "");
    let (status, text) = test("");
    assert!(status == 254 && text.contains("c/echo, rust/cmd/01"), "{text}");
    assert_ran("rust");

    // Neither an installed package nor an ordinary program is the user's plugin.
    repository.rename("rust", "node_modules");
    repository.rename("c/echo/plugin.c", "c/echo/go.mod");
    let (status, text) = test("");
    assert!(status == 0 && text.contains("tested: echo (bundled)"), "{text}");
}

#[test]
fn the_former_name_of_a_plugin_is_refused() {
    let repository = Repository::built("echo");
    repository.write("echo/Cargo.toml", "[package]\nname = 'parrot'\n[lib]\ncrate-type = ['cdylib']");
    repository.rename("echo", "parrot");
    for name in ["echo", "parrot"] {
        let (status, text) = repository.run("parrot", &format!("{TEST} --plugin {name}"));
        assert!(
            if name == "echo" { status == 254 && text.contains("is not rebuilt") } else { status == 0 },
            "{text}"
        );
    }
}

#[test]
fn every_kind_of_verdict_names_the_code() {
    let repository = Repository::new(WRONG);
    let tests = ["", " --seeds 2 --no-shrink"].map(|flags| format!("{TEST}{flags}"));
    let others = [
        "shrink store/latest",
        "test --schedule store/latest/schedule.json",
        "hunt -w echo --runs 1",
        "challenges 1",
    ];
    for command in tests.iter().map(String::as_str).chain(others) {
        let (_, text) = repository.run("", &format!("{command} --plugin echo"));
        assert!(text.contains("tested: ./echo\n"), "{command}: {text}");
    }
}

#[test]
fn no_two_directories_share_a_component_and_none_is_outside_the_repository() {
    let place = Repository::new("echo");
    place.write("plugins/git/.git/HEAD", "");
    let expected = [
        ("plugins/git", "plugins/git"),
        ("plugins/alone", "plugins/alone"),
        ("plugins/git/plugins/a", "plugins/git"),
        ("plugins/git/plugins/lang/b", "plugins/git"),
        ("plugins/git/plugins/lang/a", "plugins/git/plugins/lang/a"),
        ("plugins/git/plugins/js/a", "plugins/git/plugins/js/a"),
        ("plugins/git/plugins/git", "plugins/git/plugins/git"),
    ];
    expected.iter().for_each(|(dir, _)| place.write(&format!("{dir}/plugin.js"), ""));
    for (dir, root) in expected {
        assert_eq!(
            component_of(&place.path(dir)).unwrap().parent().unwrap(),
            place.path(root).join("plugins"),
            "{dir}"
        );
    }
}

#[test]
fn worktrees_in_a_folder_called_plugins_leave_its_files_alone() {
    let place = Repository::new("echo");
    place.write("plugins/main.wasm", "unrelated");
    place.write("plugins/main/.git", "gitdir: ../../.git/worktrees/main");
    place.write("plugins/main/plugin.js", "");
    assert_eq!(glomers_toolchains::existing_component(&place.path("plugins/main")), None);
}

#[test]
fn a_build_follows_no_link_out_of_its_repository() {
    for (target, is_inside) in [("outside", false), ("echo/inside", true)] {
        let repository = Repository::new("echo");
        repository.write("echo/.git/HEAD", "");
        repository.write(&format!("{target}/echo.wasm"), "unrelated");
        std::os::unix::fs::symlink(repository.path(target), repository.path("echo/plugins")).unwrap();
        let (status, text) = repository.run("echo", "build");
        let is_kept = fs::read(repository.path(target).join("echo.wasm")).unwrap() == b"unrelated";
        assert_eq!((status == 0, is_kept), (is_inside, !is_inside), "{text}");
    }
}

#[test]
fn a_member_of_a_workspace_has_its_component_in_both_places() {
    let repository = Repository::new("echo");
    repository.write("Cargo.toml", "[workspace]\nmembers = ['echo']");
    repository.write("echo/locate-project", r#"cd ..; echo "$PWD/Cargo.toml""#);
    repository.write("build", "cd echo; . ./build");
    assert_eq!(repository.run("echo", "build").0, 0);
    let [own, shared] =
        ["echo/plugins/echo.wasm", "plugins/echo.wasm"].map(|it| fs::read(repository.path(it)).unwrap());
    assert!(own == shared);
}

#[test]
fn a_moved_plugin_gets_its_sdk_back_inside_and_outside_its_repository() {
    for (language, reference, file) in
        [("rust", "Cargo.toml", "Cargo.toml"), ("go", "go.mod", "node.go"), ("python", "", "node.py")]
    {
        let place = Repository::new("echo");
        place.write("git/.git/HEAD", "");
        assert_eq!(place.run("git", &format!("new 3c --lang {language}")).0, 0);
        for (from, to) in [("git/3c", "git/a/b/3c"), ("git/a/b/3c", "x/y/z/3c")] {
            place.rename(from, to);
            let has_advice = || place.run(to, "build").1.contains("run `host new .`");
            assert!(has_advice(), "{language} in {to}");
            let (status, text) = place.run(to, "new .");
            assert!(status == 0 && !has_advice(), "{text}");
            let manifest = fs::read_to_string(place.path(to).join(reference)).unwrap_or_default();
            let sdk = manifest.split(['"', ' ', '\n']).find(|word| word.contains("./")).unwrap_or("glomers");
            let sdk = place.path(to).join(sdk).join(file).canonicalize().unwrap();
            assert_eq!(sdk.starts_with(place.path("git/.glomers")), to.starts_with("git"));
        }
    }
}

#[test]
fn a_moved_member_stays_in_its_workspace() {
    let place = Repository::new("echo");
    place.write("Cargo.toml", "[workspace]\n");
    place.run("", "new 03-broadcast --lang rust");
    place.rename("03-broadcast", "nodes/03-broadcast");
    place.run("", "new .");
    let mut cargo = place.command(env!("CARGO"), "nodes/03-broadcast");
    let listed = output(cargo.args(["metadata", "--no-deps", "--format-version=1"]));
    assert!(listed.status.success(), "{listed:?}");
    assert!(
        component_of(&place.path("nodes/03-broadcast"))
            .unwrap()
            .ends_with("03-broadcast/plugins/03-broadcast.wasm")
    );
}

#[test]
fn a_new_member_needs_a_name_that_its_workspace_lacks() {
    let place = Repository::new("echo");
    place.write("Cargo.toml", "[workspace]\n");
    let new =
        |path: &str| output(place.host("", &format!("new {path} --lang rust")).env("CARGO", env!("CARGO")));
    for name in ["counter", "3c"] {
        assert!(new(&format!("a/{name}")).status.success());
        let manifest = fs::read(place.path("Cargo.toml")).unwrap();
        let refused = new(&format!("b/{name}"));
        let message = String::from_utf8(refused.stderr).unwrap();
        assert!(
            !refused.status.success() && message.contains(&format!("in a/{name} is already")),
            "{message}"
        );
        assert!(!place.path("b").exists() && fs::read(place.path("Cargo.toml")).unwrap() == manifest);
    }
    assert!(new("b/g-counter").status.success());
    let listed =
        output(place.command(env!("CARGO"), "").args(["metadata", "--no-deps", "--format-version=1"]));
    assert!(listed.status.success(), "{listed:?}");
}
