package holdfast

import (
	"context"
	"time"

	"example.com/holdfast/internal/lockname"
)

// cleanUp runs, in the background, the requests that remove what a caller has left of a lock
// (rules C7 and C11). The caller must be a task of the client.
//
// A lock without a session expires by itself, so its cleanup ends after the TTL or the client's
// timeout, whichever is longer. The keepalives of a session would keep a lock forever, so there the
// cleanup lasts as long as the session.
func (c *Client) cleanUp(
	session *sessionState, name string, ttl time.Duration, requests func(send func(*call) *Error),
) {
	onSession := session != nil && session.check() == nil
	ctx, until, finish := c.background, c.now()+longer(ttl, c.timeout), func() {}
	if onSession {
		until = never
		ctx, finish = session.beginCleanup(name)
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
				// either. A proxy's error names no field, and is retried.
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
func (s *sessionState) beginCleanup(name string) (context.Context, func()) {
	c := s.client
	ctx, cancel := s.context(c.background)
	key, done := lockname.Decode(name), make(chan struct{})
	c.mu.Lock()
	s.cleanups[key] = done
	c.unlock()
	return ctx, func() {
		cancel()
		c.mu.Lock()
		defer c.unlock()
		close(done)
		if s.cleanups[key] == done {
			delete(s.cleanups, key)
		}
	}
}

// awaitCleanup waits for a cleanup of the same lock on the session, if there is one. A new request
// that overtook it would be refused, because the session would still hold the lock or wait for it.
func (o options) awaitCleanup(ctx context.Context, name string) {
	s := o.session
	if s == nil {
		return
	}
	s.client.mu.Lock()
	done := s.cleanups[lockname.Decode(name)]
	s.client.unlock()
	if done == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.client.timeout)
	defer cancel()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
