package holdfast

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"example.com/holdfast/internal/bridge"
)

func init() {
	noEnvironment := func(string) string { return "" }
	bridge.NewClient = func(config any) (any, error) {
		c, err := newClient(config.(Config), noEnvironment, Now)
		return c, err.orNil()
	}
	bridge.NewMemoryClient = func(config any, service http.RoundTripper) (any, bridge.Control, error) {
		s := &simulation{broken: map[string]bool{}}
		c, err := newClient(config.(Config), noEnvironment, s.now)
		if err != nil {
			return nil, nil, err
		}
		s.client, c.simulation, c.transport.memory = c, s, service
		c.waitMax.Store(int64(never)) // A waiter keeps its place however much time is skipped.
		return c, s, nil
	}
}

// exchangeInMemory passes a request to an in-memory service, which calls GotConn if it has arrived.
func exchangeInMemory(ctx context.Context, service http.RoundTripper, r *request) (*http.Response, error) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { r.connected.Store(true) },
	})
	message, err := http.NewRequestWithContext(ctx, r.method(), "http://"+r.endpoint.host()+r.target(), bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	return service.RoundTrip(message)
}

// simulation implements bridge.Control. The client's clock leaves out the skipped time in which
// renewals succeed, so that time cannot end a lease, not even one whose grant is still on its way.
type simulation struct {
	client  *Client
	healthy atomic.Int64 // The time that Skip has added.
	outages atomic.Int64 // The time that SkipOutage has added.
	// broken has the IDs of leases that may not have been registered yet. The client's mutex guards it.
	broken map[string]bool
}

func (s *simulation) now() time.Duration { return Now() + time.Duration(s.outages.Load()) }

// waitClock reads the clock that limits waits. It differs from c.now only in a simulation.
func (c *Client) waitClock() time.Duration {
	if c.simulation == nil {
		return c.now()
	}
	return c.now() + time.Duration(c.simulation.healthy.Load())
}

func isSimulatedOutage(err *Error) bool { return errors.Is(err, bridge.ErrOutage) }

func (s *simulation) Skip(d time.Duration) map[string]time.Duration {
	c := s.client
	c.mu.Lock()
	defer c.unlock()
	now, renewedFor := c.now(), map[string]time.Duration{}
	skip := func(id string, k *keeper) {
		if k.refresh(now); k.lease.ended() {
			renewedFor[id] = 0
			return
		}
		ttl := k.lease.promise.ttl
		k.lease.extend(now, promise{sent: now, remaining: ttl, ttl: ttl}, jitter())
		if left := k.lease.holdUntil - now; left <= d {
			renewedFor[id] = left
		}
		k.lease.holdUntil -= d
	}
	for lock := range c.locks {
		skip(lock.leaseID, &lock.keeper)
	}
	for session := range c.sessions {
		skip(session.id, &session.keeper)
		session.extendLocks(now, renewal{promise: session.lease.promise})
	}
	s.healthy.Add(int64(d))
	s.processTimers()
	return renewedFor
}

func (s *simulation) SkipOutage(d time.Duration) {
	s.client.mu.Lock()
	defer s.client.unlock()
	s.outages.Add(int64(d))
	s.processTimers()
}

func (s *simulation) processTimers() {
	c := s.client
	now := c.now()
	for lock := range c.locks {
		lock.tick(now)
	}
	for session := range c.sessions {
		session.tick(now)
		for _, queue := range session.turns {
			for _, t := range queue {
				t.wake()
			}
		}
	}
}

func (s *simulation) Break(leaseID string) {
	c := s.client
	c.mu.Lock()
	defer c.unlock()
	s.broken[leaseID] = true
	breakAmong := func(locks map[*lockState]struct{}) {
		for lock := range locks {
			if lock.leaseID == leaseID {
				lock.lose(c.now(), causeBroken)
			}
		}
	}
	breakAmong(c.locks)
	for session := range c.sessions {
		breakAmong(session.locks)
	}
}
