//! Reads Gradle's and Maven's files. A plain JAR lacks its dependencies and its main class, so a project
//! needs a plugin that packages them.

use super::{BuildFile, Commands, EntryPoint, between, literal};

/// The commands that build and run the start script of Gradle's `application` plugin.
pub(super) fn gradle(entry: &EntryPoint<'_>) -> Option<Commands> {
    let file = entry.files(&["build.gradle.kts", "build.gradle"]).next()?;
    let is_application = file.mentions(&["application"]) && starts(&file, entry);
    if !is_application || file.mentions(&["applicationName", "multiplatform", "buildDir"]) {
        return None;
    }
    let settings = entry.files(&["settings.gradle.kts", "settings.gradle"]).next();
    let own_settings = settings.as_ref().filter(|settings| settings.directory == file.directory);
    let name =
        literal(match own_settings.and_then(|settings| settings.text.split_once("rootProject.name")) {
            Some((_, rest)) => rest.lines().next()?.split(['"', '\'']).nth(1)?,
            None => file.directory.file_name()?.to_str()?,
        })?;
    let build = format!("{} -q installDist", launcher(entry, &file, "gradle", "gradlew"));
    Some(Commands::in_directory(file.directory, &format!("build/install/{name}/bin/{name}"), &build))
}

/// The commands that build and run the JAR of Maven's Shade plugin, in a project without a parent POM.
pub(super) fn maven(entry: &EntryPoint<'_>) -> Option<Commands> {
    let file = entry.files(&["pom.xml"]).next()?;
    let is_runnable = file.mentions(&["<goal>shade</goal>"]) && starts(&file, entry);
    if !is_runnable || file.mentions(&["<parent>", "<profile>", "<shadedArtifact", "<output"]) {
        return None;
    }
    let header = file.text.split("<dependenc").next()?.split("<build>").next()?;
    let name = match between(&file.text, "<finalName>", "<") {
        Some(name) => name.to_owned(),
        None => format!("{}-{}", between(header, "<artifactId>", "<")?, between(header, "<version>", "<")?),
    };
    let build = format!("{} -q package", launcher(entry, &file, "mvn", "mvnw"));
    Some(Commands::in_directory(file.directory, &format!("java -jar target/{}.jar", literal(&name)?), &build))
}

/// Whether the only main class that `file` names is this entry point.
fn starts(file: &BuildFile<'_>, entry: &EntryPoint<'_>) -> bool {
    let lines = file.text.lines().filter(|line| line.contains("mainClass") || line.contains("Main-Class"));
    let [line] = lines.collect::<Vec<_>>()[..] else { return false };
    // Kotlin puts the functions of `App.kt` into the class `AppKt`.
    let is_entry = |class: &str| {
        !class.is_empty()
            && entry.path.with_extension("").ends_with(class.trim_end_matches("Kt").replace('.', "/"))
    };
    entry.is_alone_in(file.directory) || line.split(['"', '\'', '<', '>']).any(is_entry)
}

/// The project's wrapper script, which runs the tool in the right version, or else the installed tool.
fn launcher(entry: &EntryPoint<'_>, file: &BuildFile<'_>, tool: &str, wrapper: &str) -> String {
    let mut directories = file.directory.ancestors().take_while(|above| above.starts_with(entry.root));
    match directories.position(|above| above.join(wrapper).is_file()) {
        Some(0) => format!("./{wrapper}"),
        Some(depth) => "../".repeat(depth) + wrapper,
        None => tool.to_owned(),
    }
}
