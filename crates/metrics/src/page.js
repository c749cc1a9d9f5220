// Shows status.json. The metrics port of a member has no health, guarantee, samples, set-aside or doctor.
"use strict";

const GUARANTEES = {
  "asynchronous": "Asynchronous replication. A failover loses the acknowledged writes that the new primary has not received.",
  "min-replicas": "Asynchronous replication with min-replicas-to-write. A failover can lose the last acknowledged writes.",
  "quorum-commit": "Quorum commit. A write is acknowledged when a majority has it, so a failover loses none.",
  "single-copy": "Quorum commit with a single copy. New writes are only on the primary.",
};
const WRITES = {
  "work": "writes work, but the next failure may not be survived",
  "fail-in-part": "writes fail for some slots",
  "fail": "writes fail",
  "unknown": "no member replies",
};
const REASONS = {
  "crash": "The primary was down",
  "planned": "The primary handed over",
  "disk": "The disk of the primary failed",
  "forced": "An operator forced a failover",
  "accept-loss": "An operator forced a failover and accepted the loss of writes",
  "repair": "A member was ahead of the primary's epoch",
  "by another sentinel": "Another member led the failover",
  "": "The primary changed",
};
// Each cause, and the event at which the write gap begins. Without one, the outage may have begun earlier.
const CAUSES = {
  refused: ["The primary's process ended", "the lost connection or an earlier unanswered PING"],
  silent: ["The primary fell silent", "the beginning of the silence"],
  timeout: ["The primary did not reply in time", "the former primary's last reply to PING"],
  unreached: ["The primary was never reached"],
  restarted: ["The primary restarted"],
  idle: ["The primary had no role"],
  replaced: ["Another node took the primary's address"],
  demoted: ["The primary became a replica"],
};
const STEPS = {
  detection: "Detection: until the primary counts as down",
  agreement: "Agreement: until the last election begins",
  announcement: "Until the new primary is announced",
  election: "Election of a leader",
  status: "Status: the nodes report their data",
  selection: "Selection of a replica",
  preparation: "Preparation: the nodes save the epoch",
  pause: "Pause: the replica catches up",
  fence: "Fence: the nodes leave the former primary",
  promotion: "Promotion of the new primary",
};
const OBSTACLES = {
  "not-elected": "no majority of the votes",
  "primary-is-back": "the primary returned",
  "reset": "the sentinel was reset",
  "fenced": "a node had promised a later epoch",
  "no-good-slave": "no node could be promoted",
  "not-paused": "the primary refused to pause",
  "slave-timeout": "a node failed or did not reply",
};
// An observation that is older than this many milliseconds is shown as outdated.
const MAX_AGE = 10000;

// Creates an element, such as "p.faint". Strings become text, never markup; objects are attributes; empty parts are skipped.
function h(selector, ...parts) {
  const [name, ...classes] = selector.split(".");
  const element = ["svg", "path"].includes(name) ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  if (classes.length) element.setAttribute("class", classes.join(" "));
  for (const part of parts.flat(Infinity).filter(Boolean)) {
    if (part.constructor !== Object) element.append(part);
    else for (const [key, value] of Object.entries(part)) element.setAttribute(key, value);
  }
  return element;
}

// Changes only what differs, so that selected text, the focus and opened details survive an update.
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  const attributes = node => [...node.attributes].filter(({ name }) => name !== "open").map(({ name, value }) => name + value).join();
  if (old.nodeName !== fresh.nodeName || !old.attributes || attributes(old) !== attributes(fresh)) return old.replaceWith(fresh);
  const [olds, freshes] = [[...old.childNodes], [...fresh.childNodes]];
  freshes.forEach((child, i) => olds[i] ? patch(olds[i], child) : old.append(child));
  olds.slice(freshes.length).forEach(child => child.remove());
}

const hasFaultyPrimary = group => group.nodes.some(node => node.role === "primary" && node.faults?.length > 0);
const isLost = group => Boolean(group.slots) && group.guarantee === null;
const prose = text => text.split("`").map((part, i) => i % 2 ? h("code", part) : part);
const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
const clock = at => new Date(at).toLocaleTimeString();
const duration = ms => ms >= 1000 ? `${(ms / 1000).toFixed(1)}\u00a0s` : `${ms.toFixed(ms < 100 ? 1 : 0)}\u00a0ms`;
const bar = (kind, start, length, total) => h(`div.${kind}`, { style: `left:${100 * start / total}%;width:${100 * length / total}%` });

function bytes(count) {
  const unit = Math.min(4, Math.floor(Math.log2(count || 1) / 10)), value = count / 1024 ** unit;
  return `${value.toFixed(unit && value < 10 ? 1 : 0)} ${["bytes", "KB", "MB", "GB", "TB"][unit]}`;
}

function verdict({ health: { missing, warnings, writes }, doctor }, groups) {
  const kinds = [...new Set(groups.map(group => group.guarantee))];
  const having = kind => groups.filter(group => group.guarantee === kind).map(group => group.name).join("; ");
  const count = severity => doctor.report.findings.filter(finding => finding.severity === severity && finding.cause === null).length;
  return h("section", { id: "verdict" }, h(missing.length ? "div.card.down" : "div.card.up",
    missing.length ? h("h1.bad", `Not healthy: ${WRITES[writes]}`)
      : h("h1.good", "Healthy: the next failure of a member would be survived"),
    missing.map(text => h("p.bad", prose(text))),
    kinds.map(kind => h("p", h("b", kinds.length > 1 ? `Guarantee of ${having(kind)}: ` : "Guarantee: "),
      GUARANTEES[kind] ?? "Unknown until exactly one node is seen as the primary.")),
    doctor?.report && !doctor.outdated && doctor.report.faults.filter(({ fault }) => ["process", "host"].includes(fault)).map(fault =>
      h("p", h("b", `If ${fault.description}, at worst: `), `loses ${fault.loss.text}; downtime ${fault.downtime.text}.`)),
    warnings.map(text => h("p.warning", "Warning: ", prose(text))),
    doctor?.report && !doctor.outdated && h(count("critical") ? "p.bad" : "p.faint",
      h("a", { href: "#doctor" }, `Doctor: ${count("critical")} critical, ${counted(count("warning"), "warning")}, ${counted(count("note"), "note")}`))));
}

// Draws one column of the samples: a line for each node, and a mark for each failover.
function chart(title, column, format, group, status) {
  // Colours follow the address, so that a failover does not swap them.
  const nodes = [...group.nodes].sort((a, b) => a.address.localeCompare(b.address));
  const colour = i => ({ style: `color:hsl(${[215, 32, 160, 295, 75, 340][i % 6]} 75% var(--shade))` });
  const samples = nodes.flatMap(node => node.samples), end = status.observed_at;
  const top = Math.max(0, ...samples.map(sample => sample[column]));
  const span = Math.min(status.chart_milliseconds, 60000 * Math.ceil(Math.max(1, ...samples.map(([at]) => end - at)) / 60000));
  const x = at => (300 * (1 - (end - at) / span)).toFixed(1), y = value => (100 - 100 * value / (top || 1)).toFixed(1);
  const line = node => node.samples.map((sample, i) => sample[column] === null ? ""
    : `${node.samples[i - 1]?.[column] == null ? "M" : "L"}${x(sample[0])} ${y(sample[column])}h0`).join("");
  const marks = group.failovers.filter(({ at, result }) => result === "done" && at > end - span && at <= end);
  const latest = node => node.samples.at(-1)?.[column] == null ? "–" : format(node.samples.at(-1)[column], node);
  return h("figure.card",
    h("figcaption.ends", h("b", title), h("span.faint.small", `peak ${format(top, {})}`)),
    h("svg", { viewBox: "0 0 300 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title}, at most ${format(top, {})}` },
      nodes.map((node, i) => h("path.line", colour(i), { d: line(node) })),
      marks.map(({ at }) => h("path.bad", { d: `M${x(at)} 0v100` }))),
    h("div.ends.faint.small", h("span", `−${span / 60000} min`), h("span", clock(end))),
    nodes.map((node, i) => h("div.ends.small", h("span", h("span", colour(i), "● "), node.address.split(",")[0]), h("span", latest(node)))));
}

function cause(failover) {
  const known = failover.cause && (CAUSES[failover.cause]?.[0] ?? failover.cause), reason = REASONS[failover.reason] ?? failover.reason;
  if (!known) return reason;
  return ["crash", "by another sentinel"].includes(failover.reason) ? known : `${known}. ${reason}`;
}

function timeline(failover, isLatest) {
  const { steps, gap_milliseconds: gap } = failover;
  const before = i => steps.slice(0, i).reduce((sum, step) => sum + step.milliseconds, 0), total = before(steps.length);
  const first = steps.findIndex(({ name }) => ["detection", "pause", "fence"].includes(name));
  const start = failover.cause ? CAUSES[failover.cause]?.[1] : failover.reason === "planned" && `the ${steps[first]?.name}`;
  const isLeader = failover.milliseconds !== null;
  const [observer, end] = isLeader ? ["the leader", "the confirmed promotion"] : ["a voter", "the announcement, which is late if that voter was cut off"];
  return h("details.card.failover", { "data-at": failover.at }, isLatest && { open: "" },
    h("summary", h("b", cause(failover)), " · ", gap === null ? "write gap not measured" : h("b.bad", `write gap ${start ? "" : "at least "}${duration(gap)}`),
      gap !== null && !isLeader && " as seen by one voter",
      h("div.faint.small", `${new Date(failover.at).toLocaleString()} · ${failover.former} → ${failover.primary}`, failover.epoch !== null && ` · epoch ${failover.epoch}`)),
    steps.map((step, i) => h("div.step", h("span", STEPS[step.name] ?? step.name), h("span", duration(step.milliseconds)),
      h("div.track", bar(gap !== null && i >= first ? "gap" : "served", before(i), step.milliseconds, total || 1)))),
    !steps.length && h("p.faint.small", "No timeline is available here. The time is when the new primary was first seen."),
    gap !== null && h("p.faint.small", `The write gap (red) was measured by ${observer}, from ${start || `the ${steps[first]?.name}`} to ${end}. `,
      !start && "Writes may have stopped earlier. ", failover.cause === "timeout" && "Writes may have continued until the next PING. ",
      "After it, clients must find the new primary, and with quorum commit a majority must follow it."));
}

// Lists the latest first. Successive aborted attempts share a line; those that only lost against another leader are left out.
function failovers(all) {
  const done = all.filter(({ result }) => result === "done"), rows = [];
  for (const one of [...all].reverse()) {
    if (done.includes(one)) rows.push(one);
    else if (one.obstacle === "superseded" || done.some(({ epoch }) => epoch === one.epoch)) continue;
    else if (Array.isArray(rows.at(-1))) rows.at(-1).push(one);
    else rows.push([one]);
  }
  const aborted = attempts => h("div.card", h("b", cause(attempts[0])), " · ",
    h("span.warning", "aborted: ", [...new Set(attempts.map(({ obstacle }) => OBSTACLES[obstacle] ?? obstacle))].join("; ")),
    h("div.faint.small", `${new Date(attempts[0].at).toLocaleString()} · ${counted(attempts.length, "recorded attempt")}`));
  return h("section", rows.length && h("h2", "Last failovers"), rows.map(row => Array.isArray(row) ? aborted(row) : timeline(row, row === done.at(-1))));
}

function members(title, all, describe) {
  const faults = member => member.faults?.length ? member.faults : member.note ? [member.note] : [];
  const card = member => h(member.up && !faults(member).length ? `div.card.up.${member.role === "primary" ? "primary" : "other"}` : "div.card.down",
    h("b", member.address), member.up ? h("p", describe(member)) : h("p.bad", member.note?.startsWith("it replies") ? member.note : "no reply"), faults(member).map(text => h("p.bad", prose(text))));
  return h("section", all.length && [h("h2", title), h("div.cards", all.map(card))]);
}

function groupSection(group, status) {
  const slots = group.slots?.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  const memory = (used, node) => bytes(used) + (node.max_memory ? ` of ${bytes(node.max_memory)}` : "");
  return h("section.group",
    h("header", group.name && h("h1", group.name),
      group.slots && h("div.slots", { role: "img", title: `${slots} of 16384 slots` }, group.slots.map(([first, last]) => bar("owned", first, last - first + 1, 16384))),
      group.moves?.map(move => h("p", `Moving to ${move.to}: ${move.moved} of ${move.slots} slots`, h("progress", { max: move.slots, value: move.moved }))),
      group.trouble ? h("p.bad", prose(group.trouble)) : h(hasFaultyPrimary(group) ? "p.bad" : "p.good", `Primary: ${group.primary}`),
      !group.trouble && status.health?.writes === "fail" && status.groups.some(isLost) && h("p.warning", "It refuses writes until the lost shard is back."),
      group.quorum && [h("p.faint", `Quorum commit: ${group.quorum.summary}`), group.quorum.trouble && h("p.bad", group.quorum.trouble)]),
    members("Nodes", group.nodes, node => [node.role, node.role === "replica" && node.lag !== null && h("span.faint", node.lag ? `, ${bytes(node.lag)} behind` : ", in sync")]),
    members("Sentinels", group.sentinels, sentinel => h("span.faint", sentinel.view)),
    h("section", group.nodes[0]?.samples && [h("h2", "Last minutes"), group.failovers.length && h("p.faint.small", "A dashed line marks a failover."), h("div.cards",
      chart("Operations", 1, count => `${count.toLocaleString()}/s`, group, status), chart("Memory", 2, memory, group, status), chart("Lag", 3, bytes, group, status))]),
    failovers(group.failovers));
}

function setAside(nodes) {
  const having = nodes.filter(({ set_aside: own }) => own?.files || own?.dropped || own?.error), unknown = nodes.filter(node => !node.set_aside);
  return h("section", { id: "set-aside" }, h("h1", "Set aside"),
    having.map(({ address, set_aside: own }) => h("div.card", h("b", address),
      own.files && h("p", h("span.warning", `${counted(own.files, "file")} with ${bytes(own.bytes)} of data that a new primary lacked. `),
        prose("Run `tanist set-aside list DIR` on its host, with its dir.")),
      own.dropped && h("p.bad", `${counted(own.dropped, "full resync")} removed such data, because no file could be written.`),
      own.error && h("p.bad", `It does not copy its primary, because it cannot set its data aside: ${own.error}`))),
    !having.length && h("p", "No node reports data that it has set aside."),
    unknown.length && h("p.faint", `Unknown for ${unknown.map(node => node.address).join("; ")}.`));
}

function doctorSection(doctor) {
  const report = doctor?.report;
  const outcome = (amount, story) => h("td", h("details",
    h(["all", "unlimited", "until-repaired"].includes(amount.kind) ? "summary.bad" : "summary", amount.text), h("p.faint.small", prose(story))));
  const list = (title, texts) => texts.length && h("details", h("summary.faint", title), texts.map(text => h("p.small", prose(text))));
  const result = one => h("p", "For the same reason: ", one.members.length && `${one.members.join(", ")}: `, prose(one.evidence), h("span.faint.small", ` (${one.rule})`));
  const finding = (one, index) => one.cause === null && h("div.card.finding", h(`b.${one.severity}`, one.severity), " ", h("b", one.rule), " ", h("span.faint.small", one.members.join(", ")),
    h("p", prose(one.evidence)), report.findings.filter(({ cause }) => cause === index).map(result), h("p.faint", prose(one.reason)), h("p", h("b", "Fix: "), prose(one.fix)));
  return h("section", { id: "doctor" }, h("h1", "Doctor"),
    !doctor ? h("p.faint", "The first examination is running.")
      : h("p.faint", `Examined at ${clock(doctor.at)}`, report && `: ${report.summary}`, ". ",
        doctor.outdated && h("b.warning", "The state has changed since, and a new examination follows.")),
    doctor?.error && h("p.bad", prose(doctor.error)),
    report && [
      h("h2", "The next failure, predicted for the worst case"),
      h("table", h("tr", ["If", "Loss", "Downtime"].map(title => h("th", title))),
        report.faults.map(fault => h("tr", h("td", fault.description), outcome(fault.loss, fault.loss_story), outcome(fault.downtime, fault.downtime_story)))),
      h("div", report.doubts.length && h("p.warning", `These findings can make a failure worse: ${report.doubts.join(", ")}.`),
        report.replicas.map(({ name, obstacles }) => obstacles.length && h("p.warning", `${name} would not work as the primary: ${obstacles.join("; ")}.`))),
      h("h2", report.findings.length ? "Findings" : "No findings"),
      list("Before you apply a fix", report.precautions), report.findings.map(finding), list("Not checked", report.unchecked)]);
}

function content(status) {
  const groups = status.last_groups ?? status.groups;
  // In a cluster, the shards without a primary come first, and then those with another fault.
  const sections = groups.toSorted((a, b) => isLost(b) - isLost(a) || hasFaultyPrimary(b) - hasFaultyPrimary(a) || !a.trouble - !b.trouble).map(group => groupSection(group, status));
  if (!status.health) return [sections, h("h2", "More"), h("p.faint", prose("`tanist serve` asks all members, and adds the guarantee, charts and the doctor's findings."))];
  return [verdict(status, status.groups.filter(group => group.slots || status.groups.length === 1)),
    h(status.last_groups ? "div.stale" : "div", sections, setAside(groups.flatMap(group => group.nodes))), doctorSection(status.doctor)];
}

let repliedAt = Date.now();

async function update() {
  const request = fetch("status.json", { signal: AbortSignal.timeout(4000) });
  const status = await request.then(response => response.ok && response.json()).catch(() => null);
  setTimeout(update, 1000);
  const main = document.querySelector("main"), state = (kind, text) => patch(document.getElementById("state"), h(kind, { id: "state" }, prose(text)));
  if (!status) {
    main.className = "stale";
    return state("p.bad", `No reply since ${clock(repliedAt)}. The state below is outdated.`);
  }
  repliedAt = Date.now();
  const isLate = status.now - status.observed_at > MAX_AGE;
  if (isLate || status.last_groups) state("p.bad", `The members were last observed at ${clock(status.observed_at)}. Their state below is outdated.`);
  else state("p.faint", `${status.health ? "All members, found through" : "As seen by"} ${status.source}, ${clock(status.observed_at ?? repliedAt)}`);
  patch(main, h(isLate && !status.last_groups ? "main.stale" : "main", content(status)));
}
update();
