// Only the app's second release has this workflow and its step.
import { sleep } from "workflow";

async function square(number) {
  "use step";
  return number * number;
}

/** Its sleep and its parallel steps go through the queue, where any instance may take them. */
export async function squares(numbers) {
  "use workflow";
  await sleep(200);
  return await Promise.all(numbers.map((number) => square(number)));
}
