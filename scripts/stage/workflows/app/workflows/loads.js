// The workflows of `npm run bench -- --parts workflows`.
import { getWritable } from "workflow";

async function addOne(number) {
  "use step";
  return number + 1;
}

/** Each chunk is the time of its write, by a clock that the processes of a machine share. */
async function writeTimes(chunks, pauseMs) {
  "use step";
  const writer = getWritable().getWriter();
  for (let chunk = 0; chunk < chunks; chunk++) {
    await writer.write(process.hrtime.bigint());
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
  await writer.close();
}

export async function sequence(steps) {
  "use workflow";
  let count = 0;
  while (count < steps) count = await addOne(count);
  return count;
}

export async function parallel(steps) {
  "use workflow";
  const ones = await Promise.all(Array.from({ length: steps }, () => addOne(0)));
  return ones.reduce((sum, one) => sum + one);
}

export async function stream(chunks, pauseMs) {
  "use workflow";
  await writeTimes(chunks, pauseMs);
}
