import { expect } from "chai";
import { describe, it } from "mocha";
import type { Effects } from "../../../../src/actors/ingress/outbox.ts";
import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import type { WireMetadataItem } from "../../../../src/actors/protocol/store-ingress.ts";
import { leadership, Stepper, store } from "../../../support/server/stepper.ts";

const name = Buffer.from("süß");
const value = Uint8Array.of(1);
const request: IngressRequest = {
  kind: "write",
  operation: { kind: "metadata", space: "caches", name, value, expected: "any" },
  redirect: false,
};

function metadataUpdate(isComplete: boolean, ...items: readonly WireMetadataItem[]): ReturnType<typeof store> {
  return store({ kind: "metadataChanged", isComplete, items, appliedIndex: 7 });
}

describe("cluster metadata in ingress", () => {
  it("follows the store's updates, and notifies listeners of changes to their kind", () => {
    const { ingress } = new Stepper();
    const { metadata } = ingress;
    const received: string[] = [];
    for (const space of ["tokens", "caches"] as const) metadata.onChange(space, () => void received.push(space));
    const seen = { nowMs: 0, appliedIndex: 0, revision: 0 };
    expect(metadata.isLoaded).to.equal(false);
    ingress.step([metadataUpdate(true, ["tokens", name, value, 3])], seen);
    expect(metadata.isLoaded).to.equal(true);
    expect(received).to.deep.equal(["tokens", "caches"]);
    ingress.step([metadataUpdate(false, ["caches", name, value, 7])], seen);
    expect(metadata.get("caches", "süß")?.index).to.equal(7);
    ingress.step([metadataUpdate(false, ["caches", name, null, 8])], seen);
    expect(received).to.deep.equal(["tokens", "caches", "caches", "caches"]);
    expect([...metadata.list("caches").keys()]).to.deep.equal([]);
    expect([...metadata.list("tokens").keys()]).to.deep.equal(["süß"]);
    ingress.step([metadataUpdate(true)], seen);
    expect(metadata.list("tokens").size).to.equal(0);
  });

  it("changes only once every member supports it; a request waits briefly for that, then is rejected", () => {
    const stepper = new Stepper();
    const { configuration, ...others } = leadership(1, "n1");
    const send = (level: number): Effects => {
      const message = { ...others, configuration: { ...configuration, voters: ["n1"], level } };
      return stepper.step({ kind: "raft", messages: [message] });
    };
    stepper.lead();
    send(3);
    expect(stepper.step(stepper.request(request, 5000)).responses).to.deep.equal([]);
    const [rejected] = stepper.tickAt(2000).responses;
    expect(rejected?.outcome).to.deep.equal({
      kind: "refused",
      code: "ROUTE_NOT_FOUND",
      detail: "tokens and cache groups need cluster version 4 on all members, and the cluster is at version 3",
    });
    stepper.step(stepper.request(request, 5000));
    expect(send(4).toRaft.map(({ kind }) => kind)).to.deep.equal(["propose"]);
    expect(stepper.step(stepper.request(request)).toRaft.map(({ kind }) => kind)).to.deep.equal(["propose"]);
  });
});
