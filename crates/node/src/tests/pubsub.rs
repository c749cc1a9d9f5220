//! Publish and subscribe.

use super::*;

#[test]
fn publish_reaches_channels_and_patterns() {
    let (mut w, [a, b, p]) = World::new().with_clients();
    assert_eq!(w.run(a, "SUBSCRIBE news"), "[subscribe news :1]");
    assert_eq!(w.run(b, "PSUBSCRIBE n*"), "[psubscribe n* :1]");
    assert_eq!(w.run(p, "PUBLISH news hi"), ":2");
    let outs = w.outs.drain().count();
    assert_eq!(outs, 2);
    w.run(p, "PUBLISH news again");
    assert_eq!(w.pushed(a), ["[message news again]"]);
    w.run(p, "PUBLISH nothing hi");
    assert_eq!(w.pushed(b), ["[pmessage n* nothing hi]"]);
    assert_eq!(w.run(p, "PUBSUB CHANNELS"), "[news]");
    assert_eq!(w.run(p, "PUBSUB NUMSUB news x"), "[news :1 x :0]");
    assert_eq!(w.run(p, "PUBSUB NUMPAT"), ":1");
}

#[test]
fn resp2_subscriber_may_run_few_commands() {
    let (mut w, a) = World::new().with_client();
    w.run(a, "SUBSCRIBE x");
    assert!(w.run(a, "GET k").starts_with("-ERR Can't execute 'get'"));
    assert_eq!(w.run(a, "PING"), "[pong ]");
    assert_eq!(w.run(a, "UNSUBSCRIBE"), "[unsubscribe x :0]");
    assert_eq!(w.run(a, "UNSUBSCRIBE"), "[unsubscribe (nil) :0]");
    assert_eq!(w.run(a, "GET k"), "(nil)");
}

#[test]
fn resp3_subscriber_may_run_all_and_gets_own_messages() {
    let (mut w, a) = World::new().with_client();
    w.run(a, "HELLO 3");
    w.run(a, "SUBSCRIBE x");
    let replies: Vec<_> = w.replies(a, "PUBLISH x hello").iter().map(show).collect();
    assert_eq!(replies, [":1", ">[message x hello]"]);
    let (out, _) = w.raw(a, b"MULTI\r\nPUBLISH x y\r\nPING\r\nEXEC\r\n");
    let replies: Vec<_> = decode(&out).iter().map(show).collect();
    assert_eq!(replies[3..], ["[:1 PONG]", ">[message x y]"]);
    assert_eq!(w.run(a, "GET k"), "(nil)");
}

#[test]
fn closed_client_is_unsubscribed() {
    let (mut w, [a, p]) = World::new().with_clients();
    w.replies(a, "SUBSCRIBE x y");
    w.replies(a, "SSUBSCRIBE s");
    w.node.closed(a);
    assert_eq!(w.run(p, "PUBLISH x 1"), ":0");
    assert_eq!(w.run(p, "PUBSUB CHANNELS"), "[]");
    assert_eq!(w.run(p, "PUBSUB SHARDCHANNELS"), "[]");
}

#[test]
fn channel_for_sentinels_is_hidden_from_applications() {
    let mut c = Group::new(2);
    let [all, named, sentinel] = ["PSUBSCRIBE *", "PSUBSCRIBE __tanist__:*", "SUBSCRIBE __tanist__:state"]
        .map(|line| {
            let id = c.members[1].world.connect();
            c.members[1].world.replies(id, line);
            id
        });
    assert_eq!(c.run(1, "PUBSUB CHANNELS"), "[]");
    assert!(c.run(1, "PUBLISH __tanist__:state forged").starts_with("-NOPERM"));
    let world = &mut c.members[1].world;
    world.node.repl.publish_role(&world.node.log, &world.node.clients, &mut world.outs);
    c.run_until_idle();
    assert_eq!([all, named, sentinel].map(|id| c.members[1].replies.contains_key(&id)), [false, true, true]);
}
