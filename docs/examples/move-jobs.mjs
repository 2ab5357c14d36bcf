// Moves the unfinished jobs and the schedules of a queue from Bull 4, BullMQ 5 or BullMQ 6 to Balsa.
// Copy this file into your app. docs/guides/from-redis.md has the steps.
//
// `itemValueOf` gets the name `__default__` for Bull's unnamed jobs. Repeat an interrupted call with the same copy of
// this file, because another release's copy may add a job twice. `move` pauses Balsa's queue, and at the end resumes it
// unless `old` is paused.
//
// What a job keeps:
// - Jobs keep their `jobId`, time, priority up to 100, and remaining attempts, but get at least two attempts. An
//   exponential backoff starts again at its first delay. The worker's options replace a custom backoff, Bull's
//   `timeout`, and `removeOn…`. Progress, logs and the queue's global limits are dropped.
// - An id that Redis generated changes, so that a listing in reverse has newer items first. For example, `42` turns
//   into `001767225600000-0000000000000042`, with the job's `timestamp`. To keep such ids, let `ownIdOf` return `id`.
// - A deduplication id becomes the item's id, unless another job or item has it, and holds until the item finishes,
//   whatever its `ttl` was. `move` first writes the chosen id to the job's hash in Redis, as `balsaId`.
// - A repeat's id is the schedule's `key`.
//
// What stays in Redis, and what to do about it:
// - For the job of a killed worker: call `move` again when its lock has expired, by default after 30 s.
// - For a schedule with `every`, `limit`, `endDate`, a future `startDate` or a custom backoff, or whose next job was
//   removed: replace it by hand, and remove it from Redis.
// - For an expression that Balsa rejects, or may read differently: replace it by hand too. It may read both a day of
//   the month and a weekday differently, or a step of weekdays such as `1/2`, which includes Sunday in Bull.
// - For a job that belongs to a flow, has a successor from `keepLastIfActive`, or has over 1 MiB of data: let an old
//   worker run it.
// - For a job or schedule whose id is taken in Balsa: remove one of the two, or let the item finish.

import { isDeepStrictEqual } from "node:util";

/** An item's value. Adapt it to your new worker. It must be JSON, and the same in each call for the same job. */
const itemValueOf = (name, data) => ({ name, data });

/**
 * Moves `old`, a `Queue` without running workers or producers, to the queue of the same name in `client`. `redis` is an
 * ioredis client of its database. Nothing leaves Redis before Balsa has stored it, and a failed call is safe to repeat.
 *
 * Resolves with the number of moved `jobs`, the ids of the new `repeats`, and the number of `failed` jobs, which stay.
 * If anything else has to stay, it moves the rest, and rejects with an error whose `left` has each `{ id, reason }`.
 */
export async function move(old, redis, client) {
  const queue = client.queue(old.name);
  const isBull = typeof old.process === "function";
  const states = ["active", "paused", "waiting", ...(isBull ? [] : ["prioritized", "waiting-children"]), "delayed"];
  const jobs = (await old.getJobs(states, 0, -1, true)).filter(Boolean);
  const schedules = (await (old.getJobSchedulers?.() ?? old.getRepeatableJobs())).filter(Boolean);
  if (jobs.length > 0 && !(await redis.exists(old.toKey(jobs[0].id))))
    throw new Error(`redis must be a client of the database that holds the queue ${old.name}, without a keyPrefix`);

  const context = { old, redis, queue, isBull, ids: new Set(jobs.map((job) => job.id)) };
  const report = { jobs: 0, repeats: [], failed: await old.getFailedCount() };
  const left = [];
  const leave = (id) => (cause) => {
    if (!(cause instanceof Unmovable || rejections.includes(cause.code))) throw cause;
    left.push({ id, reason: cause.message });
  };
  const stored = new Map();
  for await (const repeat of queue.repeats()) stored.set(repeat.id, repeat);

  await queue.pause(); // No moved item runs, so a call after an interruption adds none twice.
  const ticks = jobs.filter((job) => job.opts.repeat);
  const plainJobs = new Set(jobs);
  for (const schedule of schedules) {
    const { key, next } = schedule;
    // The job of the next tick moves or stays with its schedule. A tick that names no schedule always stays.
    const candidates = ticks.filter((job) => job.id.endsWith(`:${next}`) && (scheduleKeyOf(job) ?? key) === key);
    for (const job of candidates) plainJobs.delete(job);
    const tick = candidates.find(scheduleKeyOf);
    await moveSchedule(context, schedule, tick, stored.get(key)).then(() => report.repeats.push(key), leave(key));
  }
  for (const job of plainJobs) await moveJob(context, job).then(() => report.jobs++, leave(job.id));
  if (!(await old.isPaused())) await queue.resume();

  if (left.length === 0) return report;
  const lines = left.map(({ id, reason }) => `\n  ${id}: ${reason}`).join("");
  throw Object.assign(new Error(`these stay in Redis, in the queue ${old.name}:${lines}`), report, { left });
}

/** The reason why one job or schedule stays in Redis. */
class Unmovable extends Error {}

/** The codes with which Balsa rejects one value, id or cron expression. */
const rejections = ["BAD_REQUEST", "VALUE_TOO_LARGE"];

const scheduleKeyOf = (job) => job.repeatJobKey ?? job.opts.repeat.key;

async function moveSchedule(context, schedule, tick, stored) {
  const { old, queue } = context;
  // After `add(name, data, { repeat })`, only the job of the next tick has the data and all the options.
  if (!(tick || schedule.template || schedule.iterationCount))
    throw new Unmovable("found no job with this schedule's data; replace the schedule by hand");
  const rule = tick?.opts.repeat ?? schedule;
  if (rule.every || rule.limit || rule.endDate || new Date(rule.startDate) > Date.now())
    throw new Unmovable("a repeat has no every, limit, startDate or endDate; replace the schedule by hand");
  const { data = {}, opts = {} } = schedule.template ?? tick ?? {};
  const value = itemValueOf((tick ?? schedule).name, data);
  const cron = (rule.pattern ?? rule.cron)?.trim().replace(/\s+/g, " "); // As Balsa stores it.
  // "0 0 */1 * 1" means Mondays in Bull, but every day in Balsa.
  if ([-3, -1].every((day) => /\w/.test(cron?.split(" ").at(day) ?? "")))
    throw new Unmovable("Balsa may combine a day of the month and a weekday differently; replace the schedule by hand");
  // In Bull, the weekdays "1/2" and "2-7/2" include Sunday.
  if (/(^|,)(?!0|sun)\w+(-7)?\//i.test(cron?.split(" ").at(-1) ?? ""))
    throw new Unmovable("Balsa may omit Sunday from this step of weekdays; replace the schedule by hand");
  const timezone = rule.utc ? "UTC" : (rule.tz ?? Intl.DateTimeFormat().resolvedOptions().timeZone);
  if (stored && !isSameJson([stored.cron, stored.timezone, stored.value], [cron, timezone, value]))
    throw new Unmovable("Balsa has another repeat with this id");

  if (tick) await checkMovable(context, tick);
  await queue.repeat(schedule.key, cron, value, { ...optionsOf(context, opts), timezone });
  if (tick && (await timeOf(context, tick)) <= Date.now()) await copyJob(context, tick);
  await (old.removeJobScheduler?.(schedule.key) ?? old.removeRepeatableByKey(schedule.key));
  await tick?.remove();
}

async function moveJob(context, job) {
  await checkMovable(context, job);
  await copyJob(context, job);
  await job.remove();
}

async function checkMovable({ old, redis }, job) {
  const has = (...names) => redis.exists(...names.map((name) => old.toKey(name)));
  if (await has(`${job.id}:lock`))
    throw new Unmovable("it is locked by a worker; call move again when the lock has expired, by default after 30 s");
  const children = ["dependencies", "processed", "failed", "unsuccessful"].map((name) => `${job.id}:${name}`);
  if (job.parentKey || (await has(...children))) throw new Unmovable("it is part of a flow; let BullMQ finish it");
  if (job.deduplicationId && (await has(`dn:${job.deduplicationId}`)))
    throw new Unmovable("keepLastIfActive has stored a job behind it; let BullMQ finish it");
}

async function copyJob(context, job) {
  const { queue } = context;
  const id = await itemIdOf(context, job);
  const value = itemValueOf(job.name, job.data);
  const options = optionsOf(context, { ...job.opts, priority: job.priority ?? job.opts.priority }, job.attemptsMade);
  const [{ added }] = await queue.addMany([{ ...options, id, value, at: await timeOf(context, job) }]);
  if (added) return;
  const item = await queue.get(id);
  if (item?.state !== "waiting" || !isSameJson(item.value, value))
    throw new Unmovable(`Balsa has another item with the id ${id}; call move again when that item is gone`);
}

/** Jobs can share a deduplication id, but only one item gets it. Redis keeps that choice for a repeated call. */
async function itemIdOf({ old, redis, queue, ids }, job) {
  const shared = job.deduplicationId ?? job.debounceId;
  if (!shared) return ownIdOf(job);
  const holder = await queue.get(shared);
  const isTaken = ids.has(shared) || (holder && holder.state !== "done");
  await redis.hsetnx(old.toKey(job.id), "balsaId", isTaken ? ownIdOf(job) : shared);
  return await redis.hget(old.toKey(job.id), "balsaId");
}

/** Balsa's default ids start with a time. A number from Redis's counter would sort above them all, so it gets one too. */
function ownIdOf({ id, opts, timestamp }) {
  const isGenerated = /^\d+$/.test(id) && String(opts.jobId) !== id;
  return isGenerated ? `${String(timestamp).padStart(15, "0")}-${id.padStart(16, "0")}` : id;
}

/** After a retry, only this score has the job's time. A job that is not delayed has none, and is due since 1970. */
async function timeOf({ old, redis }, job) {
  return new Date(Number(await redis.zscore(old.toKey("delayed"), job.id)) / 4096);
}

function optionsOf({ isBull }, { priority, attempts, backoff }, attemptsMade = 0) {
  // Jobs without a priority run last in Bull, and first in BullMQ.
  const rank = (isBull ? 101 : 0) - Math.min(priority, 100);
  return {
    priority: priority ? rank : 0,
    attempts: Math.max(2, (attempts ?? 1) - attemptsMade), // In Balsa, an interruption uses up an attempt.
    backoff: backoff ?? 0,
  };
}

const isSameJson = (stored, value) => isDeepStrictEqual(stored, JSON.parse(JSON.stringify(value)));
