//! Takes the nodes out of the guide's chapters, each a module of its own: `challenge_3b_1` is the first in `challenge_3b.md`.

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

const GUIDE: &str = "../../../../guest-sdk/src/guide";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={GUIDE}");
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo sets OUT_DIR")?);
    let (mut modules, mut arms) = (String::new(), String::new());
    for entry in fs::read_dir(GUIDE)? {
        let chapter = entry?.path();
        if chapter.extension().is_none_or(|extension| extension != "md") {
            continue;
        }
        let text = fs::read_to_string(&chapter)?;
        let blocks = text.split("\n```rust\n").skip(1).filter_map(|rest| rest.split("\n```").next());
        // What is not exported is a part of something, shown to explain it.
        for (index, code) in blocks.filter(|code| code.contains("guest_sdk::export!(")).enumerate() {
            let name = format!("{}_{}", chapter.file_stem().unwrap_or_default().display(), index + 1);
            let file = out.join(&name).with_extension("rs");
            fs::write(&file, code)?;
            modules += &format!("#[path = {file:?}]\nmod {name};\n");
            arms += &format!("        {name:?} => {name}::NODE,\n");
        }
    }
    let choice = format!(
        "{modules}
fn named(name: &str) -> Result<Exports, String> {{
    Ok(match name {{
{arms}        _ => return Err(format!(\"the guide has no node {{name}}\")),
    }})
}}
"
    );
    fs::write(out.join("nodes.rs"), choice)?;
    Ok(())
}
