package holdfast

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Now reads the clock on which the library keeps its deadlines. Only the difference between two
// readings has a meaning.
//
// Unlike [time.Since], this clock includes the time for which the machine was suspended. Use it to
// measure work that you compare with [Lock.Remaining].
func Now() time.Duration { return systemNow() }

// portableClock counts suspended time on systems whose own clock for that is out of reach. It
// follows Go's monotonic clock, and treats every forward jump of the wall clock as a suspension.
// Setting the wall clock can therefore end a lease early, but can never prolong one.
type portableClock struct {
	mu        sync.Mutex
	offset    time.Duration // The wall clock minus the monotonic clock, at the last reading.
	suspended time.Duration
}

var (
	processStart  = time.Now()
	fallbackClock portableClock
)

func (c *portableClock) now() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	return c.advance(now.Sub(processStart), now.Round(0).Sub(processStart))
}

func (c *portableClock) advance(monotonic, wall time.Duration) time.Duration {
	// The two clocks are not read at the same instant, and that noise must not add up.
	const noise = 5 * time.Millisecond
	offset := wall - monotonic
	if jump := offset - c.offset; jump > noise {
		c.suspended += jump
	}
	c.offset = offset
	return monotonic + c.suspended
}

// readGrace is the longest time that an attempt gets after a pause to read its response.
const readGrace = 250 * time.Millisecond

// withAttemptTimeout is like context.WithTimeout, but lets an attempt go on briefly if its timer
// fires late. The process was then paused, and the response may be waiting to be read (rule C23).
func withAttemptTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx := &attemptContext{parent: parent, deadline: time.Now().Add(timeout)}
	return ctx, ctx.cancel
}

// attemptContext starts its timer only when something needs its Done channel. Nothing does during
// an attempt that has a connection and gets a prompt response.
type attemptContext struct {
	parent    context.Context
	deadline  time.Time
	cancelled atomic.Bool

	mu      sync.Mutex
	started context.Context // It is nil until the timer has started.
	stop    func()
}

func (c *attemptContext) start() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.started != nil {
		return c.started
	}
	ctx, cancel := context.WithCancel(c.parent)
	timer := time.AfterFunc(time.Until(c.deadline), func() {
		sleep(ctx, shorter(time.Since(c.deadline), readGrace))
		cancel()
	})
	c.started, c.stop = ctx, func() {
		timer.Stop()
		cancel()
	}
	if c.cancelled.Load() {
		c.stop()
	}
	return ctx
}

func (c *attemptContext) cancel() {
	c.cancelled.Store(true)
	c.mu.Lock()
	stop := c.stop
	c.mu.Unlock()
	if stop != nil {
		stop()
	}
}

func (c *attemptContext) Done() <-chan struct{} { return c.start().Done() }

func (c *attemptContext) Err() error {
	if !c.cancelled.Load() && time.Now().Before(c.deadline) && c.parent.Err() == nil {
		return nil
	}
	return c.start().Err()
}

func (c *attemptContext) Value(key any) any { return c.start().Value(key) }

func (c *attemptContext) Deadline() (time.Time, bool) {
	if outer, ok := c.parent.Deadline(); ok && outer.Before(c.deadline) {
		return outer, true
	}
	return c.deadline, true
}

// sleep waits for d, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longer(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}

func clamp(d, low, high time.Duration) time.Duration { return longer(low, shorter(d, high)) }
