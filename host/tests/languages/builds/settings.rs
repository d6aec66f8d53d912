//! A build has the settings of the native tools, and runs no file of the working directory.

use glomers_test_support::process::output_within;
use glomers_test_support::tools::with_language;

use super::project::Project;
use crate::support::{PATIENCE, new_project};

fn template(language: &str) -> Project {
    let project = Project::with(&[]);
    new_project(project.path("").parent().unwrap(), "node", language);
    project
}

#[test]
#[ignore = "suite: cpp"]
fn no_script_of_the_working_directory_runs() {
    with_language("cpp", |_| {
        let project = template("cpp");
        for module in ["ziglang", "nlohmann_json", "types", "runpy", "importlib", "sitecustomize", "venv"] {
            project.write(&format!("{module}.py"), "open('ran', 'w')");
        }
        let modules = format!(":.:{}", project.path("").display());
        for words in ["toolchains cpp --install", "doctor", "build"] {
            let output = output_within(project.host(words).env("PYTHONPATH", &modules), PATIENCE);
            assert!(output.status.success() && !project.path("ran").exists(), "{words}: {output:?}");
        }
    });
}

#[test]
#[ignore = "suite: go"]
fn a_go_plugin_gets_the_tags_of_goflags() {
    with_language("go", |_| {
        let project = template("go");
        project.write("tagged.go", "//go:build durable\n\npackage main\n\nvar _ = onlyWithTheTag");
        let output = output_within(project.host("build").env("GOFLAGS", "-race -tags=a,durable"), PATIENCE);
        assert!(String::from_utf8_lossy(&output.stderr).contains("onlyWithTheTag"), "{output:?}");
    });
}

/// A workspace whose member has its own configuration. Its compile error lists the settings that it got.
fn configured(target: &str) -> Project {
    let source = r#"
        #[cfg(all(nested, own, not(overridden), not(absent)))]
        compile_error!(concat!("got ", env!("WORD")));
        fn main() {}"#;
    Project::with(&[
        ("Cargo.toml", "[workspace]\nmembers = ['member']\nresolver = '3'"),
        (
            "member/Cargo.toml",
            &format!("[package]\nname = 'member'\nedition = '2024'\n{target}\npath = 'code.rs'"),
        ),
        ("member/code.rs", source),
        (
            ".cargo/config.toml",
            "include = ['../../first.toml', 'more/second.toml', { path = 'absent.toml', optional = true }]",
        ),
        ("../first.toml", "env.WORD = 'first'\ntarget.'cfg(unix)'.rustflags = '--cfg overridden'"),
        (".cargo/more/second.toml", "include = ['third.toml']\nenv.WORD = 'second'"),
        (".cargo/more/third.toml", "target.'cfg(unix)'.rustflags = '--cfg nested'"),
        ("member/.cargo/config.toml", "target.'cfg(all())'.rustflags = ['--cfg', 'own']"),
    ])
}

#[test]
#[ignore = "suite: rust rust-programs"]
fn cargos_configuration_applies_with_its_includes() {
    for (target, words) in
        [("[lib]\ncrate-type = ['cdylib']", "build member"), ("[[bin]]\nname = 'member'", "--program member")]
    {
        let project = configured(target);
        let mut cargo = std::process::Command::new("cargo");
        cargo
            .arg("check")
            .current_dir(project.path("member"))
            .env("CARGO_TARGET_DIR", project.path("target"));
        let native = output_within(&mut cargo, PATIENCE);
        assert!(String::from_utf8_lossy(&native.stderr).contains("error: got second"), "{native:?}");
        let text = project.run(words);
        assert!(text.contains("got second"), "{words}: {text}");

        project.write(".cargo/absent.toml", "target.'cfg(any(unix, windows))'.rustflags = '--cfg absent'");
        let text = project.run(words);
        assert!(!text.contains("got second"), "{words}: {text}");
    }
}
