package holdfast

import (
	"context"
	"sync"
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
	ctx, cancel := context.WithCancel(parent)
	deadline := time.Now().Add(timeout)
	timer := time.AfterFunc(timeout, func() {
		sleep(ctx, shorter(time.Since(deadline), readGrace))
		cancel()
	})
	return attemptContext{ctx, deadline}, func() {
		timer.Stop()
		cancel()
	}
}

// attemptContext reports a deadline that it does not enforce itself.
type attemptContext struct {
	context.Context
	deadline time.Time
}

func (c attemptContext) Deadline() (time.Time, bool) {
	if outer, ok := c.Context.Deadline(); ok && outer.Before(c.deadline) {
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
