package holdfast

import (
	"context"
	"sync"
	"time"
)

// probeInterval is the time between two health checks, and also the time that each may take.
const probeInterval = 4 * time.Second

// probeCache lets all long polls at an endpoint share one health check.
type probeCache struct {
	interval time.Duration

	mu       sync.Mutex
	endpoint endpoint
	at       time.Time
	alive    bool
}

// cancelIfSilent cancels a long poll when its endpoint stops responding to health checks. TCP
// keepalive does not detect a server that hangs, and the waiter would stay there for up to an hour.
func (c *Client) cancelIfSilent(ctx context.Context, e endpoint, cancel func()) (stop func()) {
	timer := time.AfterFunc(c.probes.interval, func() {
		for c.responds(e) {
			if !sleep(ctx, c.probes.interval) {
				return
			}
		}
		cancel()
	})
	return func() { timer.Stop() }
}

func (c *Client) responds(e endpoint) bool {
	cache := &c.probes
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.endpoint != e || time.Since(cache.at) > cache.interval/2 {
		ctx, cancel := context.WithTimeout(c.background, cache.interval)
		defer cancel()
		// Only silence counts. A server that rejects new connections may still serve the old ones.
		_, err := c.transport.exchange(ctx, &request{endpoint: e, path: "/healthz"})
		cache.endpoint, cache.at, cache.alive = e, time.Now(), err == nil || ctx.Err() == nil
	}
	return cache.alive
}
