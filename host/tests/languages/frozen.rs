//! Python and JavaScript run their top level during the build. A node refuses a random value from there, and warns of the time.

use std::fs;

use glomers_test_support::tools::with_language;

use super::support::{host, host_ok, new_project};

/// The lines that end in `random` must refuse the start. Without them, the node runs, and warns of those that end in `time`.
fn check(language: &str, file: &str, source: &str) {
    with_language(language, |_| {
        let place = tempfile::tempdir().unwrap();
        let dir = new_project(place.path(), "trial", language);
        let words = "test -w unique-ids --plugin . --node-count 2 --time-limit 2 --seed 1 --no-report";
        let words: Vec<_> = words.split(' ').collect();
        let places = |mark: &str| -> Vec<String> {
            let marked = (1..).zip(source.lines()).filter(|(_, line)| line.ends_with(mark));
            marked.map(|(number, _)| format!("{file}:{number}")).collect()
        };

        fs::write(dir.join(file), source).unwrap();
        let refused = host(&dir, &words);
        let said = String::from_utf8([refused.stdout, refused.stderr].concat()).unwrap();
        assert!(!refused.status.success() && said.contains("top level"), "{said}");
        assert!(said.contains(&format!("{}: ", places(" random")[0])), "{said}");

        let lines = source.lines().map(|line| if line.ends_with(" random") { "" } else { line });
        fs::write(dir.join(file), lines.collect::<Vec<_>>().join("\n")).unwrap();
        host_ok(&dir, &words);
        let log = fs::read_to_string(dir.join("store/latest/node-logs/n0.log")).unwrap();
        let named: Vec<_> = log.lines().filter_map(|line| line.split(": ").nth(1)).collect();
        assert_eq!(named, places(" time"), "{log}");
    });
}

#[test]
#[ignore = "suite: js"]
fn javascript_names_the_lines() {
    let source = "import { node } from 'glomers';
const prefix = Math.random().toString(36); // random
const peers = node.peers; // random
const started = Date.now(); // time
const stamp = () => new Date(); // time
const [built, epoch] = [stamp(), new Date(0)];
let n = 0;
const id = () => (built instanceof Date && stamp() > epoch && Date.now() < started ? `${node.id}/${n++}` : Math.random());
node.on('generate', () => ({ type: 'generate_ok', id: id() }));
";
    check("js", "plugin.js", source);
}

#[test]
#[ignore = "suite: python"]
fn python_names_the_lines() {
    let source = r#"import datetime, itertools, logging, random, secrets, time, uuid
from glomers import node
BOOT = uuid.uuid4().hex  # random
OWN = random.Random()  # random
JITTER = random.uniform(0, 1)  # random
TOKEN = secrets.token_hex()  # random
STARTED = time.time()  # time
NOW = datetime.datetime.now()  # time
FIXED = random.Random(7).random()
logging.info("loaded")
n = itertools.count()

@node.handler("generate")
async def generate(message):
    time.time(), random.random()
    return {"type": "generate_ok", "id": f"{node.id}-{next(n)}"}
"#;
    check("python", "plugin.py", source);
}
