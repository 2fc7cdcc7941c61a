package holdfast

import (
	"context"
	"fmt"
	"time"

	"example.com/holdfast/internal/lockname"
)

// turn is a call's place in the local queue of a lock on a session (rule C21). It lasts until the
// call has failed or its lock has been released.
type turn struct {
	session  *sessionState
	key      string
	shared   bool
	deadline time.Duration // The end of the wait, on the client's waitClock.
	changed  chan struct{} // It tells the call to look at the queue and the clock again.
	// overtaken is set when a call without a wait has gone ahead. The client's mutex guards it.
	overtaken bool
	// waitingWriter is set until an exclusive call with a wait has its lock. The same mutex guards it.
	waitingWriter bool
}

// admitted returns the calls that may ask the service: the first, or all shared ones at the front.
func admitted(queue []*turn) []*turn {
	for i, t := range queue {
		if !t.shared && i == 0 {
			return queue[:1]
		}
		if !t.shared {
			return queue[:i]
		}
	}
	return queue
}

// acquireInTurn is acquireInRounds for a session that queues locally.
func (c *Client) acquireInTurn(ctx context.Context, name string, o options) (lock *lockState, err *Error) {
	t := o.session.join(name, o.maxWait, o.mode.shared)
	if t == nil {
		message := fmt.Sprintf("an exclusive call on the same session waits for lock %q", name)
		return nil, &Error{Code: codeAlreadyWaiting, Message: message, refusal: true}
	}
	defer func() {
		if lock == nil {
			t.leave()
			return
		}
		lock.turn = t
		c.mu.Lock()
		defer c.unlock()
		t.waitingWriter = false
	}()
	if o.maxWait == 0 {
		return c.acquireInRounds(ctx, name, o)
	}
	for {
		if err := t.await(ctx, name); err != nil {
			return nil, err
		}
		lock, err = c.acquireInRounds(ctx, name, o)
		if err == nil || err.Code != codeAlreadyHeld && err.Code != codeAlreadyWaiting || !t.wasOvertaken() {
			return lock, err
		}
	}
}

// join adds a call to the queue. A call without a wait goes to the front, because it asks the
// service at once and may get the lock. If it is shared and would overtake a waiting writer, of
// which the service may not know, join returns nil.
func (s *sessionState) join(name string, wait time.Duration, shared bool) *turn {
	c := s.client
	t := &turn{
		session: s, key: lockname.Decode(name), shared: shared, waitingWriter: wait > 0 && !shared,
		deadline: c.waitClock() + wait, changed: make(chan struct{}, 1),
	}
	c.mu.Lock()
	defer c.unlock()
	queue := s.turns[t.key]
	if wait == 0 && len(queue) > 0 {
		for _, other := range queue {
			if shared && other.waitingWriter {
				return nil
			}
		}
		for _, other := range admitted(queue) {
			other.overtaken = true
		}
		s.turns[t.key] = append([]*turn{t}, queue...)
	} else {
		s.turns[t.key] = append(queue, t)
	}
	return t
}

// await returns when the call may ask the service.
func (t *turn) await(ctx context.Context, name string) *Error {
	c := t.session.client
	for hasWaited := false; ctx.Err() == nil; hasWaited = true {
		c.mu.Lock()
		isAdmitted := false
		for _, other := range admitted(t.session.turns[t.key]) {
			isAdmitted = isAdmitted || other == t
		}
		t.overtaken = false
		c.unlock()
		left := t.deadline - c.waitClock()
		if hasWaited && left <= 0 {
			message := fmt.Sprintf("lock %q is in use by another call on the same session", name)
			return &Error{Code: codeWaitTimeout, Message: message, refusal: true}
		}
		if isAdmitted {
			return nil
		}
		timer := time.NewTimer(left)
		select {
		case <-t.changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
	}
	return contextError(ctx)
}

func (t *turn) wasOvertaken() bool {
	c := t.session.client
	c.mu.Lock()
	defer c.unlock()
	return t.overtaken
}

func (t *turn) leave() {
	s := t.session
	s.client.mu.Lock()
	defer s.client.unlock()
	queue := s.turns[t.key]
	for i, other := range queue {
		if other == t {
			queue = append(queue[:i], queue[i+1:]...)
			break
		}
	}
	if len(queue) == 0 {
		delete(s.turns, t.key)
		return
	}
	s.turns[t.key] = queue
	for _, next := range admitted(queue) {
		next.wake()
	}
}

func (t *turn) wake() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}
