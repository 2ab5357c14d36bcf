import { getStepMetadata, getWritable } from "workflow";
import { chargeOnce } from "../lib/charge.js";
import { callModel } from "../lib/model.js";

/** The paid call. A step may run twice, but keeps its id. */
export async function write(tenant, topic) {
  "use step";
  const { stepId, attempt } = getStepMetadata();
  await chargeOnce(stepId, tenant, 5);
  const writer = getWritable().getWriter();
  try {
    // The tokens of a failed attempt stay in the stream, so readers have to start again.
    await writer.write({ event: "reset", data: "" });
    let text = "";
    for await (const token of callModel(topic, { attempt })) {
      text += token;
      await writer.write({ event: "token", data: token });
    }
    return text;
  } finally {
    writer.releaseLock();
  }
}

export async function closeStream() {
  "use step";
  await getWritable().close();
}

export async function publish(id, text) {
  "use step";
  const { client } = await globalThis.balsa;
  await client.put(`reports/${id}`, text);
}
