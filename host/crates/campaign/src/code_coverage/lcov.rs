//! Code coverage as an lcov tracefile. A count is 1 for code that ran and 0 for code that did not.

use super::FileCoverage;

/// Formats the coverage of the given source files as an lcov tracefile.
pub fn text(files: &[FileCoverage<'_>]) -> String {
    files.iter().flat_map(record).map(|line| line + "\n").collect()
}

fn record(file: &FileCoverage<'_>) -> Vec<String> {
    // lcov identifies a function by its name, so append the line number if a file has several functions with
    // the same name.
    let unique = |line: u32, name: &str| match file.functions.iter().filter(|other| other.1 == name).count() {
        1 => name.to_owned(),
        _ => format!("{name}@{line}"),
    };
    let functions =
        || file.functions.iter().map(|&(line, name, has_run)| (line, unique(line, name), has_run));
    let mut lines = vec!["TN:".to_owned(), format!("SF:{}", file.path.display())];
    lines.extend(functions().map(|(line, name, _)| format!("FN:{line},{name}")));
    lines.extend(functions().map(|(_, name, has_run)| format!("FNDA:{},{name}", u8::from(has_run))));
    lines.extend([format!("FNF:{}", file.functions.len()), format!("FNH:{}", file.functions_run())]);
    lines.extend(file.lines.iter().map(|(line, has_run)| format!("DA:{line},{}", u8::from(*has_run))));
    lines.extend([format!("LF:{}", file.lines.len()), format!("LH:{}", file.lines_run())]);
    lines.push("end_of_record".to_owned());
    lines
}
