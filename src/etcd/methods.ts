/**
 * @module
 * The methods of etcd's API: their paths in gRPC and in the JSON gateway, their messages, and the types of their handlers.
 */

import type { Call } from "../server/service/auth/access.ts";
import type { EtcdContext } from "./context.ts";
import type { PlainGet, Rpc, RpcStream } from "./rpc.ts";
import type { MessageName } from "./schema/table.ts";
import type { Decoded, Encodable } from "./schema/types.ts";

/** `anonymous` is unary, and is not authenticated. `serverStream` has one request. */
type Kind = "unary" | "anonymous" | "serverStream" | "bidiStream";

/** The gRPC path is `/SERVICE/NAME`. The JSON paths are below `/v3/`. */
export type EtcdMethod = readonly [
  service: keyof typeof services,
  kind: Kind,
  request: MessageName,
  response: MessageName,
  ...jsonPaths: string[],
];

export const services = {
  kv: "etcdserverpb.KV",
  watch: "etcdserverpb.Watch",
  lease: "etcdserverpb.Lease",
  cluster: "etcdserverpb.Cluster",
  maintenance: "etcdserverpb.Maintenance",
  auth: "etcdserverpb.Auth",
  lock: "v3lockpb.Lock",
  election: "v3electionpb.Election",
  health: "grpc.health.v1.Health",
} as const;

export const methods = {
  Range: ["kv", "unary", "RangeRequest", "RangeResponse", "kv/range"],
  Put: ["kv", "unary", "PutRequest", "PutResponse", "kv/put"],
  DeleteRange: ["kv", "unary", "DeleteRangeRequest", "DeleteRangeResponse", "kv/deleterange"],
  Txn: ["kv", "unary", "TxnRequest", "TxnResponse", "kv/txn"],
  Compact: ["kv", "unary", "CompactionRequest", "HeaderResponse", "kv/compaction"],
  Watch: ["watch", "bidiStream", "WatchRequest", "WatchResponse", "watch"],
  LeaseGrant: ["lease", "unary", "LeaseGrantRequest", "LeaseGrantResponse", "lease/grant"],
  LeaseRevoke: ["lease", "unary", "LeaseRevokeRequest", "HeaderResponse", "lease/revoke", "kv/lease/revoke"],
  LeaseKeepAlive: ["lease", "bidiStream", "LeaseKeepAliveRequest", "LeaseKeepAliveResponse", "lease/keepalive"],
  LeaseTimeToLive: [
    "lease",
    "unary",
    "LeaseTimeToLiveRequest",
    "LeaseTimeToLiveResponse",
    "lease/timetolive",
    "kv/lease/timetolive",
  ],
  LeaseLeases: ["lease", "unary", "Empty", "LeaseLeasesResponse", "lease/leases", "kv/lease/leases"],
  MemberList: ["cluster", "unary", "MemberListRequest", "MemberListResponse", "cluster/member/list"],
  Alarm: ["maintenance", "unary", "AlarmRequest", "AlarmResponse", "maintenance/alarm"],
  Status: ["maintenance", "unary", "Empty", "StatusResponse", "maintenance/status"],
  Defragment: ["maintenance", "unary", "Empty", "HeaderResponse", "maintenance/defragment"],
  Hash: ["maintenance", "unary", "Empty", "HashResponse", "maintenance/hash"],
  HashKV: ["maintenance", "unary", "HashKVRequest", "HashKVResponse", "maintenance/hashkv"],
  Snapshot: ["maintenance", "serverStream", "Empty", "SnapshotResponse", "maintenance/snapshot"],
  MoveLeader: ["maintenance", "unary", "MoveLeaderRequest", "HeaderResponse", "maintenance/transfer-leadership"],
  Authenticate: ["auth", "anonymous", "AuthenticateRequest", "AuthenticateResponse", "auth/authenticate"],
  AuthStatus: ["auth", "anonymous", "Empty", "AuthStatusResponse", "auth/status"],
  RoleList: ["auth", "unary", "Empty", "AuthRoleListResponse", "auth/role/list"],
  Lock: ["lock", "unary", "LockRequest", "LockResponse", "lock/lock"],
  Unlock: ["lock", "unary", "UnlockRequest", "HeaderResponse", "lock/unlock"],
  Campaign: ["election", "unary", "CampaignRequest", "CampaignResponse", "election/campaign"],
  Proclaim: ["election", "unary", "ProclaimRequest", "HeaderResponse", "election/proclaim"],
  Leader: ["election", "unary", "LeaderRequest", "LeaderResponse", "election/leader"],
  Observe: ["election", "serverStream", "LeaderRequest", "LeaderResponse", "election/observe"],
  Resign: ["election", "unary", "ResignRequest", "HeaderResponse", "election/resign"],
  Check: ["health", "anonymous", "HealthCheckRequest", "HealthCheckResponse"],
} as const;

export type MethodName = keyof typeof methods;
export type RequestOf<Name extends MethodName> = Decoded<(typeof methods)[Name][2]>;
export type ResponseOf<Name extends MethodName> = Encodable<(typeof methods)[Name][3]>;
export type UnaryCall<Name extends MethodName> = Call<Rpc<ResponseOf<Name>>>;
export type StreamCall<Name extends MethodName> = Call<RpcStream<RequestOf<Name>, ResponseOf<Name>>>;

interface HandlerByKind<Name extends MethodName> {
  unary(context: EtcdContext, call: UnaryCall<Name>, request: RequestOf<Name>): void;
  anonymous(context: EtcdContext, rpc: Rpc<ResponseOf<Name>>, request: RequestOf<Name>): void;
  serverStream(context: EtcdContext, call: StreamCall<Name>, request: RequestOf<Name>): void;
  /** Sets `call.request.onMessage` before it returns. */
  bidiStream(context: EtcdContext, call: StreamCall<Name>): void;
}

/** A handler may throw an EtcdError or a BalsaError. A method without a handler is UNIMPLEMENTED. */
export type Handlers = {
  readonly [Name in MethodName]?: HandlerByKind<Name>[(typeof methods)[Name][1]];
} & {
  /** For GET. The request is not authenticated. */
  readonly [Path in PagePath]?: (context: EtcdContext, page: PlainGet, query: URLSearchParams) => void;
};

export const pagePaths = ["/version", "/health", "/livez", "/readyz"] as const;
export type PagePath = (typeof pagePaths)[number];
