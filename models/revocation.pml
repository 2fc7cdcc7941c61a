/*
 * How a revocation reaches the requests that a lagging node authenticates.
 *
 * Modelled: src/service/replication/identity_gate, and the revision that src/service/front/loop
 * gives each request.
 *
 * One change revokes a token. A node applies it at any later time, and its front learns of it later
 * still. The leader may change at any time, and a request may take arbitrarily long to reach it.
 *
 * Proves: No request with that token is admitted after the grace period (I16).
 *
 * Bounds: There is one revocation, one open stream, and one request at a time.
 *
 * Assumes: A new leader has read the whole log, which append.pml proves.
 *
 * Leaves out: requests that a node serves by itself, or sends to another region.
 *
 * Planted errors, each a -D that must be found:
 *   plant REVISION_OF_NODE  a request gets the node's revision instead of its front's
 *   plant NEW_GRACE  a new leader starts the grace period again
 */

#define Must(rule, condition) assert(condition)

bit committed, at_node, at_front, required;
bool grace_is_over;
chan requests = [1] of { bit };

active proctype Leader() {
  bit revision;
end:
  do
  :: committed = 1
  :: atomic { committed -> grace_is_over = true; required = 1 }
#ifdef NEW_GRACE
  :: required = 0
#else
  :: required = committed /* Another node takes over. */
#endif
  :: atomic { requests ? revision -> Must("I16", revision < required || !grace_is_over) }
  od
}

active proctype Node() {
end:
  do
  :: at_node = committed
  od
}

/* The front ends the stream of the token before it adopts the new revision. */
active proctype Front() {
end:
  do
  :: at_front = at_node
#ifdef REVISION_OF_NODE
  :: !at_front -> requests ! at_node
#else
  :: !at_front -> requests ! at_front
#endif
  od
}
