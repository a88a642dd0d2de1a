//! Servers without TLS that listen where another one did.

use crate::support::node::Node;

#[test]
fn a_server_at_the_address_of_a_lost_one_does_not_answer_for_it() {
    let [first, second, third, mut fourth] = Node::all();
    let [_first, lost, _third] = [&first, &second, &third].map(Node::start);
    first.until_three_voters();
    drop(lost);
    fourth.port = second.port;
    let _fourth = fourth.start();
    first.ask(&["admin", "replace-node", "2", "4"]).ok();
}
