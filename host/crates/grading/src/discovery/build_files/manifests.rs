//! Reads the build files that declare an executable in one place: .NET, Mix, Cabal, Dune, Zig and Make.

use super::{Commands, EntryPoint, between, literal};

pub(super) fn dotnet(entry: &EntryPoint<'_>) -> Option<Commands> {
    let file = entry.files(&["*.csproj", "*.fsproj"]).next()?;
    let is_executable = between(&file.text, "<OutputType>", "<")?.eq_ignore_ascii_case("exe");
    let name = literal(between(&file.text, "<AssemblyName>", "<").or(file.path.file_stem()?.to_str())?)?;
    let build = format!("dotnet build {} -o bin/node", literal(file.path.file_name()?.to_str()?)?);
    (is_executable && entry.is_alone_in(file.directory))
        .then(|| Commands::in_directory(file.directory, &format!("dotnet bin/node/{name}.dll"), &build))
}

pub(super) fn mix(entry: &EntryPoint<'_>) -> Option<Commands> {
    let file = entry.files(&["mix.exs"]).next()?;
    let options = file.text.split(['[', ']']).find(|list| list.contains("main_module:"))?;
    let is_renamed = options.contains("name:") || options.contains("path:");
    let start = format!("./{}", literal(between(&file.text, "app: :", ",")?)?);
    (!is_renamed && entry.is_alone_in(file.directory))
        .then(|| Commands::in_directory(file.directory, &start, "mix deps.get && mix escript.build"))
}

pub(super) fn cabal(entry: &EntryPoint<'_>) -> Option<Commands> {
    let file = entry.files(&["*.cabal"]).next()?;
    let name = file.text.split("\nexecutable ").skip(1).find_map(|stanza| {
        let (name, rest) = stanza.split_once('\n')?;
        let lines = rest.lines().take_while(|line| !line.starts_with(char::is_alphabetic));
        let field =
            |key| lines.clone().flat_map(str::split_whitespace).skip_while(|word| *word != key).nth(1);
        let directory = file.directory.join(field("hs-source-dirs:").unwrap_or(".").trim_end_matches(','));
        (directory.join(field("main-is:")?) == entry.path).then_some(literal(name.trim())?)
    })?;
    let (start, build) = match entry.is_below(&["stack.yaml"]) {
        true => (format!("stack exec {name}"), "stack build".to_owned()),
        false => (format!("\"$(cabal list-bin -v0 exe:{name})\""), format!("cabal build exe:{name}")),
    };
    Some(Commands::in_directory(file.directory, &start, &build))
}

pub(super) fn dune(entry: &EntryPoint<'_>) -> Option<Commands> {
    let (file, project) = (entry.files(&["dune"]).next()?, entry.files(&["dune-project"]).last()?);
    let lists = file.text.split("(executable").skip(1);
    let lists = lists.filter_map(|stanza| between(stanza, "(names", ")").or(between(stanza, "(name", ")")));
    lists
        .flat_map(str::split_whitespace)
        .find(|name| file.directory.join(format!("{name}.ml")) == entry.path)?;
    let executable = entry.path.strip_prefix(project.directory).ok()?.with_extension("exe");
    let start = format!("_build/default/{}", literal(executable.to_str()?)?);
    Some(Commands::in_directory(project.directory, &start, "dune build"))
}

pub(super) fn zig(entry: &EntryPoint<'_>) -> Option<Commands> {
    let file = entry.files(&["build.zig"]).next()?;
    let name = file.text.split(';').find_map(|statement| {
        let (declaration, options) = statement.split_once("addExecutable(")?;
        let is_installed =
            file.mentions(&[&format!("installArtifact({})", between(declaration, "const ", "=")?)]);
        let is_entry = options.split('"').any(|text| file.directory.join(text) == entry.path);
        let name = between(options, ".name =", ",")?.strip_prefix('"')?.strip_suffix('"')?;
        literal(name).filter(|_| is_installed && is_entry)
    })?;
    Some(Commands::in_directory(file.directory, &format!("zig-out/bin/{name}"), "zig build"))
}

/// The commands for a Makefile rule that links its target directly from the entry point.
pub(super) fn make(entry: &EntryPoint<'_>) -> Option<Commands> {
    let file = entry.files(&["Makefile", "makefile"]).next()?;
    let rules = file.text.replace("\\\n", " ").replace("\n\t", " ");
    let target = rules.lines().find_map(|rule| {
        let (target, rest) = rule.split_once(':')?;
        let (target, words) = (literal(target.trim())?, rest.split_whitespace().collect::<Vec<_>>());
        let writes_target = words.windows(2).any(|pair| pair == ["-o", "$@"] || pair == ["-o", target]);
        let reads_entry = words.iter().any(|word| file.directory.join(word) == entry.path);
        (writes_target && reads_entry && !words.contains(&"-c") && !target.ends_with(".o")).then_some(target)
    })?;
    Some(Commands::in_directory(file.directory, &format!("./{target}"), &format!("make {target}")))
}
