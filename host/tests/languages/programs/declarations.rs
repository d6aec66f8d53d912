//! A program declares its state and invariants, and a hunt explains what it finds.

use std::path::Path;

use glomers_test_support::tools::with_language;

use super::Session;

/// A set that is never replicated. With the argument `declare`, it claims to have fewer than three elements.
const LOCAL_SET: &str = r#"
const elements = [], isDeclaring = process.argv.includes('declare');
require('readline').createInterface({ input: process.stdin }).on('line', line => {
  const { src, dest, body } = JSON.parse(line);
  const send = (to, fields) => console.log(JSON.stringify({ src: dest, dest: to, body: fields }));
  if (body.type === 'add') elements.push(body.element);
  if (isDeclaring) {
    if (body.type === 'init') send('operator', { type: 'declare', invariants: { small: 'nodes.all(n, n.state.size < 3)' } });
    send('operator', { type: 'declare', state: { size: elements.length } });
  }
  send(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, ...(body.type === 'read' && { value: elements }) });
});
"#;

#[test]
#[ignore = "suite: js-programs"]
fn a_hunt_checks_the_invariants_of_a_program_that_declares_its_state() {
    with_language("js", |_| {
        let (session, program) = (Session::new(), Path::new("node.js"));
        session.write("node.js", LOCAL_SET);
        let flags = "-w g-set --program {} --node-count 1 --no-report";
        let told = session.expect(1, &format!("hunt {flags} --first --for 1h -- declare"), program);
        assert!(told.contains("broken-invariant: small"), "{told}");
        let test = format!("test {flags} --time-limit 5 --seed 1 --invariant nodes.all(n,n.state.size>=0)");
        session.expect(0, &format!("{test} -- declare"), program);
        assert!(session.expect(254, &test, program).contains("a program that sends its state"));
    });
}

#[test]
#[ignore = "suite: js-programs"]
fn the_timeline_of_a_divergence_shows_the_writes_of_the_liveness_check() {
    with_language("js", |_| {
        let (session, program) = (Session::new(), Path::new("node.js"));
        session.write("node.js", LOCAL_SET);
        let flags = "-w g-set --program {} --node-count 2 --rate 0 --time-limit 1 --seed 1 --no-report";
        let told =
            session.expect(1, &format!("test {flags} --liveness --recovery-time 5s --shrink"), program);
        let is_write = |line: &&str| line.contains(": add ") && line.ends_with("(liveness check)");
        assert_eq!(told.lines().filter(is_write).count(), 2, "{told}");
    });
}
