package holdfast

import (
	"errors"
	"log"
	"time"
)

// A wait logs its warning after each endpoint has failed, and this many further attempts. That takes
// about a second, so a quick failover stays out of the log.
const retriesBeforeWarning = 5

// waitBudget is the wait of one call, which all of its requests share. Its times are on the client's
// waitClock.
type waitBudget struct {
	client   *Client
	start    time.Duration
	limit    time.Duration // The caller's wait, or never.
	deadline time.Duration // The latest start of a periodic job, or never (rule C25).

	failures int
	outage   *Error // The latest attempt that met an outage, or nil.
}

func (c *Client) beginWait(limit time.Duration) *waitBudget {
	return &waitBudget{client: c, start: c.waitClock(), limit: limit, deadline: never}
}

func (w *waitBudget) elapsed() time.Duration {
	return (w.client.waitClock() - w.start).Truncate(time.Millisecond)
}

func (w *waitBudget) untilDeadline() time.Duration { return w.deadline - w.start - w.elapsed() }

// left returns for how much longer the call may wait.
func (w *waitBudget) left() time.Duration {
	return longer(shorter(w.limit-w.elapsed(), w.untilDeadline()), 0)
}

// retryTime returns for how much longer a request that began at the given time is retried. However
// short the wait is, it gets the client's timeout.
func (w *waitBudget) retryTime(began time.Duration) time.Duration {
	c := w.client
	return longer(w.left(), shorter(began+c.timeout-c.waitClock(), w.untilDeadline()))
}

// govern makes a call retry for the given time. Its first attempt is sent in any case.
func (w *waitBudget) govern(call *call, retryTime time.Duration) {
	c := w.client
	now := c.now()
	call.budget, call.retryUntil = w, now+retryTime
	call.until = now + longer(retryTime, call.wait+shorter(attemptTimeout, c.timeout))
	call.onFailure = w.recordFailure
}

func (w *waitBudget) recordFailure(err *Error) {
	if !err.transient() || err.noDescriptor {
		return
	}
	w.outage = err
	if w.failures++; w.failures == len(w.client.endpoints.all)+retriesBeforeWarning && w.left() > 0 {
		log.Printf("holdfast: the service is unavailable, and the call keeps waiting: %s", err.Message)
	}
}

// outlastsDeadline reports whether the caller's own limit reaches to a start deadline.
func (w *waitBudget) outlastsDeadline() bool {
	return w.deadline != never && w.limit >= w.deadline-w.start
}

// endedAtDeadline reports whether a request has failed with err because the start deadline, and not
// the caller's own limit, has ended the wait.
func (w *waitBudget) endedAtDeadline(err *Error) bool {
	// The service's clock may end the wait slightly before the client's does.
	isOver := errors.Is(err, ErrHeld) || (err.transient() || err.refusal) && w.untilDeadline() <= requeuePause
	return isOver && w.outlastsDeadline()
}
