import { expect } from "chai";
import { describe, it } from "mocha";
import type { AutoOptions } from "../../../../src/auto/options.ts";
import { requireMayRunAlone } from "../../../../src/auto/setup/replicas.ts";
import { messageOf } from "../../../../src/base/errors/caught.ts";

function errorOf(env: Record<string, string>, options: Partial<AutoOptions> = {}): string {
  try {
    requireMayRunAlone({ name: "shop", ...options }, env);
  } catch (cause) {
    return messageOf(cause);
  }
  throw new Error("it may run alone");
}

describe("the advice for an instance without peers", () => {
  for (const [variable, value, advice] of [
    ["KUBERNETES_SERVICE_HOST", "kubernetes", "headless Service"],
    ["ECS_CONTAINER_METADATA_URI_V4", "set", "multivalue routing"],
    ["AWS_EXECUTION_ENV", "AWS_ECS_FARGATE", "multivalue routing"],
    ["FLY_APP_NAME", "shop", "on a volume"],
    ["K_SERVICE", "shop", "connect to it with balsa/client"],
    ["RENDER", "true", "RENDER_DISCOVERY_SERVICE"],
    ["DYNO", "web.1", "connect to it with balsa/client"],
  ] as const) {
    it(`fits the platform that sets ${variable}, whatever else forbids running alone`, () => {
      const env = { [variable]: value };
      const errors = [errorOf(env), errorOf({ ...env, NODE_ENV: "production" }), errorOf(env, { expect: 3 })];
      for (const error of errors)
        expect(error)
          .to.include(advice)
          .and.not.match(/127\.0\.0\.1|lists itself/);
    });
  }

  it("sends a build to the page on frameworks before it advises peers, also on a platform", () => {
    for (const platform of [{}, { KUBERNETES_SERVICE_HOST: "kubernetes" }]) {
      expect(errorOf({ ...platform, NODE_ENV: "production" })).to.match(
        /vite build or next build, do not call auto: see docs\/guides\/frameworks\.md.*Set BALSA_PEER/,
      );
    }
    expect(errorOf({}, { expect: 3 })).not.to.include("build");
  });

  it("names the conditions for listing itself on an unknown platform", () => {
    expect(errorOf({ NODE_ENV: "production" }))
      .to.include("lists itself only if it keeps its disk, and always stops before the next one starts")
      .and.include("balsa/client");
  });
});
