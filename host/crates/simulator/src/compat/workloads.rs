//! The released list of workload names, which cannot grow.

use crate::workload::BUILT_IN;

/// The names of Maelstrom's ten workloads, which are built in.
// The length is part of the released type. The host itself uses `Descriptor::names`.
pub const NAMES: [&str; 10] = {
    let (mut names, mut index) = ([""; 10], 0);
    while index < names.len() {
        names[index] = BUILT_IN[index].name;
        index += 1;
    }
    names
};
