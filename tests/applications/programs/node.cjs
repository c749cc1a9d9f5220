// The applications that use ioredis and BullMQ. `applications.py` describes their environment and their events.
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const { CONNECT, EVENTS, PAUSE, PREFIX, SIGNALS } = process.env;
const connect = (variable) => new Function("require", `${CONNECT}\nreturn ${variable};`)(require);
const isSignalled = (name) => fs.existsSync(`${SIGNALS}/${name}`);
const pause = () => sleep(PAUSE * 1000);

function report(name, kind, value) {
  fs.appendFileSync(`${EVENTS}/${name}`, JSON.stringify([Number(process.hrtime.bigint()) / 1e9, kind, value]) + "\n");
}

async function attempt(name, action) {
  try {
    await action();
  } catch (error) {
    report(name, "error", String(error));
    await pause();
  }
}

async function callRepeatedly(name, call) {
  for (let number = 0; !isSignalled("stop"); number++) {
    await attempt(name, async () => {
      await call(number);
      report(name, "accepted", number);
      if (!isSignalled("burst")) await pause();
    });
  }
}

async function popRepeatedly(name, client, key) {
  for (;;) await attempt(name, async () => report(name, "received", Number((await client.blpop(key, 0))[1])));
}

// Each function returns the call of its application.
const applications = {
  async ioredis(name, key) {
    const client = connect("client");
    return (number) => client.rpush(key, number);
  },

  async "ioredis-blpop"(name, key) {
    popRepeatedly(name, connect("client"), key);
    return applications.ioredis(name, key);
  },

  async "ioredis-pubsub"(name, key) {
    const [client, subscriber] = [connect("client"), connect("client")];
    subscriber.on("message", (_, number) => report(name, "received", Number(number)));
    await subscriber.subscribe(key);
    return (number) => client.publish(key, number);
  },

  async bullmq(name, prefix) {
    const { Queue, Worker } = require("bullmq");
    const options = () => ({ connection: connect("connection"), prefix });
    const queue = new Queue("jobs", options());
    const worker = new Worker("jobs", async (job) => report(name, "received", job.data.number), options());
    for (const emitter of [queue, worker]) emitter.on("error", (error) => console.error(String(error)));
    return (number) => queue.add("job", { number });
  },
};

for (const name of process.argv.slice(2)) {
  applications[name](name, PREFIX + name).then((call) => callRepeatedly(name, call));
}
