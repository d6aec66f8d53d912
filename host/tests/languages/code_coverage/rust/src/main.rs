//! An echo node for coverage tests. A comment at the end of a line says what must be reported for it.

fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("\"{name}\":")).unwrap_or_default(); // runs
    rest.split([',', '}']).next().unwrap_or_default()
}

fn main() {
    let mut log = journal::Log([0; 2]);
    for line in std::io::stdin().lines().map_while(Result::ok) {
        let body = match field(&line, "type") {
            "\"init\"" => r#""type":"init_ok""#.to_owned(), // runs
            "\"echo\"" => format!(r#""type":"echo_ok","echo":{}"#, field(&line, "echo")), // runs
            _ => continue,                                  // never runs
        };
        if log.append() > 0 && body.contains("echo") && std::env::var("CRASH").is_ok() {
            std::process::abort(); // runs in a crash
        }
        let (src, dest, id) = (field(&line, "dest"), field(&line, "src"), field(&line, "msg_id"));
        println!(r#"{{"src":{src},"dest":{dest},"body":{{{body},"in_reply_to":{id}}}}}"#);
    }
    eprintln!("the input has ended"); // never runs
}
