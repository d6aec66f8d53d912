//! Python and JavaScript run their top level during the build. A node names each line that took a random value or the time there.

use std::fs;

use glomers_test_support::tools::with_language;

use super::support::{host, host_ok, new_project};

/// Builds a plugin whose ids have a frozen prefix. Exactly the lines that end in `frozen` must be named.
fn check(language: &str, file: &str, source: &str) {
    with_language(language, |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", language);
        fs::write(dir.join(file), source).unwrap();
        host_ok(&dir, &["build"]);
        let words = "test -w unique-ids --plugin trial --node-count 2 --time-limit 2 --seed 1 --no-report";
        let verdict = String::from_utf8(host(&dir, &words.split(' ').collect::<Vec<_>>()).stdout).unwrap();
        let frozen = (1..).zip(source.lines()).filter(|(_, line)| line.ends_with("frozen"));
        let expected: Vec<_> = frozen.map(|(number, _)| format!("{file}:{number}")).collect();
        assert!(
            verdict.contains(&format!("{}: ", expected[0])) && verdict.contains("top level"),
            "{verdict}"
        );
        let log = fs::read_to_string(dir.join("store/latest/node-logs/n0.log")).unwrap();
        let named: Vec<_> = log.lines().filter_map(|line| line.split(": ").nth(1)).collect();
        assert_eq!(named, expected, "{log}");
    });
}

#[test]
#[ignore = "suite: js"]
fn javascript_names_the_lines() {
    let source = "import { node } from 'glomers';
const prefix = Math.random().toString(36); // frozen
const started = Date.now(); // frozen
const stamp = () => new Date(); // frozen
const [built, epoch] = [stamp(), new Date(0)];
let n = 0;
const id = () => (built instanceof Date && stamp() > epoch && Date.now() < started ? `${prefix}/${n++}` : Math.random());
node.on('generate', () => ({ type: 'generate_ok', id: id() }));
";
    check("js", "plugin.js", source);
}

#[test]
#[ignore = "suite: python"]
fn python_names_the_lines() {
    let source = r#"import datetime, itertools, logging, random, secrets, time, uuid
from glomers import node
BOOT = uuid.uuid4().hex  # frozen
OWN = random.Random()  # frozen
JITTER = random.uniform(0, 1)  # frozen
TOKEN = secrets.token_hex()  # frozen
STARTED = time.time()  # frozen
NOW = datetime.datetime.now()  # frozen
FIXED = random.Random(7).random()
logging.info("loaded")
n = itertools.count()

@node.handler("generate")
async def generate(message):
    time.time(), random.random()
    return {"type": "generate_ok", "id": f"{BOOT}-{next(n)}"}
"#;
    check("python", "plugin.py", source);
}
