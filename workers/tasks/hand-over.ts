import { type ExitPlan, runHandOver } from "../../src/auto/hand-over/run-hand-over.ts";
import { runUploads, type UploadsPlan } from "../../src/auto/hand-over/run-uploads.ts";
import { serveTask } from "../../src/auto/offline/thread-side.ts";

serveTask<ExitPlan | UploadsPlan, unknown>((plan, log) => ("port" in plan ? runUploads(plan) : runHandOver(plan, log)));
