const { SpanStatusCode } = require("@opentelemetry/api");
const { getNodeAutoInstrumentations } = require("@opentelemetry/auto-instrumentations-node");
const { NodeSDK } = require("@opentelemetry/sdk-node");

const sdk = new NodeSDK({
  instrumentations: getNodeAutoInstrumentations({
    "@opentelemetry/instrumentation-http": {
      // Balsa's background requests have no parent span.
      requireParentforOutgoingSpans: true,
      // An instance without a node responds to polls and probes on the app's thread.
      ignoreIncomingRequestHook: ({ socket }) => socket.localPort === 8091,
      // The read of a missing key is no failure.
      applyCustomAttributesOnSpan(span, _request, { statusCode, headers }) {
        if (statusCode === 404 && headers?.["balsa-cluster-id"]) span.setStatus({ code: SpanStatusCode.OK });
      },
    },
    // These would start a trace for each connection and each lookup.
    "@opentelemetry/instrumentation-net": { enabled: false },
    "@opentelemetry/instrumentation-dns": { enabled: false },
  }),
});
sdk.start();
// The SDK patches a module when it is required. This extends the patches to ES modules, such as Balsa.
require("node:http");
require("node:https");
require("node:module").syncBuiltinESMExports();
process.once("beforeExit", () => void sdk.shutdown().catch((error) => process.emitWarning(String(error))));
