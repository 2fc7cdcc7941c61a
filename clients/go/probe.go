package holdfast

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"
)

// probeInterval is the time between two health checks, and also the time that each may take.
const probeInterval = 4 * time.Second

// A waiter that is sent again this often reaches a new leader within the default detach_grace.
const resendInterval = 5 * time.Second

// probeCache lets all long polls at an endpoint share one health check.
type probeCache struct {
	interval       time.Duration
	resendInterval time.Duration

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
		ctx, cancel := withAttemptTimeout(c.background, cache.interval)
		defer cancel()
		// Only silence counts. A server that rejects new connections may still serve the old ones.
		_, err := c.transport.exchange(ctx, &request{endpoint: e, path: "/healthz"})
		// Connecting has a shorter limit than ctx, and a frozen server never completes a TLS handshake.
		timedOut := ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
		cache.endpoint, cache.at, cache.alive = e, time.Now(), err == nil || !timedOut || lacksDescriptor(err)
	}
	return cache.alive
}

// receiveWithResends waits for a long poll at an endpoint that may be a load balancer, where a
// health check could reach another node. It sends the request again and again on new connections.
// The previous one stays open meanwhile, so that the waiter is never detached.
func (c *Client) receiveWithResends(ctx context.Context, call *call, first *request) (*response, error) {
	start := func(
		step func(context.Context, *request) (*response, error), r *request,
	) (<-chan exchangeResult, context.CancelFunc) {
		ctx, cancel := context.WithCancel(ctx)
		return inBackground(func() (*response, error) { return step(ctx, r) }), cancel
	}
	done, cancelLatest := start(c.transport.receive, first)
	var previous <-chan exchangeResult
	cancelPrevious := context.CancelFunc(func() {})
	defer func() {
		cancelPrevious()
		cancelLatest()
	}()
	ticker := time.NewTicker(c.probes.resendInterval)
	defer ticker.Stop()
	for {
		select {
		case result := <-done:
			if previous == nil || !lacksDescriptor(result.err) {
				return result.response, result.err
			}
			// The request was not sent again, so the previous one still waits.
			cancelLatest()
			done, previous, cancelLatest, cancelPrevious = previous, nil, cancelPrevious, func() {}
			continue
		case <-ticker.C:
		}
		// A request that is sent just before the deadline would have no time to complete.
		if end, _ := ctx.Deadline(); time.Until(end) < c.probes.resendInterval {
			continue
		}
		token, err := c.tokens.get(ctx)
		if err != nil {
			continue
		}
		call.arrived, call.uncertain = true, true // The earlier request waits, whatever becomes of this one.
		cancelPrevious()
		previous, cancelPrevious = done, cancelLatest
		done, cancelLatest = start(c.transport.exchange, &request{
			endpoint: first.endpoint, path: first.path, body: first.body, token: token, waits: true, newConnection: true,
		})
	}
}
