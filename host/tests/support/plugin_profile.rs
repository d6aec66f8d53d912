//! Makes the tests compile Rust plugins cheaply. They build about eighty, each for a few runs, and these settings halve that time.

ctor::declarative::ctor! {
    #[ctor(unsafe)]
    fn prefer_quick_builds() {
        for (key, value) in [("LTO", "off"), ("CODEGEN_UNITS", "16"), ("OPT_LEVEL", "1")] {
            let name = format!("CARGO_PROFILE_PLUGIN_{key}");
            if std::env::var_os(&name).is_none() {
                // SAFETY: a constructor runs before `main`, so no other thread reads the environment.
                unsafe { std::env::set_var(name, value) };
            }
        }
    }
}
