import { runActor } from "../src/actor/entry.ts";
import { startLog } from "../src/actors/log/start.ts";
import { shortForms } from "../src/actors/protocol/short-forms.ts";

runActor(startLog, shortForms);
