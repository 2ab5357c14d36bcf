import { setTimeout } from "node:timers/promises";

/** Stands in for a paid API. For the topic "outages", its first attempt fails halfway. */
export async function* callModel(topic, { attempt }) {
  for (const word of `Here is a short report on ${topic}, one token at a time.`.split(" ")) {
    if (word === "outages," && attempt === 1) throw new Error("the model is overloaded");
    await setTimeout(100);
    yield `${word} `;
  }
}
