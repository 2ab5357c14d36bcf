import { runActor } from "../src/actor/entry.ts";
import { shortForms } from "../src/actors/protocol/short-forms.ts";
import { startRaft } from "../src/actors/raft/start.ts";

runActor(startRaft, shortForms);
