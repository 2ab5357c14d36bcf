"""A lock that excludes `client.lock` of Node.js. docs/guides/other-languages.md shows its use."""

import json, threading, time, uuid
from contextlib import contextmanager, suppress
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.parse import quote, urlencode
from urllib.request import Request, urlopen

class LockLost(Exception):
    pass

def clocks():  # The monotonic clock may stop while the machine sleeps.
    return time.monotonic(), time.time()

@contextmanager
def lock(nodes, name, ttl=10, token=None):
    prefix = "balsa/lock/" + quote(name, safe="!'()*") + "/"
    token = (token or "").strip()
    if not (token.isascii() and token.isprintable()):  # urllib's error would print the token.
        raise ValueError("the token has an invalid character")
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    ended, confirmed, preferred, last_error = threading.Event(), clocks(), None, None

    def check():
        if max(now - then for now, then in zip(clocks(), confirmed)) > 0.9 * ttl:
            ended.set()
        if ended.is_set():
            raise LockLost(name) from last_error

    def send(method, path, body=None, extra={}):  # Tries each node once.
        nonlocal preferred, last_error
        for node in sorted(nodes, key=lambda node: node != preferred):
            request = Request(node + path, body, {**headers, **extra}, method=method)
            try:
                with urlopen(request, timeout=ttl / 5) as response:
                    result = {} if response.status == 204 else json.loads(response.read())
                    headers.setdefault("Balsa-Cluster-Id", response.headers["Balsa-Cluster-Id"])
                preferred, last_error = node, None
                return result
            except HTTPError as error:
                last_error = error
                if error.code in (404, 410):  # The key, lease or cluster is gone.
                    raise LockLost(name) from error
                if error.code < 500:
                    raise
            except (OSError, HTTPException, ValueError) as error:
                last_error = error

    def call(*request):
        while True:
            check()
            if (result := send(*request)) is not None:
                check()
                return result
            time.sleep(0.2)

    def renew():
        nonlocal confirmed
        try:
            with suppress(LockLost):
                while not ended.wait(ttl / 5):
                    sent = clocks()
                    call("POST", f"/lease/{lease}/keepalive")
                    confirmed = sent
                    call("GET", path, None, {"Accept": "application/json"})
        finally:
            ended.set()

    def list_keys():
        query, revisions = {"prefix": prefix, "values": "false"}, {}
        while True:
            page = call("GET", "/keys?" + urlencode(query))
            for item in page["items"]:
                revisions[item.get("key") or item["keyBase64"]] = item["createRevision"]
            if not page.get("cursor"):
                return revisions
            query["cursor"] = page["cursor"]

    lease = call("POST", "/lease", json.dumps({"ttl": f"{ttl}s"}).encode())["id"]
    key = prefix + lease
    path = "/key/" + quote(key, safe="")
    try:
        call("PUT", f"{path}?lease={lease}", b"", {"Idempotency-Key": str(uuid.uuid4())})
        threading.Thread(target=renew, daemon=True).start()
        while True:
            revisions = list_keys()
            if key not in revisions:
                raise LockLost(name)
            if revisions[key] == min(revisions.values()):
                break
            time.sleep(0.2)
        yield revisions[key], check
        check()
    finally:
        ended.set()
        with suppress(LockLost, HTTPError):  # An unrevoked lease expires.
            send("DELETE", f"/lease/{lease}")
