// Typical use of the cluster clients of ioredis and node-redis: keys on all nodes, hash tags, scripts, pub/sub.
import assert from "node:assert/strict";
import { Cluster } from "ioredis";
import { createCluster } from "redis";

const [port, library, protocol] = [Number(process.argv[2]), process.argv[3], Number(process.argv[4])];
const keys = Array.from({ length: 300 }, (_, i) => `k:${i}`);
const ADD = "return redis.call('incrby', KEYS[1], ARGV[1])";

async function withIoredis() {
  const connect = () => new Cluster([{ host: "127.0.0.1", port }], { shardedSubscribers: true });
  const [cluster, listener] = [connect(), connect()];
  await Promise.all(keys.map((key) => cluster.set(key, key)));
  assert.deepEqual(await Promise.all(keys.map((key) => cluster.get(key))), keys);
  const sizes = await Promise.all(cluster.nodes("master").map((node) => node.dbsize()));
  assert.deepEqual([sizes.length, sizes.reduce((a, b) => a + b)], [3, keys.length]);

  assert.deepEqual(await cluster.multi().incr("{u}a").incrby("{u}b", 2).exec(), [[null, 1], [null, 2]]);
  await assert.rejects(cluster.mget("a", "b"), /CROSSSLOT/);
  cluster.defineCommand("add", { numberOfKeys: 1, lua: ADD });
  for (const key of ["a", "b", "c"]) assert.equal(await cluster.add(key, 5), 5);

  for (const [prefix, channel] of [["", "news"], ["s", "local"]]) {
    const heard = new Promise((resolve) => listener.on(`${prefix}message`, (_, text) => resolve(text)));
    await listener.ping();
    await listener[`${prefix}subscribe`](channel);
    await cluster[`${prefix}publish`](channel, "hi");
    assert.equal(await heard, "hi");
  }
}

async function withNodeRedis() {
  const cluster = await createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${port}` }], RESP: protocol }).connect();
  assert.equal(cluster.masters.length, 3);
  await Promise.all(keys.map((key) => cluster.set(key, key)));
  assert.deepEqual(await Promise.all(keys.map((key) => cluster.get(key))), keys);

  assert.deepEqual(await cluster.multi().incr("{u}a").incrBy("{u}b", 2).exec(), [1, 2]);
  for (const key of ["a", "b", "c"]) assert.equal(await cluster.eval(ADD, { keys: [key], arguments: ["5"] }), 5);

  for (const [subscribe, publish, channel] of [["subscribe", "publish", "news"], ["sSubscribe", "sPublish", "local"]]) {
    let hear;
    const heard = new Promise((resolve) => (hear = resolve));
    await cluster[subscribe](channel, hear);
    await cluster[publish](channel, "hi");
    assert.equal(await heard, "hi");
  }
}

await (library === "ioredis" ? withIoredis() : withNodeRedis());
process.exit(0);
