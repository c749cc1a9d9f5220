// The cluster clients of ioredis and node-redis write while a primary is killed. They must find the successor, and all keys.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { Cluster } from "ioredis";
import { createCluster } from "redis";

const [port, primary, library] = [Number(process.argv[2]), Number(process.argv[3]), process.argv[4]];
const keys = Array.from({ length: 300 }, (_, i) => `k:${i}`);
const cluster =
  library === "ioredis"
    ? new Cluster([{ host: "127.0.0.1", port }])
    : await createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${port}` }] }).connect();
cluster.on("error", () => {});

// Without the connection, node-redis passes the error on, and the application repeats the command.
async function write(key, attempts) {
  try {
    await cluster.set(key, key);
  } catch (error) {
    if (attempts === 1) throw error;
    await setTimeout(100);
    await write(key, attempts - 1);
  }
}

for (const key of keys) {
  if (key === "k:100") process.kill(primary, "SIGKILL");
  await write(key, library === "ioredis" ? 1 : 100);
}
assert.deepEqual(await Promise.all(keys.map((key) => cluster.get(key))), keys);
process.exit(0);
