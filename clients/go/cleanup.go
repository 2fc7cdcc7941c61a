package holdfast

import (
	"context"
	"time"

	"example.com/holdfast/internal/lockname"
)

// claim is a request for a lock, or its lease.
type claim struct {
	name   string
	shared bool
}

// cleanups are the running cleanups of one lock on a session. Each channel is closed at the end.
type cleanups map[chan struct{}]claim

// cleanUp runs, in the background, the requests that remove what a caller has left of a lock
// (rules C7 and C11). The caller must be a task of the client.
//
// A lock without a session expires by itself, so its cleanup ends after the TTL or the client's
// timeout, whichever is longer. The keepalives of a session would keep a lock forever, so there the
// cleanup lasts as long as the session.
func (c *Client) cleanUp(
	session *sessionState, left claim, ttl time.Duration, requests func(send func(*call) *Error),
) {
	onSession := session != nil && session.check() == nil
	ctx, until, finish := c.background, c.now()+longer(ttl, c.timeout), func() {}
	if onSession {
		until = never
		ctx, finish = session.beginCleanup(left)
	}
	c.tasks.Add(1)
	go func() {
		defer c.tasks.Done()
		defer finish()
		requests(func(call *call) *Error {
			call.until, call.persistent = until, onSession
			read := call.read
			call.read = func(r *response) *Error {
				err := read(r)
				// The service never accepts this request, so it cannot have accepted the acquire
				// either.
				if err != nil && err.Code == codeInvalidArgument && err.Field != "" {
					err.refusal = true
				}
				return err
			}
			return c.send(ctx, call)
		})
	}()
}

// beginCleanup returns the context of a cleanup on the session, and a function that ends it.
func (s *sessionState) beginCleanup(left claim) (context.Context, func()) {
	c := s.client
	ctx, cancel := s.context(c.background)
	key, done := lockname.Decode(left.name), make(chan struct{})
	c.mu.Lock()
	if s.cleanups[key] == nil {
		s.cleanups[key] = cleanups{}
	}
	s.cleanups[key][done] = left
	c.unlock()
	return ctx, func() {
		cancel()
		c.mu.Lock()
		defer c.unlock()
		close(done)
		if delete(s.cleanups[key], done); len(s.cleanups[key]) == 0 {
			delete(s.cleanups, key)
		}
	}
}

// awaitCleanup waits for the cleanups of the same lock on the session that would make the service
// refuse a new request. Shared claims do not conflict, unless a call without a wait needs their permits.
func (o options) awaitCleanup(ctx context.Context, name string) {
	s := o.session
	if s == nil {
		return
	}
	mayOverlap := o.mode.shared && o.maxWait > 0
	var conflicts []chan struct{}
	s.client.mu.Lock()
	for done, left := range s.cleanups[lockname.Decode(name)] {
		if !mayOverlap || !left.shared {
			conflicts = append(conflicts, done)
		}
	}
	s.client.unlock()
	if conflicts == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.client.timeout)
	defer cancel()
	for _, done := range conflicts {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}
