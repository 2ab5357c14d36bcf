import { runActor } from "../src/actor/entry.ts";
import { shortForms } from "../src/actors/protocol/short-forms.ts";
import { startStore } from "../src/actors/store/start.ts";

runActor(startStore, shortForms);
