import { expect } from "chai";
import { describe, it } from "mocha";
import type { Effects } from "../../../../src/actors/ingress/outbox.ts";
import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import type { WireSetting } from "../../../../src/actors/protocol/store-ingress.ts";
import { leadership, Stepper, store } from "../../../support/server/stepper.ts";

const name = Buffer.from("süß");
const value = Uint8Array.of(1);
const request: IngressRequest = {
  kind: "write",
  operation: { kind: "setting", space: "caches", name, value, expected: "any" },
  redirect: false,
};

function told(whole: boolean, ...settings: readonly WireSetting[]): ReturnType<typeof store> {
  return store({ kind: "settingsChanged", whole, settings, appliedIndex: 7 });
}

describe("cluster metadata in ingress", () => {
  it("follows the store's updates, and notifies listeners of changes to their kind", () => {
    const { ingress } = new Stepper();
    const { settings } = ingress;
    const heard: string[] = [];
    for (const space of ["tokens", "caches"] as const) settings.onChange(space, () => void heard.push(space));
    const seen = { nowMs: 0, appliedIndex: 0, revision: 0 };
    expect(settings.isKnown).to.equal(false);
    ingress.turn([told(true, ["tokens", name, value, 3])], seen);
    expect(settings.isKnown).to.equal(true);
    expect(heard).to.deep.equal(["tokens", "caches"]);
    ingress.turn([told(false, ["caches", name, value, 7])], seen);
    expect(settings.get("caches", "süß")?.index).to.equal(7);
    ingress.turn([told(false, ["caches", name, null, 8])], seen);
    expect(heard).to.deep.equal(["tokens", "caches", "caches", "caches"]);
    expect([...settings.list("caches").keys()]).to.deep.equal([]);
    expect([...settings.list("tokens").keys()]).to.deep.equal(["süß"]);
    ingress.turn([told(true)], seen);
    expect(settings.list("tokens").size).to.equal(0);
  });

  it("changes only once every member supports it; a request waits briefly for that, then is rejected", () => {
    const stepper = new Stepper();
    const { configuration, ...others } = leadership(1, "n1");
    const tell = (level: number): Effects => {
      const message = { ...others, configuration: { ...configuration, voters: ["n1"], level } };
      return stepper.turn({ kind: "raft", messages: [message] });
    };
    stepper.lead();
    tell(3);
    expect(stepper.turn(stepper.ask(request, 5000)).answers).to.deep.equal([]);
    const [refused] = stepper.tickAt(2000).answers;
    expect(refused?.outcome).to.deep.equal({
      kind: "refused",
      code: "ROUTE_NOT_FOUND",
      detail: "tokens and cache groups need cluster version 4 on all members, and the cluster is at version 3",
    });
    stepper.turn(stepper.ask(request, 5000));
    expect(tell(4).toRaft.map(({ kind }) => kind)).to.deep.equal(["propose"]);
    expect(stepper.turn(stepper.ask(request)).toRaft.map(({ kind }) => kind)).to.deep.equal(["propose"]);
  });
});
