package holdfast

import "context"

// contextSet holds the contexts that end together with a client, a session or a lock. It does what
// context.AfterFunc does from Go 1.21 on, so that no goroutine has to wait for each context. The
// client's mutex guards it.
type contextSet map[*func(cause error)]struct{}

func (s *contextSet) add(cancel *func(cause error)) {
	if *s == nil {
		*s = contextSet{}
	}
	(*s)[cancel] = struct{}{}
}

// cancelAll cancels the contexts as soon as the caller has unlocked c.mu.
func (s *contextSet) cancelAll(c *Client, cause error) {
	contexts := *s
	if len(contexts) == 0 {
		return
	}
	*s = nil
	c.afterUnlock = append(c.afterUnlock, func() {
		for cancel := range contexts {
			(*cancel)(cause)
		}
	})
}

// leaseContext is a context that looks at the clock whenever it is asked whether it has ended. A
// process that resumes after a pause therefore sees the loss before any timer has fired (rule C3).
//
// It cancels the embedded context before it reports anything, so Done, Err and context.Cause agree,
// and the context package attaches children directly to the embedded context.
type leaseContext struct {
	context.Context
	cancel  func(cause error)
	keepers []*keeper
	outer   *leaseContext // The nearest leaseContext among the ancestors, or nil.
}

type leaseContextKey struct{}

// withLeases returns a child of parent that also ends when any of the leases does. They all belong
// to one client.
func withLeases(parent context.Context, keepers ...*keeper) (context.Context, context.CancelFunc) {
	ctx := &leaseContext{keepers: keepers}
	ctx.Context, ctx.cancel = withCancelCause(parent)
	ctx.outer, _ = parent.Value(leaseContextKey{}).(*leaseContext)
	client := keepers[0].client
	client.mu.Lock()
	for _, k := range keepers {
		k.contexts.add(&ctx.cancel)
	}
	client.unlock()
	ctx.refresh()
	return ctx, func() {
		client.mu.Lock()
		for _, k := range keepers {
			delete(k.contexts, &ctx.cancel)
		}
		client.unlock()
		ctx.cancel(context.Canceled)
	}
}

func (c *leaseContext) Done() <-chan struct{} {
	c.refresh()
	return c.Context.Done()
}

func (c *leaseContext) Err() error {
	c.refresh()
	return c.Context.Err()
}

func (c *leaseContext) Value(key any) any {
	if key == (leaseContextKey{}) {
		return c
	}
	return c.Context.Value(key)
}

func (c *leaseContext) refresh() {
	if err := checkAll(c.keepers...); err != nil {
		c.cancel(err)
	}
	if c.outer != nil {
		c.outer.refresh()
	}
}
