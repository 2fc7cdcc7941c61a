package holdfast

import (
	"context"
	"log"

	"example.com/holdfast/internal/lockname"
)

// warnOfSelfWait warns if ctx is the context of work under the lock that is wanted (rule C22). That
// context ends with the lock, so the wait cannot succeed on any goroutine, or for two shared
// requests only while no writer waits. A context that was detached from it has its values, but does
// not end.
func (c *Client) warnOfSelfWait(ctx context.Context, name string, o options) {
	if o.maxWait == 0 || ctx.Done() == nil {
		return
	}
	key := lockname.Decode(name)
	for work, _ := ctx.Value(leaseContextKey{}).(*leaseContext); work != nil; work = work.outer {
		for _, k := range work.keepers {
			if k.client != c || k.kind == kindSession || lockname.Decode(k.name) != key {
				continue
			}
			areShared := k.shared && o.mode.shared
			isRefusedAtOnce := !areShared && k.parent != nil && k.parent == o.session && !k.parent.queueLocally
			if isRefusedAtOnce || k.check() != nil {
				continue
			}
			problem := "locks are not reentrant"
			if areShared {
				problem += ": a second request queues behind a waiting writer"
			}
			log.Printf("holdfast: waiting for %s %q, which the caller holds itself; %s", k.kind, k.name, problem)
			return
		}
	}
}

// warnIfDropped is a finalizer. It must not end the lease, because work may still depend on it.
// A caller that watches the lease may mean to hold it until the program exits.
func (k *keeper) warnIfDropped() {
	if !k.watched.Load() && k.check() == nil {
		log.Printf("holdfast: %s %q was dropped while it is held, and is renewed until the client is closed",
			k.kind, k.name)
	}
}
