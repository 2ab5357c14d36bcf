/**
 * @module
 * The limits and rare cases of the HTTP API, which docs/reference/http.md leaves to OpenAPI. The texts are CommonMark.
 */

/** What holds for all endpoints. */
export const generalDetails: string = `
A replicated key-value store. Any node handles any request. The web console is at \`/ui\`, and \`GET /\`
redirects there if \`Accept\` lists \`text/html\`.

\`Idempotency-Key\` takes 1 to 128 visible characters. Once the write has been executed, every retry gets
the first outcome, even a failed condition, at any node and for at least 10 minutes. The same key with
another method, path, query, condition or body is 422. Reads ignore the header. A transaction's results
above 4 KiB are not stored, so its retry has \`"results":null\`. A restored cluster knows the newest keys of
its backup.

\`?redirect\` makes a follower return 307 to the leader instead of forwarding; stale reads do not accept it.
To send a token to the leader too, \`curl -L\` needs \`--location-trusted\`.

With \`--tokens required\`, a node sends and checks \`Balsa-Cluster-Id\` only for authenticated requests.
Malformed requests, and those rejected for their \`Host\` or \`Origin\`, may get no id. A bootstrap node that
waits for its peers sends none.

A read with a future \`revision\` gets 400. With \`level=stale\`, a node that has not reached the revision
waits. A read at an old revision has that revision as its \`Balsa-Revision\`.

A preflight allows the API's own request headers except \`Balsa-Batch\`, and also \`traceparent\`,
\`tracestate\`, \`baggage\`, \`sentry-trace\`, those of B3, \`X-Request-Id\`, \`X-Requested-With\`, \`Cache-Control\`
and \`Pragma\`.

Up to 16 requests of a connection are pipelined behind the current one, and more wait. A pipelined read
starts after the responses to earlier writes, and vice versa.`;

/** Keyed like `operations`. */
export const details: Readonly<Record<string, string>> = {
  "GET /key/*": `
\`GET /key/<key>\` returns 200 with the raw value, or 404. If \`Accept\` prefers \`application/json\` to
\`application/octet-stream\`, it returns the key's record: the value with its metadata. The default
\`Accept\` of axios gets the raw value. In a record, \`version\` counts the puts since the key was created.
- \`If-None-Match: "<modRevision>"\` returns 304 if the key has not changed, \`If-Match\` 412 if it has.
- \`Range: bytes=5-\` returns 206, or 416 beyond the end. Several ranges get the whole value. \`If-Range\`
  takes the \`ETag\`.
- Values carry \`Vary: Accept\` and \`Cache-Control: no-cache\`, and JSON carries \`no-store\`. A cache could
  confuse a record with the raw value, which has the same \`ETag\`. So \`If-None-Match\` on a record is
  ignored from a browser, or with a \`Via\` header.

A whole raw value of a key with an expiry has \`Balsa-Expires\`.`,

  "PUT /key/*": `
A value is stored in full and as sent. So \`Content-Range\` is 400, and a \`Content-Encoding\` such as \`gzip\`
is 415, as is a \`Transfer-Encoding\` other than \`chunked\`.

A client reads its own writes at the same node, at every read level.

\`expires\` takes a time in RFC 3339 with a zone, up to the year 9999, and excludes \`ttl\` and \`lease\`. A
past time is accepted. Records and events show it as \`expires\`, in UTC with milliseconds, and a whole raw
value has \`Balsa-Expires\`.

A key is overdue once its \`expires\` has passed by the clocks of both the leader and the serving node. A
linearizable or lease read of the key, a condition, a deletion, an increment and \`keep-expiry\` find it
absent, also in a transaction: they have it deleted first, and watches get one ordinary deletion.

During a leader's first 2 s, a call that names an overdue key waits until the leader has checked its
clock. If the leader's clock is not confirmed, the call finds the key. So does a write at a follower that
has not yet applied the put with that expiry.

If such deletions stall for 250 ms, as on a hung disk, 16 reads of overdue keys keep waiting at each node.
Further ones get 503 \`OVERLOADED\`, so that they do not hold up other reads.`,

  "GET /keys": `
\`limit\` is at most 10 000, and 1000 by default. All pages of a listing read one revision. A page ends
before its \`limit\` if it reaches 16 MiB. The last page has no \`cursor\`. With a \`cursor\`, either omit the
range, \`order\`, \`values\` and \`delimiter\`, or repeat them all.

Listings, counts and the ranges of a read-only transaction leave out the keys that were overdue when the
request arrived, and write nothing. Later pages leave out the same keys, and \`expired-by\` replaces that
time. A watch from that revision still gets each key's deletion, or its put if a renewal was in flight.

With \`Accept: application/x-ndjson\`, the whole range streams at one revision, one item a line, and takes
no \`cursor\`. A node serves 16 streams at a time, each for at most 30 minutes, and disconnects a client
that reads nothing for 30 s. An incomplete stream ends with a connection reset, which a proxy can hide.
With \`Accept: application/x-ndjson; end=true\`, a complete stream ends with the line \`{"end":true}\`, and
\`Content-Type\` repeats the parameter. To resume a stream, pass its \`Balsa-Revision\` as \`revision\`, and any
\`Balsa-Expired-By\` as \`expired-by\`.

With the further parameter \`ttl=expires\` in \`Accept\`, a key's own \`ttl\` that was never renewed appears as
\`expires\` in place of \`lease\`. If such a key was put after \`revision\`, it has its newer state.

With a \`delimiter\` of 1 to 255 bytes, \`items\` leaves out the keys that contain it after the prefix. The
start of each such key, up to and including the delimiter, appears once in \`folders\`, as \`{"key"}\` or
\`{"keyBase64"}\`. \`limit\` counts items and folders together. \`start\` and \`end\` may narrow the \`prefix\`, and
without a \`prefix\`, the top level is listed. A page's cost does not grow with the keys in large folders,
but it may with deleted or newer keys. Streams reject a delimiter with 400.`,

  "DELETE /keys": `
It requires \`prefix\`, \`start\` or \`end\`, and atomically deletes at most 100 000 keys or 64 MiB of keys and
values.

A node with less than 448 MiB of memory first measures the range, and responds 400 if the keys would not
fit. With 256 MB, the limit is 24 MiB of keys. The timeout starts again after the measurement.
- A key with \`expires\`, a lease or a \`ttl\` counts twice. A lease or \`ttl\` adds 128 bytes.
- A transaction counts the sum of the ranges in its larger branch.
- Values count only if a write through etcd's API returns them, with \`prev_kv\` or from a read. A read with
  a \`limit\` holds up to twice that many items.

\`?max-mod-revision=<n>\` deletes one page of \`atomic: false\`: keys that were written after revision \`n\`
stay. The range may then hold at most 4 096 keys or 8 MiB, including those that stay.`,

  "GET /count": `
With \`suffix\`, it counts only the keys that end with it. \`prefix=app/&folders=db/,web/\` counts up to 16
folders at one revision, and needs permission only for them. \`counts\` then lists their numbers, and
\`count\` is the sum.`,

  "GET /history": `
Needs read permission for the key. Exactly the changes after \`since\`, the compacted revision, are listed.
After a restore, all earlier revisions lie below it.

A change has \`kind\` (\`put\` or \`delete\`), \`revision\`, and the fields of a watch's event with \`prev=true\`.
If its age is known, \`ageMs\` is a lower bound, which omits outages and may omit idle time before an
election. Ages differ between nodes, so order changes by \`revision\`.

Each page takes \`key\` or \`keyBase64\`, the read levels, and \`cursor\` as in a listing. \`limit\` is 100 by
default and at most 1000, but a page ends at 4 MiB. All pages have the \`revision\` and \`since\` of the
first. A page that needs a change which has been compacted meanwhile is 410 \`COMPACTED\`.`,

  "POST /increment/*": `
\`POST /increment/<key>?by=5\` adds to a value in one command, and returns \`{"value","revision"}\`. \`by\` is 1
by default, and may be 0 or negative. A missing key counts as 0.
- The value is decimal text, without \`+\`, spaces, a newline or leading zeros. If the value or the sum is
  not a safe integer, the response is 400.
- Options such as \`?ttl=\` apply only if the request creates the key. Conditions work as with \`PUT\`, but
  \`If-Match\` takes only one tag.`,

  "POST /txn": `
To require that a listing is unchanged, compare its range with its length as \`count\`, its revision as
\`modRevisionMax\`, and any \`Balsa-Expired-By\` as \`expiredBy\`. In a transaction that writes, the keys
that expire by then are deleted first, if the leader's clock has passed them. While one remains, the compare fails.

A put's result has the \`lease\` that its \`ttl\` granted, and a get's result is \`null\` if the key does not
exist. Each operation sees the changes of those before it, and no path through the branches may change a
key twice. A put with \`"joinsLine":true\` appends a queue's item to its line, and later operations do not
see it. One with \`"track":true\` adds an item to a group or batch, pauses, or sets a group's limits.

A \`range\` has no cursor. Without a \`limit\`, it ends after 1000 items, and has \`"more":true\` if keys
remain. But if the branch later deletes an overlapping range, it returns all its keys. If the response
cannot hold those, the transaction is 400 and changes nothing.

A transaction that writes has the overdue keys of its ranges deleted first, except below \`balsa/\`. If they
are more than 2048, it gets 503 \`OVERLOADED\` until the leader has caught up.

A transaction has at most 1024 operations, 1024 compares and 128 puts with a \`ttl\`, in all its branches
and up to 16 levels of nested transactions. Its response has at most 16 MiB and 10 000 keys.

A read-only transaction writes no log entry, and takes \`level\`, \`max-age\` and \`Balsa-Min-Revision\`, but
not \`revision\`.`,

  "POST /queue/take": `
The worker of a queue acknowledges finished items, and takes a new item for each of up to 256 free slots.
It needs read and write permission for the queue's keys.

A worker that only calls this route strands items. Failures, backoff and the recovery after a crash are in
the Node.js worker, so without one, an item whose attempt does not succeed never runs again.
- The response is \`LEASE_NOT_FOUND\` unless the worker has its key below \`index/worker/\`, on the request's
  lease.
- The request is safe to repeat: a filled slot returns the same item again, without counting against the
  rate.
- With \`"rate":{"max":10,"perMs":1000}\`, it takes only what the queue's window still allows. If that
  leaves slots empty, the response has \`"end":"rate"\`, and \`waitMs\` until the window ends.`,

  "POST /queue/:id/items": `
The body is the item's JSON, and is stored as sent, whatever its \`Content-Type\`. A leading byte order mark
is dropped. A body that is not JSON in UTF-8, or is nested more than 1000 deep, is 400, and one above the
limit for a value is 413. An integer whose digits would change in JavaScript, as most do above 2^53, is
400 too: send it as a string.

An unusable or unknown parameter, such as \`replace\`, is 400. \`delay\` and \`uniqueFor\` count by the leader's
clock. No route adds several items, or waits for a result.
- \`added\` is false if the id is waiting, running or dead, or if \`uniqueFor\` holds it. Otherwise a done id
  runs again, and loses its old result.
- With \`Idempotency-Key\` or \`Balsa-Session\`, a retry returns the first id and adds nothing, at any node.
  Once that outcome has expired, a retry runs a done item again, unless it has \`uniqueFor\`.
- A valid \`traceparent\` header is stored with its \`tracestate\`, so the item's attempts continue that
  trace. An invalid one is ignored, and so is an unusable \`tracestate\`. A retry may change both headers.
- Write permission for \`balsa/queue/<name>/\` is enough, with the name escaped as by \`encodeURIComponent\`.
  It also lets the sender delete the queue's items.
- The add is one transaction, so origins, audits, limits and full disks treat it like the client's \`add\`.`,

  "GET /queue/:id/items": `
It needs read permission for all of \`balsa/queue/<name>/\`, and reads one revision.

\`state\` is \`waiting\`, \`running\`, \`dead\` or \`done\`. Poll until the item is done or dead. A result needs a
worker with \`keep\`: without it, an item that has succeeded is 404. Numbers are JavaScript's, as a worker
sees them. A node serves eight such reads at a time, and scans the running items to find one of them.`,

  "POST /batch": `
\`POST /batch\` carries up to 64 requests in at most 256 KiB: \`GET\`, \`PUT\` and \`DELETE\` of \`/key/<key>\`,
\`POST /increment/<key>\`, \`POST /lease/<id>/keepalive\`, and \`POST /txn\` without a query. It is not a
transaction: the requests run concurrently, and each has its own revision, outcome, permission check and
timeout. A node that serves batches responds with \`Balsa-Batch: 1\` to any request with that header.

Both bodies are sequences of frames. A frame has the length of its head, at most 2048, and the length of
its body, at most 32 KiB, each as 4 bytes, big-endian. The head and the body follow. A request's head is
lines separated by \`\\n\`: the method, the target, then a name and a value for each header. A response's
head starts instead with the request's index, from 0, and the status.
- Headers of a request are in lower case: \`accept\`, \`if-match\`, \`if-none-match\`, \`balsa-timeout\`,
  \`balsa-min-revision\`, \`idempotency-key\`, \`balsa-session\` and \`balsa-cluster-id\`. The batch's
  \`Authorization\`, \`Host\` and \`Origin\` apply to all its requests, but its \`Balsa-Timeout\` does not. An
  idempotency key, session, condition or minimum revision on the batch itself is 400.
- Responses are streamed in a 200 response, each when it is ready. A key's read whose response would
  exceed 32 KiB gets the status 421 and no headers: send it again outside a batch.
- A transaction's response above 32 KiB comes in several frames, whose bodies are joined. All but the last
  have the status 100 and no headers. Frames of other responses may come between them.
- A malformed batch is 400, as is one with no requests or too many. One that is too large is 413. None of
  its requests is then applied. A node before 0.16 responds 400 to a batch with a transaction.
- A proxy that restricts keys by path has to block \`/batch\`, like \`/txn\`.`,

  "POST /compact": `
Drops the revisions below \`revision\` at once. A read of an earlier revision is then 410 \`COMPACTED\`.`,

  "GET /lease": `
It has pages like a listing of keys, but each page is a separate read.`,

  "POST /lease": `
A lease lives for 1 s to 365 days. Its id is a signed 64-bit integer in a string.

A node with less than 448 MiB of memory responds 400 to a put that would make a lease too large to end.
With 256 MB, it rejects a key of more than 838 bytes once the lease has 8 MiB of keys, not counting their
values.`,

  "POST /lease/:id/keepalive": `
Resets the lease to its full time to live.`,

  "POST /session": `
A write in the session has the header \`Balsa-Session: <id>; number=<n>; awaited=<n>\`.
- \`new\` is required, so that no session opens behind a proxy that removes the header, where retries would
  execute twice.
- \`number\` counts the writes from 1, with up to 15 digits. A retry repeats the number. Writes may arrive
  in any order.
- \`awaited\` is the lowest number whose response the client still awaits: \`number\` itself, or up to 4 095
  less. The cluster forgets the outcomes of lower numbers, and rejects writes with them.

A session need not be closed: it expires after at least 10 minutes without a write.

All sessions share 64 MiB, and new sessions are rejected once half of that is used. A session has 1 MiB
for outcomes; beyond that, a retried transaction may have \`"results":null\`.`,

  "GET /watch": `
The response is \`text/event-stream; charset=utf-8\`. \`EventSource\` reads it, but cannot send a token.
\`max-age\` is at least \`3s\`, and keep-alives are sent at least that often.

The watch waits for a future \`since\`. Without \`since\`, it needs a leader, and starts after all
acknowledged writes, at \`Balsa-Revision\`. \`Balsa-Timeout\` and \`Balsa-Min-Revision\` apply to the start.

Send the last event's \`id\` as \`Last-Event-ID\`, to any node. It overrides \`since\`. Send the
\`Balsa-Cluster-Id\` along, as \`client.watch\` does. \`EventSource\` cannot. It still gets 410 from a restored
cluster, but a newly bootstrapped one sends it no changes until it reaches that revision.

The last change of a command has the revision as its id, and earlier ones have \`<revision>.<n>\`. So a
stream that is cut between them resumes exactly.

Programs that treat every event as a change must skip \`event: progress\`. Its \`{"revision"}\` says that
everything up to that revision has been sent. A stream sends this event at its start and after 10 idle
seconds, together with a comment and a block that has only an \`id\`. A watch with \`max-age\` also gets the
event when it has read the history to its end.

A watch that is caught up may have 1 MiB of unsent data, and all watches of a node 64 MiB together. Beyond
that, the watch ends with \`event: lagged\` and \`{"resume":<revision>}\`: reconnect with that revision as
\`since\`. A client that does not read this event within 10 s is disconnected.

Watches that read history share 32 MiB of those 64 MiB, and a slow client blocks no other. A client that
reads nothing is disconnected after 30 to 60 s, or after 2 to 4 s if another watch waits for its memory.

Shared limits are lower in small containers.

A node serves 10 000 watches and subscriptions together, if the limit of open files allows it. More are
503 \`OVERLOADED\`, and their connections are closed. A watch whose client has closed its half of the
connection can keep reading, until a new stream needs its slot.`,

  "POST /watch": `
It counts as one watch, and sends each change once. It takes up to 1000 ranges, whose keys and prefixes
have at most 256 KiB in all. A single key counts one byte more than its length, and \`start\` and \`end\`
count as the longer of the two. A token needs read permission for every range. Such watches share 128 MiB
on a node, about 200 000 ranges; more are 503 \`OVERLOADED\`.`,

  "PUT /cache/:id": `
Creates a group on all nodes, or updates and empties it. It takes \`If-None-Match: *\`, or \`If-Match\` with the
\`ETag\` of \`GET\`, which covers only the settings. A group's counters are \`balsa_cache_…\` in \`/metrics\`.

A group holds at most \`bytesMax\` / 128 values, but always allows 1024. A value above \`bytesMax\` is served,
but not cached. A group's name has 1 to 64 characters and no slash. Its settings take at most 16 KiB.

With an HTTP server as the source:
- A key with a \`.\` or \`..\` segment is missing.
- gzip is decoded, and other encodings fail. A private CA needs \`NODE_EXTRA_CA_CERTS\`.
- With \`NODE_USE_ENV_PROXY=1\`, requests use \`HTTP_PROXY\` or \`HTTPS_PROXY\`, unless \`NO_PROXY\` names the host.
- With \`passContentType\`, a value has the origin's \`Content-Type\`, if that is valid and at most 256
  characters long.

If a key's owner is silent for a second, other nodes load from the source themselves. A node opens at most
512 connections for loads.

With \`followCacheControl\`, the origin's response decides what the group does:
- With \`no-store\`, \`private\`, \`no-cache\` or \`Vary: *\`, it does not cache it: each read, even a concurrent
  one, loads its own.
- With \`s-maxage\`, else \`max-age\`, else \`Expires\`, it caches it for that time minus its age, and at most for
  \`ttl\`.
- With none of these, it caches it for \`ttl\`; without \`ttl\`, for a tenth of the time since \`Last-Modified\`;
  without both, not at all.
- With \`must-revalidate\`, \`proxy-revalidate\` or \`s-maxage\`, it never serves it stale, whatever
  \`staleWhileRevalidate\` is.
- With \`stale-while-revalidate\`, it serves it stale for at most that time, if the group has
  \`staleWhileRevalidate\`.

The age comes from \`Age\` and \`Date\`, so an origin whose clock is behind gets more requests. A missing key is
cached for one second at most. An expired value is loaded in full, without a conditional request.

Responses to clients carry \`Age\`. In every group, their \`Cache-Control\` is \`no-store\` for a \`no-store\` or
\`private\` value, and otherwise \`no-cache\`. A client's own \`Cache-Control\` is ignored: forget the key
instead.`,

  "PUT /channel": `
\`PUT /channel?key=…&publisher=…&number=…\` publishes a one-line JSON array of messages that are not
durable, and needs write permission for the key. With \`after=<revision>\`, subscribers first deliver the
durable message of that revision.`,

  "POST /channel": `
\`POST /channel\` with \`{"keys":[…]}\` subscribes to up to 1000 keys. It needs read permission, and streams
these server-sent events:
- \`open\` has the stream's \`id\`, the streams that it has \`replaced\`, and \`used\` as for \`gap\`.
- \`messages\` has one line with the parameters of the \`PUT\`, and one with its array. Drop the event unless
  the publisher's \`number\` has risen.
- \`gap\` means that messages may be lost. \`used\` lists the stream's keys that may ever have had messages.
- \`replaced\` means that a request with \`replaces\` continues this stream.`,
};
