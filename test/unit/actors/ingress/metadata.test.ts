import { expect } from "chai";
import { describe, it } from "mocha";
import type { WireMetadataItem } from "../../../../src/actors/protocol/store-ingress.ts";
import { Stepper, store } from "../../../support/server/stepper.ts";

const name = Buffer.from("süß");
const value = Uint8Array.of(1);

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
});
