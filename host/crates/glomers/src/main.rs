//! The command line of `host`, installed as `glomers`.

use std::process::ExitCode;

fn main() -> ExitCode {
    host::cli::main()
}
