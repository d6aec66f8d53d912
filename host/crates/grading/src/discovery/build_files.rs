//! Suggests the commands of a native program, from the build file that lies above its source.

use std::fs;
use std::path::Path;

use glomers_campaign::trial::spec::shell::{quoted, quoted_path};
use glomers_toolchains::from_here;

/// A build tool.
struct Tool {
    /// The extensions of the sources that it builds. An empty list stands for all.
    extensions: &'static [&'static str],
    /// The names of its files. `*` at the start stands for any stem.
    files: &'static [&'static str],
    /// `{name}` is the name of the project.
    command: &'static str,
    build: &'static str,
}

const fn tool(
    extensions: &'static [&'static str],
    files: &'static [&'static str],
    command: &'static str,
    build: &'static str,
) -> Tool {
    Tool { extensions, files, command, build }
}

const JVM: &[&str] = &["java", "kt", "scala", "clj", "groovy"];
const C: &[&str] = &["c", "cc", "cpp", "cxx", "zig"];
const BEAM: &[&str] = &["ex", "exs", "erl"];
const GRADLE: &[&str] = &["build.gradle.kts", "build.gradle", "settings.gradle.kts", "settings.gradle"];

/// Where a directory has several, the first counts.
const TOOLS: &[Tool] = &[
    tool(JVM, GRADLE, "java -jar build/libs/{name}.jar", "gradle -q jar"),
    tool(JVM, &["pom.xml"], "java -jar target/{name}.jar", "mvn -q package"),
    tool(JVM, &["build.sbt"], "java -jar target/scala-*/*assembly*.jar", "sbt assembly"),
    tool(JVM, &["build.mill", "build.sc"], "java -jar out/assembly.dest/out.jar", "mill assembly"),
    tool(JVM, &["project.clj"], "java -jar target/*-standalone.jar", "lein uberjar"),
    tool(JVM, &["deps.edn"], "clojure -M -m {name}.core", ""),
    tool(JVM, &["bb.edn"], "bb -m {name}.core", ""),
    tool(&["cs", "fs"], &["*.csproj", "*.fsproj"], "dotnet out/{name}.dll", "dotnet publish -o out"),
    tool(C, &["build.zig"], "zig-out/bin/{name}", "zig build"),
    tool(C, &["CMakeLists.txt"], "build/{name}", "cmake -B build && cmake --build build"),
    tool(C, &["meson.build"], "build/{name}", "meson setup build && meson compile -C build"),
    tool(&["hs"], &["stack.yaml"], "stack exec {name}", "stack build"),
    tool(&["hs"], &["*.cabal"], "cabal run -v0", "cabal build"),
    tool(&["ml"], &["dune-project"], "_build/default/bin/main.exe", "dune build"),
    tool(&["swift"], &["Package.swift"], ".build/release/{name}", "swift build -c release"),
    tool(
        &["gleam"],
        &["gleam.toml"],
        "build/erlang-shipment/entrypoint.sh run",
        "gleam export erlang-shipment",
    ),
    tool(BEAM, &["mix.exs"], "./{name}", "mix escript.build"),
    tool(BEAM, &["rebar.config"], "_build/default/bin/{name}", "rebar3 escriptize"),
    tool(&["cr"], &["shard.yml"], "bin/{name}", "shards build"),
    tool(&["nim"], &["*.nimble"], "./{name}", "nimble build"),
    tool(&[], &["Makefile", "makefile"], "./{name}", "make"),
];

/// Scripts that run a tool in the version that the project wants.
const WRAPPERS: [(&str, &str); 3] = [("gradle", "gradlew"), ("mvn", "mvnw"), ("mill", "mill")];

/// The command that starts a node, and the one that builds it or nothing, for the project around `source`. They run in the working
/// directory. `root` is the outermost directory that may belong to the project.
pub(super) fn commands(source: &Path, root: &Path) -> Option<(String, String)> {
    let extension = source.extension()?.to_str()?;
    let tools =
        || TOOLS.iter().filter(|tool| tool.extensions.is_empty() || tool.extensions.contains(&extension));
    let above = || source.ancestors().skip(1).take_while(|directory| directory.starts_with(root));
    let (directory, tool, file) = above()
        .find_map(|directory| tools().find_map(|tool| Some((directory, tool, tool.file_in(directory)?))))?;
    let text = fs::read_to_string(directory.join(&file)).unwrap_or_default();
    let (command, build) = match tool.files == GRADLE {
        true if text.contains("shadow") => ("java -jar build/libs/*-all.jar", "gradle -q shadowJar"),
        true if text.contains("application") => ("build/install/{name}/bin/{name}", "gradle -q installDist"),
        _ => (tool.command, tool.build),
    };
    let wrapper = WRAPPERS.iter().find_map(|(program, script)| {
        let arguments = build.strip_prefix(program)?;
        let depth = directory
            .ancestors()
            .take_while(|above| above.starts_with(root))
            .position(|above| above.join(script).is_file())?;
        Some(format!("{}{script}{arguments}", if depth == 0 { "./".to_owned() } else { "../".repeat(depth) }))
    });
    let place = from_here(directory);
    let inside = |line: String| match place == "." || line.is_empty() {
        true => line,
        false => format!("cd {} && {line}", quoted_path(&place)),
    };
    let command = command.replace("{name}", &quoted(&name_of(tool, directory, &file)));
    Some((inside(command), inside(wrapper.unwrap_or_else(|| build.to_owned()))))
}

impl Tool {
    fn file_in(&self, directory: &Path) -> Option<String> {
        let entries = fs::read_dir(directory).ok()?.flatten();
        let names: Vec<_> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
        let matches = |pattern: &str, name: &str| {
            pattern.strip_prefix('*').map_or(name == pattern, |end| name.ends_with(end))
        };
        self.files
            .iter()
            .find_map(|pattern| names.iter().filter(|name| matches(pattern, name)).min().cloned())
    }
}

/// The likely name of a project's output: the one in Gradle's settings, the stem of its project file, or its directory's.
fn name_of(tool: &Tool, directory: &Path, file: &str) -> String {
    let settings = GRADLE.iter().find_map(|name| {
        let text = fs::read_to_string(directory.join(name)).ok()?;
        Some(text.split_once("rootProject.name")?.1.split(['"', '\'']).nth(1)?.to_owned())
    });
    let stem =
        if tool.files[0].starts_with('*') { Path::new(file).file_stem() } else { directory.file_name() };
    settings.unwrap_or_else(|| stem.unwrap_or_default().to_string_lossy().into_owned())
}
