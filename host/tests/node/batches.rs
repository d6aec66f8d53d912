//! Messages that are there together go to the guest together; nobody but a dying node's reader can tell.

use super::conversation::{Conversation, Node};

fn echo(number: usize) -> String {
    format!(
        r#"{{"src":"c{number}","dest":"n1","body":{{"type":"echo","echo":"é{number}","msg_id":{number}}}}}"#
    )
}

#[test]
fn messages_that_come_together_are_answered_one_after_the_other() {
    let mut node = Node::initialised("echo", &[]);
    let again =
        r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"],"msg_id":2}}"#;
    let mut lines: Vec<_> = (1..=40).map(echo).collect();
    lines.insert(20, again.to_owned());
    node.write((lines.join("\n") + "\n").as_bytes());
    for number in 1..=40 {
        if number == 21 {
            assert!(node.hear().contains("already initialised"), "it is refused in its turn");
        }
        node.expect(&format!(
            r#"{{"src":"n1","dest":"c{number}","body":{{"type":"echo_ok","echo":"é{number}","in_reply_to":{number}}}}}"#
        ));
    }
}

#[test]
fn a_node_that_dies_of_one_message_says_among_which_it_was_and_answers_none_of_them() {
    let mut node = Node::initialised("mortal", &["--set", "die=panic"]);
    node.say(&echo(0));
    node.hear();
    let lines: Vec<_> = (1..=5).map(echo).collect();
    node.write((lines.join("\n") + "\n").as_bytes());
    for number in 1..=5 {
        let reply = node.hear();
        assert!(
            reply.contains(&format!(r#""dest":"c{number}""#)) && reply.contains(r#""code":13"#),
            "{reply}"
        );
    }
    node.expect_logged("the plugin crashed on one of the input lines 3 to 7:");
}
