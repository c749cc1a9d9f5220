//! Describes the proxy as a cluster of one node with all slots, so that cluster libraries send it all their commands.

use tanist_protocol::Address;
use tanist_resp::{Proto, Reply};
use tanist_types::{HashSlot, NodeId, Rng};

const LAST_SLOT: i64 = HashSlot::COUNT as i64 - 1;

/// A subcommand of `CLUSTER`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum View {
    Slots,
    Shards,
    Nodes,
    Info,
    Id,
}

impl View {
    /// Returns the reply of the proxy at this address. All proxies behind one address have the same id.
    pub(super) fn reply(self, address: &Address, proto: Proto) -> Vec<u8> {
        let seed = tanist_protocol::map::digest(address.to_string().as_bytes());
        let (id, mut out) = (NodeId::random(&mut Rng::from_seed(seed)).to_string(), Vec::new());
        let (Address { host, port }, reply) = (address, &mut Reply::new(&mut out, proto));
        match self {
            View::Slots => put_slots(address, &id, reply),
            View::Shards => put_shards(address, &id, reply),
            View::Nodes => {
                let line = format!("{id} {host}:{port}@0 myself,master - 0 0 1 connected 0-{LAST_SLOT}\n");
                reply.verbatim(*b"txt", line.as_bytes());
            }
            View::Info => reply.verbatim(*b"txt", INFO.as_bytes()),
            View::Id => reply.bulk_str(&id),
        }
        out
    }
}

/// The state is always `ok`, because libraries send no command otherwise, not even for the shards that work.
const INFO: &str = "cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:16384\r\ncluster_slots_pfail:0\r\n\
    cluster_slots_fail:0\r\ncluster_known_nodes:1\r\ncluster_size:1\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\n";

fn put_slots(Address { host, port }: &Address, id: &str, reply: &mut Reply<'_>) {
    reply.array(1);
    reply.array(3);
    reply.int(0);
    reply.int(LAST_SLOT);
    reply.array(4);
    reply.bulk_str(host);
    reply.int((*port).into());
    reply.bulk_str(id);
    reply.map(0);
}

fn put_shards(Address { host, port }: &Address, id: &str, reply: &mut Reply<'_>) {
    reply.array(1);
    reply.map(3);
    reply.bulk_str("slots");
    reply.array(2);
    reply.int(0);
    reply.int(LAST_SLOT);
    reply.bulk_str("nodes");
    reply.array(1);
    reply.map(7);
    for (name, number) in [("port", (*port).into()), ("replication-offset", 0)] {
        reply.bulk_str(name);
        reply.int(number);
    }
    let texts = ["id", id, "ip", host, "endpoint", host, "role", "master", "health", "online"];
    // The last pair is the id of the shard.
    texts.into_iter().chain(["id", id]).for_each(|text| reply.bulk_str(text));
}
