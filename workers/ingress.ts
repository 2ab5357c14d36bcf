import { runActor } from "../src/actor/entry.ts";
import { startIngress } from "../src/actors/ingress/start.ts";
import { shortForms } from "../src/actors/protocol/short-forms.ts";

runActor(startIngress, shortForms);
