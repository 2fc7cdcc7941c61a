"""The hand-written parts of the OpenAPI file: its operations, required fields and descriptions."""

from typing import NamedTuple


class Route(NamedTuple):
    path: str
    # The operationId. If the path has both HTTP methods, it belongs to GET, and POST gets the suffix ByPost.
    operation: str
    # The gRPC method whose messages are the bodies.
    rpc: str
    http_methods: str
    summary: str
    description: str = ""


INTRODUCTION = """\
Holdfast provides locks with leases and fencing tokens, sessions, leader election and rate limits.

**A refusal is a normal response with the status 200, so always check the body.** Only `/v1/allow` and `/v1/check`
report their decision as the status. An error has a problem details body (RFC 9457).

64-bit integers, durations and timestamps are strings. A field that you omit has its default value, and an unknown
field is an error. Later releases may add members and enum values to responses.

A client must renew its lease in time, and stop its work before the lease can end. "Writing a correct client" in
docs/reference/grpc.md lists the rules. docs/reference/routes.md also has the paths that this file omits, which are
for operating a cluster and for agents.
"""

TAGS = {
    "locks": "Exclusive locks with leases, queues and fencing tokens.",
    "sessions": "A session keeps many locks alive with one keepalive.",
    "elections": "An election is a lock whose holder publishes a value.",
    "quota": "Rate limits. Amounts under `/v1/quota/` are in thousandths of a token. The service decides each request "
             "for a central pool, and agents decide those for a leased pool.",
}

ADMIN = "This operation needs the role `admin`."
NO_RETRY = "**Do not resend a request whose outcome is unknown,** because its tokens may have been spent."
SEARCH = ("The node responds from its own copy of the state, which may lag, and returns only what the caller may read. "
          "A page may be short or empty although more follow, so continue until `next_page_token` is empty. An agent "
          "does not serve this operation.")

ROUTES = (
    Route("/v1/locks/acquire", "acquireLock", "Locks.Acquire", "post", "Acquire a lock",
          "With `wait`, this is a long poll that ends when the lock is granted or the wait is over. After an unknown "
          "outcome, send the same request with the same `request_id`. After a refusal, use a new one."),
    Route("/v1/locks/acquire-shared", "acquireSharedLock", "Locks.AcquireShared", "post",
          "Acquire a lock in shared mode, or permits of a semaphore",
          "This works like an acquire, and its lease is renewed, released and cancelled in the same way."),
    Route("/v1/locks/renew", "renewLock", "Locks.Renew", "post", "Renew a lease",
          "Renew after a third of the TTL. A renewal also confirms a provisional grant. It is safe to retry."),
    Route("/v1/locks/release", "releaseLock", "Locks.Release", "post", "Release a lock",
          "Stop the work first, because the next client can be granted the lock immediately. It is safe to retry."),
    Route("/v1/locks/cancel", "cancelAcquire", "Locks.Cancel", "post", "Withdraw an acquire by its request ID",
          "This works even if the acquire has not arrived yet. If the outcome is `STILL_GRANTED`, repeat the acquire "
          "to get the lease ID, and release the lock."),
    Route("/v1/locks/describe", "describeLock", "Locks.Describe", "get post",
          "Get the holder, queue and recent history of a lock"),
    Route("/v1/locks/holders", "listHolders", "Locks.ListHolders", "get post",
          "List the holders of a lock, the oldest first"),
    Route("/v1/locks/break-holder", "breakHolder", "Locks.BreakHolder", "post", "Take a lock from one of its holders",
          ADMIN),
    Route("/v1/locks/list", "listLocks", "Locks.List", "get post", "List the locks with a prefix"),
    Route("/v1/locks/search", "searchLocks", "Inspection.SearchLocks", "get post",
          "Filter and sort the locks of all namespaces", SEARCH),
    Route("/v1/locks/waits", "listWaits", "Inspection.ListWaits", "get post",
          "List the requests that wait for a lock, the longest wait first", SEARCH),
    Route("/v1/locks/check-token", "checkToken", "Locks.CheckToken", "get post",
          "Check whether a fencing token is current",
          "This does not replace fencing, because the response may be out of date when it arrives."),
    Route("/v1/locks/allot-token", "allotToken", "Locks.AllotToken", "post",
          "Issue a fencing token for a lock that is held outside of Holdfast",
          "This takes no lock, and is safe to retry."),
    Route("/v1/locks/check-run", "checkRun", "Locks.CheckRun", "post",
          "Check whether the job of a lock has succeeded in this period or for this key",
          "Check again after you have acquired the lock. This is safe to retry."),
    Route("/v1/locks/check-period", "checkPeriod", "Locks.CheckPeriod", "post",
          "Check whether the job of a lock has succeeded in the period in which a call began",
          "Under the lock, check the response's key with `/v1/locks/check-run`. This is safe to retry."),
    Route("/v1/locks/runs", "listRuns", "Locks.ListRuns", "get post", "List the records of successful runs"),
    Route("/v1/locks/forget-run", "forgetRun", "Locks.ForgetRun", "post", "Delete the record of a run",
          ADMIN),
    Route("/v1/locks/record-run", "recordRun", "Locks.RecordRun", "post", "Record that the job of a lock has succeeded",
          "Send this before you release the lock. It is safe to retry."),
    Route("/v1/locks/break", "breakLock", "Locks.Break", "post", "Take a lock away from its holder",
          f"The holder can no longer renew its lease. Check the lock before you retry. {ADMIN}"),
    Route("/v1/locks/watch", "watchLocks", "Locks.Watch", "get", "Stream the changes of the locks with a prefix",
          "The first event is `started`, and a `change` follows for each change. After a `gap`, read the current "
          "state and then apply the events that follow. An event's `id` is its position in the log. If several "
          "changes share a position, only the last has an `id`."),
    Route("/v1/sessions/open", "openSession", "Sessions.Open", "post", "Open a session",
          "To hold a lock on the session, set `session_id` instead of `ttl` in the acquire."),
    Route("/v1/sessions/keep-alive", "keepSessionAlive", "Sessions.KeepAlive", "post", "Renew a session and its locks"),
    Route("/v1/sessions/close", "closeSession", "Sessions.Close", "post", "End a session with its locks and waiters"),
    Route("/v1/sessions/describe", "describeSession", "Sessions.DescribeSession", "post", "Get the state of a session"),
    Route("/v1/sessions/list", "listSessions", "Inspection.ListSessions", "get post",
          "List the open sessions, the oldest first",
          f"An identity with an `allow` list sees only its own sessions. {SEARCH}"),
    Route("/v1/elections/campaign", "campaign", "Elections.Campaign", "post", "Acquire the leadership",
          "This works like `/v1/locks/acquire`, and also publishes a value. Renew the lease with `/v1/locks/renew`."),
    Route("/v1/elections/proclaim", "proclaim", "Elections.Proclaim", "post", "Replace the leader's value"),
    Route("/v1/elections/resign", "resign", "Elections.Resign", "post", "Release the leadership"),
    Route("/v1/elections/leader", "getLeader", "Elections.Leader", "get post", "Get the current leader"),
    Route("/v1/elections/observe", "observeLeader", "Elections.Observe", "get", "Stream the leader and its changes",
          "The first `leader` event is the current state. The stream may skip leaders, but their fencing tokens "
          "always increase, and it reports a vacancy."),
    Route("/v1/quota/set", "setPool", "Quota.SetPool", "post", "Create or change a leased pool", ADMIN),
    Route("/v1/quota/drop", "dropPool", "Quota.DropPool", "post", "Delete a leased pool",
          f"The pool disappears when its last lease has ended. {ADMIN}"),
    Route("/v1/quota/describe", "describePool", "Quota.DescribePool", "get post",
          "Get the limit, leases and usage of a leased pool"),
    Route("/v1/quota/list", "listPools", "Quota.ListPools", "get post", "List the leased pools with a prefix"),
    Route("/v1/quota/central/set", "setCentralPool", "CentralQuota.SetCentralPool", "post",
          "Create or change a central pool", f"Its buckets keep what they have spent. {ADMIN}"),
    Route("/v1/quota/central/drop", "dropCentralPool", "CentralQuota.DropCentralPool", "post",
          "Delete a central pool and forget its keys", ADMIN),
    Route("/v1/quota/central/describe", "describeCentralPool", "CentralQuota.DescribeCentralPool", "get post",
          "Get the limit and usage of a central pool"),
    Route("/v1/quota/central/list", "listCentralPools", "CentralQuota.ListCentralPools", "get post",
          "List the central pools with a prefix"),
    Route("/v1/quota/central/set-plans", "setKeyPlans", "CentralQuota.SetKeyPlans", "post",
          "Give keys limits of their own, or remove them", f"It is safe to retry. {ADMIN}"),
    Route("/v1/quota/central/usage", "listKeyUsage", "CentralQuota.ListKeyUsage", "get post",
          "List what the keys of a central pool have used"),
    Route("/v1/quota/take", "takeTokens", "CentralQuota.Take", "post", "Take tokens from several central buckets",
          f"A refusal and a mistake such as an unknown pool both have the status 200. {NO_RETRY}"),
)

# A request must have these fields, apart from the exceptions. A row names a field of any message, or Message.field.
REQUIRED = {"resource", "lease_id", "session_id", "pool", "spec", "prices", "acquire", "CancelRequest.request_id",
            "BreakRequest.reason", "BreakHolderRequest.reason", "BreakHolderRequest.fencing_token"}
NOT_REQUIRED = {"AcquireRequest.session_id", "AcquireSharedRequest.session_id", "AllowRequest.pool",
                "AllowRequest.prices"}
# A response omits these fields if they do not apply.
OMITTED = {"AcquireResponse.name", "DescribeResponse.name", "ListResponseItem.name", "WatchEvent.name", "Grant.fence",
           "DescribeResponse.mode", "DescribeResponse.holders", "WatchEvent.mode", "Waiter.blocks_queue",
           "BreakResponse.holders", "Problem.field", "Problem.limit", "Problem.violated-policies",
           "AllowResponse.reason", "AllowResponse.results", "AllowResult.reason"}

ALL_NAMESPACES = "Searches only this namespace. By default, the search covers all that the caller may use."
FOUND_NAMESPACE = "The namespace, by the name that the caller uses for it."
OWNER_FILTER = "Selects the owners that contain this text, which is case-sensitive."
COST = "The number of tokens, which is rounded to thousandths. The default is 1."
REFUND_WINDOW = "For a refund, the `window` of the decision that took the tokens. The default is the current window."
BUCKET_MEMBERS = {
    "capacity": "The tokens that a full bucket holds, which is the burst or the limit of a window.",
    "remaining": "The tokens that are left.",
    "used": "The tokens that the window has counted, or that have not been refilled yet. A leased pool has none.",
    "capped": "The part of a charge that exceeded the maximum debt, and therefore delays no later request.",
    "reset_after_ms": "The milliseconds until the bucket is full, or until its window ends.",
    "window": "The first second of the window, counted from the Unix epoch. A token bucket has none.",
    "retry_after_ms": "In a refusal, the milliseconds after which the same request can pass.",
    "reason": "Why the request was refused or not counted, such as `EMPTY` or `UNAVAILABLE`.",
}
AUDIT_REASON = "An optional explanation of at most 256 bytes for the audit log."

# A key names a type, a field as Message.field, or a field of any message.
DESCRIPTIONS = {
    "namespace": "The namespace. The default is `default`.",
    "resource": "The name of the lock, in case-sensitive UTF-8 without control characters. `%XX` stands for that byte, "
                "so a literal `%` is `%25`. Responses have the escaped form of the name.",
    "name": "The readable spelling of `resource`.",
    "request_id": "Identifies one logical request, and makes it safe to retry. It has 1 to 64 characters from ! to ~.",
    "owner": "A label of at most 128 bytes that tells people who the client is.",
    "principal": "The authenticated identity of the client.",
    "lease_id": "Identifies the lease. Keep it secret, because it permits renewing and releasing the lock.",
    "lease_fp": "A fingerprint of the lease ID that is safe to log.",
    "session_id": "Identifies the session. Keep it secret, because it permits using and closing the session.",
    "session_fp": "A fingerprint of the session ID that is safe to log.",
    "session_number": "Selects one session by the number that `/v1/sessions/list` returns.",
    "process": "The process that asked for the lock. It is absent unless an agent has reported it.",
    "fencing_token": "A number that increases with each grant. The protected resource must reject older tokens.",
    "ttl": "How long the lease or session lasts after each renewal. The namespace sets its default and its limits.",
    "remaining": "The time that is left. Count it from the moment when you sent the request.",
    "lease_left": "The time until the lease ends unless it is renewed.",
    "metadata": "Labels of the lease. There are at most 16, with 1,024 bytes in total.",
    "value": "The value that the leader of an election has published. It has at most 1,024 bytes.",
    "index": "A position in the service's log.",
    "prefix": "Selects the names that begin with this text.",
    "page_size": "The maximum number of results. The default is 100, and the limit is 1,000.",
    "page_token": "The `next_page_token` of the previous page.",
    "next_page_token": "Requests the next page. It is empty on the last page.",
    "retry_after": "The time after which another attempt can succeed.",
    "pool": "The name of the pool.",
    "key": "Selects the bucket of a per-key pool. Any other pool rejects a key.",
    "slot": "A number below the limit that no other holder has. Only a hold with a limit and one permit has one.",
    "Share": "How a hold or a waiter shares its lock. A `limit` of 0 means none. The `generation` of a hold is the "
             "token in its fence.",
    "Sharing": "The state of a shared lock. The permits and the limit include holds that are in their lock-delay.",
    "shadow": "The pool admits and counts the requests that it would otherwise refuse.",
    "AcquireRequest.session_id": "Holds the lock for as long as this session lives. It excludes `ttl`.",
    "AcquireRequest.wait": "How long to wait in the queue. By default, a lock that is held is refused immediately.",
    "AcquireSharedRequest.limit": "The most permits that may be in use while this request holds the lock, from 1 to "
                                  "1,000,000. By default there is no limit.",
    "AcquireSharedRequest.permits": "How many permits the request uses. It needs a `limit`, and the default is 1.",
    "AcquireSharedRequest.session_id": "Holds the lock for as long as this session lives. It excludes `ttl`.",
    "hash_key": "Replaces the key by its hash before anything is stored. Use it if the key is a secret.",
    "AllowPrice.cost": COST,
    "AllowPrice.window": REFUND_WINDOW,
    "AllowRequest": "A request has either `pool` and the other fields of one price, or `prices`.",
    "AllowRequest.cost": COST,
    "AllowRequest.prices": "The 1 to 256 prices, which are paid entirely or not at all.",
    "AllowRequest.wait": "Reserves the next free turn of a token bucket, unless it is further away than this.",
    "AllowRequest.window": REFUND_WINDOW,
    "AllowRequestAction": "`take` is the default. `check` takes nothing, `charge` may leave a debt, `refund` returns "
                          "the cost, and `reset` fills the bucket. The last two need a pool that allows refunds.",
    "AllowResponse": "The numbers describe the refusing price with the longest retry time, or else the one that can be "
                     "paid the fewest more times. A number that is not known is absent.",
    "AllowResponse.counted": "It is present, and false, if the request was admitted without being counted.",
    "AllowResponse.window": "The first second of the window that all prices with windows share. It is absent if they "
                            "differ.",
    "AllowResponse.results": "One result for each of `prices`, in the same order.",
    "AllowResponse.wait_ms": "The milliseconds until the reserved turn. Sleep that long before you act.",
    **{f"{message}.{name}": text for message in ("AllowResponse", "AllowResult")
       for name, text in BUCKET_MEMBERS.items()},
    "BreakRequest.dry_run": "Reports what would happen, and changes nothing.",
    "BreakRequest.now": "Ends the lease immediately. In an advisory namespace, this also needs `unsafe`.",
    "BreakRequest.reason": "An explanation of 1 to 256 bytes for the holder and the audit log.",
    "CancelRequest.owner": "The `owner` of the acquire.",
    "CancelRequest.request_id": "The `request_id` of the acquire.",
    "Cause": "Why a lease began or ended, a waiter left, or a renewal was refused. "
             "See docs/reference/error-codes.md.",
    "ClientContext": "Optional. It lets the service forget the request IDs of a client early.",
    "ClientContext.answered_below": "The client will never again send a request with a lower `sequence`.",
    "ClientContext.client_id": "Identifies one client process. It has 1 to 64 characters from ! to ~.",
    "ClientContext.sequence": "The number of this request among those of the client, from 1.",
    "DescribeResponse.queue": "The first 100 waiters, in order.",
    "DescribeResponse.transitions": "At most 16 recent changes, newest first.",
    "DescribeResponseState": "`IN_DELAY` means that the lock is not held, but its lock-delay is still running.",
    "Grant.expires_at": "The end of the lease by the server's wall clock. Use it only for display.",
    "Grant.fence": "The token and the lock as `TOKEN@LOCK`, to be sent to a guard unchanged.",
    "Grant.provisional": "The grant came from the queue. Renew it immediately, and use the lock only after that "
                         "renewal has succeeded.",
    "Grant.slot_fence": "`TOKEN@LOCK/SLOT` with the hold's own token, for a guard of what the slot stands for.",
    "Guarantee": "`FENCED` means that the namespace's resources reject old tokens. With `ADVISORY`, a paused holder "
                 "may still act after its lease has ended.",
    "KeepAliveResponse.revocations": "Counts the locks that keepalives no longer renew. If it has increased, renew "
                                     "each lock once to find out which one you are losing.",
    "LimitSpec": "A token bucket gains `tokens` in `period_seconds`, and holds at most `burst`. A window admits "
                 "`tokens`. Amounts are in thousandths of a token.",
    "LimitSpec.allow_refund": "Permits refunds and resets.",
    "LimitSpec.allow_when_unavailable": "An agent admits a request that the service does not decide within `timeout`.",
    "LimitSpec.max_debt": "How far charges may overdraw a bucket. The default is what a full bucket holds.",
    "LimitSpec.max_keys": "The number of keys that may have state at once. The default is 2,000,000.",
    "LimitSpec.per_key": "The pool has one bucket for each key. This cannot be changed later.",
    "ListSessionsRequest.agents": "Selects only the shared sessions of agents.",
    "ListSessionsRequest.namespace": ALL_NAMESPACES,
    "ListSessionsRequest.owner": OWNER_FILTER,
    "ListSessionsRequest.session_fp": "Selects the session with this fingerprint. This is slower than its number.",
    "ListSessionsResponseSession.namespace": FOUND_NAMESPACE,
    "ListSessionsResponseSession.session_number": "Identifies the session in a search, and grants no rights.",
    "ListWaitsRequest.host": "Selects the waits of the processes behind the agent of this host.",
    "ListWaitsRequest.namespace": ALL_NAMESPACES,
    "ListWaitsResponseWait.holder_owner": "The owner of the holder. It is empty while nobody holds the lock.",
    "ListWaitsResponseWait.namespace": FOUND_NAMESPACE,
    "PoolRegion.floor": "The share that always belongs to the region.",
    "PoolRegion.name": "The name of the region.",
    "PoolSpec.lease": "How long a region can keep admitting requests without the service. The default is 10 s.",
    "Problem": "An error, as defined by RFC 9457.",
    "Problem.detail": "An explanation for people, which may change between releases.",
    "Problem.field": "The invalid field of the request.",
    "Problem.limit": "The values that `field` accepts.",
    "Problem.reason": "The stable error code, such as `INVALID_ARGUMENT`. Programs should compare this member.",
    "Problem.violated-policies": "The policies of the RateLimit-Policy header that refused the request.",
    "Process": "A process behind an agent. Like `owner`, it is a claim that the service cannot verify.",
    "Process.program": "The name of the program without its arguments. It has at most 15 bytes.",
    "QuotaSize": "A rate per second and a burst, in thousandths of a token.",
    "RefusalCode": "Why the lock was not granted. docs/reference/errors.md says what to do about each code.",
    "ReleaseResponse.released": "The lease was released, by this request or an earlier one. Otherwise see `cause`.",
    "RenewResponseNotRenewed": "With the cause `REVOKING` or `HOLD_LIMIT`, the lock is still held for `remaining`. "
                               "With any other cause, the lease has ended.",
    "SearchLocksRequest.elections": "Selects only the locks whose holder has published a value.",
    "SearchLocksRequest.host": "Selects the locks whose holder is a process behind the agent of this host.",
    "SearchLocksRequest.namespace": ALL_NAMESPACES,
    "SearchLocksRequest.owner": OWNER_FILTER,
    "SearchLocksRequest.session_number": "Selects the locks of the session with this number. It needs the order `AGE`.",
    "SearchLocksRequestOrder": "`NAME` is the default, and lists the locks that are held, waited for or in lock-delay. "
                               "`AGE` lists the held locks, the oldest first. `QUEUE_LENGTH` lists those with waiters, "
                               "the longest queue first.",
    "SearchLocksResponseLock.namespace": FOUND_NAMESPACE,
    "SetCentralPoolRequest.reason": AUDIT_REASON,
    "SetPoolRequest.reason": AUDIT_REASON,
    "TakeRequest.prices": "The 1 to 512 amounts to take.",
    "TakeRequestPrice.cost": "The amount in thousandths of a token. The default is 1000.",
    "TakeRequestPrice.definition": "Creates the pool on demand. Its name must begin with `auto/`.",
    "TakeRequestPrice.group": "Neighbouring prices with the same group are carried out entirely or not at all.",
    "TakeResponse.admitted": "Whether every group was carried out.",
    "TakeResponse.results": "One result for each price, in the same order.",
    "TakeResult.remaining": "The balance of the bucket, in thousandths of a token.",
    "TakeResult.reset_after": "The time until the bucket is full, or until its window ends.",
    "Waiter.process": "The process that waits. Only `/v1/locks/waits` has it, and only if an agent has reported it.",
    "WatchRequest.after_index": "Resumes after this position in the log. By default, the watch starts now.",
    "WatchRequest.exact": "Selects only the lock whose name is `prefix`.",
}
