//! Builds plugins from source.

pub use glomers_toolchains::{Built, componentize, one};

#[doc(hidden)]
pub use glomers_toolchains::{
    Found, LANGUAGES, Language, Missing, Profile, Registry, Tool, WORKLOAD_LANGUAGES, component_of,
    concerns_sources, directory, draft, from_here, has_checks, has_others, has_program, is_plugin,
    newer_source, one_with, other_languages, patch_files, replace_file, source_dirs, source_of, workspace,
    workspace_with,
};

#[doc(hidden)]
pub mod coverage {
    pub use glomers_toolchains::coverage::{
        Function, Instrumented, Line, Probes, SourceFile, plugin, program,
    };
}

#[doc(hidden)]
pub mod nats {
    pub use glomers_toolchains::nats::{NAME, SERVER, TITLE, require};
}

#[doc(hidden)]
pub mod program {
    pub use glomers_toolchains::program::{Native, Program, Unsupported, build, is_program, project_of};
}

#[doc(hidden)]
pub mod project {
    pub use glomers_toolchains::project::create;
}
