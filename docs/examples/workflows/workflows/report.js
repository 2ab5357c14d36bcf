import { createHook, getWorkflowMetadata, sleep } from "workflow";
import { closeStream, publish, write } from "./steps.js";

export async function report(tenant, topic) {
  "use workflow";
  const { workflowRunId } = getWorkflowMetadata();
  const approval = createHook({ token: `approval:${workflowRunId}` });
  const text = await write(tenant, topic).finally(() => closeStream());
  const isApproved = await Promise.race([approval, sleep("7d")]);
  if (isApproved) await publish(workflowRunId, text);
  return isApproved ? "published" : "dropped";
}
