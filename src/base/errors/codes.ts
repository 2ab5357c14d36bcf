/**
 * @module
 * The registry of client errors: code, HTTP status, outcome of the write, and advice.
 *
 * A test checks the table in docs/reference/errors.md against it.
 */

/** What an error means for the write. It is `not-applied` only if that is certain. */
export type Outcome = "not-applied" | "unknown";

export interface ErrorKind {
  /** HTTP status. */
  readonly status: number;
  /** A short sentence that is the same for every occurrence (RFC 9457 `title`). */
  readonly title: string;
  readonly outcome: Outcome;
  /** What the client should do. */
  readonly advice: string;
}

function rejected(status: number, title: string, advice: string): ErrorKind {
  return { status, title, outcome: "not-applied", advice };
}

function uncertain(status: number, title: string, advice: string): ErrorKind {
  return { status, title, outcome: "unknown", advice };
}

export type ErrorCode =
  | "BAD_REQUEST"
  | "UNAUTHENTICATED"
  | "FORBIDDEN"
  | "KEY_NOT_FOUND"
  | "LEASE_NOT_FOUND"
  | "MEMBER_NOT_FOUND"
  | "NO_SUCH_GROUP"
  | "TOKEN_NOT_FOUND"
  | "ROUTE_NOT_FOUND"
  | "METHOD_NOT_ALLOWED"
  | "REQUEST_TIMEOUT"
  | "MEMBER_EXISTS"
  | "TOKEN_EXISTS"
  | "CONFIG_CHANGE_PENDING"
  | "LAST_VOTER"
  | "QUORUM_AT_RISK"
  | "NO_FREE_SLOT"
  | "COMPACTED"
  | "SESSION_EXPIRED"
  | "PRECONDITION_FAILED"
  | "VALUE_TOO_LARGE"
  | "UNSUPPORTED_ENCODING"
  | "RANGE_NOT_SATISFIABLE"
  | "WRONG_HOST"
  | "IDEMPOTENCY_MISMATCH"
  | "HEADERS_TOO_LARGE"
  | "INTERNAL"
  | "SOURCE_FAILED"
  | "NO_LEADER"
  | "OVERLOADED"
  | "LEADERSHIP_LOST"
  | "TOO_STALE"
  | "SHUTTING_DOWN"
  | "TIMEOUT"
  | "STORAGE_FULL"
  | "UNREACHABLE"
  | "CONNECTION_LOST";

export const errorKinds: Readonly<Record<ErrorCode, ErrorKind>> = {
  BAD_REQUEST: rejected(400, "The request is malformed", "Fix the request."),
  UNAUTHENTICATED: rejected(401, "The request is not authenticated", "Send a valid token."),
  FORBIDDEN: rejected(403, "The request is not allowed", "Use a token or an origin that is allowed."),
  KEY_NOT_FOUND: rejected(404, "The key does not exist", "Nothing; this is a normal result."),
  LEASE_NOT_FOUND: rejected(404, "The lease does not exist", "Grant a new lease."),
  MEMBER_NOT_FOUND: rejected(404, "No member has this id", "List the members."),
  NO_SUCH_GROUP: rejected(404, "No cache group has this name", "Create the group first."),
  TOKEN_NOT_FOUND: rejected(404, "No token has this name", "List the tokens."),
  ROUTE_NOT_FOUND: rejected(404, "There is nothing at this path", "See the routes in docs/reference/http.md."),
  METHOD_NOT_ALLOWED: rejected(405, "The path does not support this method", "Use a method that `Allow` names."),
  REQUEST_TIMEOUT: rejected(408, "The request took too long to arrive", "Send it again, faster."),
  MEMBER_EXISTS: rejected(
    409,
    "A member has this id or address already",
    "Choose another, or remove that member first.",
  ),
  TOKEN_EXISTS: rejected(409, "A token has this name already", "Choose another name, or revoke that token first."),
  CONFIG_CHANGE_PENDING: rejected(409, "Another membership change is in progress", "Try again when it is done."),
  LAST_VOTER: rejected(409, "The last voter cannot be removed", "Add a member first."),
  QUORUM_AT_RISK: rejected(
    409,
    "The change would leave too few live voters for a quorum",
    "Bring a voter back, or remove those that are dead first.",
  ),
  NO_FREE_SLOT: rejected(409, "The managed cluster admits no more voters", "Use the cluster as a client."),
  COMPACTED: rejected(410, "The revision is compacted", "Start again from a current revision."),
  SESSION_EXPIRED: uncertain(
    410,
    "The session has expired, or no longer awaits this write",
    "Open a new session; read the state first if the write was sent before.",
  ),
  PRECONDITION_FAILED: rejected(412, "The key does not meet the request's condition", "Read it again, then decide."),
  VALUE_TOO_LARGE: rejected(413, "The body is larger than the limit", "Split the value, or raise the limit."),
  UNSUPPORTED_ENCODING: rejected(415, "The body is encoded", "Send it without Content-Encoding."),
  RANGE_NOT_SATISFIABLE: rejected(416, "The value ends before the range begins", "Request a range within the value."),
  WRONG_HOST: rejected(421, "This node does not serve that Host", "Name it with --allowed-host."),
  IDEMPOTENCY_MISMATCH: rejected(
    422,
    "Another request has this idempotency key or number",
    "Repeat a write unchanged, and give a new write a fresh one.",
  ),
  HEADERS_TOO_LARGE: rejected(431, "The header is larger than the limit", "Send a shorter header."),
  INTERNAL: uncertain(500, "The node failed", "Read the state before you try again."),
  SOURCE_FAILED: rejected(502, "The source of the cache group failed", "Try again later."),
  NO_LEADER: rejected(503, "No leader is known", "Try again; a quorum may be down."),
  OVERLOADED: rejected(503, "The node is overloaded", "Try again after Retry-After."),
  LEADERSHIP_LOST: uncertain(
    503,
    "Leadership moved while the request waited",
    "Read the state, or send it again under an Idempotency-Key.",
  ),
  TOO_STALE: rejected(503, "This node is further behind than the request allows", "Try again, or use another node."),
  SHUTTING_DOWN: rejected(503, "The node is shutting down", "Use another node."),
  TIMEOUT: uncertain(504, "The request timed out", "Read the state, or send it again under an Idempotency-Key."),
  STORAGE_FULL: rejected(507, "A voter's disk is full", "Delete keys and compact, or enlarge the disk."),
  // The next two come from the client, never from a node. Their status is what a gateway would send.
  UNREACHABLE: rejected(503, "No endpoint can be reached", "Check that the nodes run and the addresses are right."),
  CONNECTION_LOST: uncertain(
    504,
    "The connection broke before the response",
    "Read the state, or send it again under an Idempotency-Key.",
  ),
};

export function isErrorCode(value: unknown): value is ErrorCode {
  return typeof value === "string" && Object.hasOwn(errorKinds, value);
}
