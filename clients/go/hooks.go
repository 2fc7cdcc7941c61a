package holdfast

import (
	"log"
	"sync"
	"time"
)

// Hooks holds functions that report what a client does. Either may be nil.
//
// The client calls them in order on a goroutine of their own, so a slow hook never delays a
// renewal. If they fall 10,000 calls behind, further calls are dropped. A panic in a hook is written
// to the standard logger and otherwise ignored.
type Hooks struct {
	// OnAttempt is called after each transmission of a request.
	OnAttempt func(Attempt)
	// OnStateChange is called when a lock, a leadership or a session changes its state.
	OnStateChange func(StateChange)
}

// Attempt describes one transmission of a request.
type Attempt struct {
	// Operation is the request's path without the version, such as "locks/acquire".
	Operation string
	// Endpoint is the address to which the request was sent.
	Endpoint string
	// Result is "OK", or the code of Err.
	Result string
	// Err is the refusal or the error, or nil.
	Err error
	// Duration includes the time that the request waited for a lock.
	Duration time.Duration
}

// State is the state of a lock, a leadership or a session.
type State string

const (
	// StateHeld begins when a lock is acquired or a session is opened.
	StateHeld State = "HELD"
	// StateRevoking means that a lock is still held, but can no longer be renewed.
	StateRevoking State = "REVOKING"
	// StateLost is final. The lease ended while it was in use.
	StateLost State = "LOST"
	// StateReleased is final. The caller released the lock or closed the session.
	StateReleased State = "RELEASED"
)

// StateChange describes a new state.
type StateChange struct {
	// Kind is "lock", "leadership" or "session".
	Kind string
	// Name is the name of the lock or the election, or the fingerprint of the session.
	Name string
	// Token is the fencing token, or 0 for a session.
	Token uint64
	// State is the new state.
	State State
	// Cause says why the state is StateRevoking or StateLost.
	Cause string
}

const maxPendingHooks = 10_000

// hookQueue calls the hooks. It has a goroutine only while calls are pending.
type hookQueue struct {
	hooks Hooks

	mu      sync.Mutex
	pending []func()
	drained chan struct{} // It is nil while no goroutine is running.
}

func (c *Client) reportAttempt(operation string, e endpoint, err *Error, sent time.Duration) {
	q := &c.hooks
	if q.hooks.OnAttempt == nil {
		return
	}
	attempt := Attempt{Operation: operation, Endpoint: string(e), Result: "OK", Duration: c.now() - sent}
	if err != nil {
		attempt.Result, attempt.Err = err.Code, err
	}
	q.push(func() { q.hooks.OnAttempt(attempt) })
}

func (q *hookQueue) reportState(change StateChange) {
	if q.hooks.OnStateChange != nil {
		q.push(func() { q.hooks.OnStateChange(change) })
	}
}

func (q *hookQueue) push(call func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) < maxPendingHooks {
		q.pending = append(q.pending, call)
	}
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.run()
	}
}

func (q *hookQueue) run() {
	for call := q.pop(); call != nil; call = q.pop() {
		callHook(call)
	}
}

// pop returns the next call. If there is none, it marks the queue as drained and returns nil.
func (q *hookQueue) pop() func() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) == 0 {
		close(q.drained)
		q.pending, q.drained = nil, nil
		return nil
	}
	call := q.pending[0]
	q.pending = q.pending[1:]
	return call
}

// wait returns when the pending calls have been made.
func (q *hookQueue) wait() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		<-drained
	}
}

func callHook(call func()) {
	defer func() {
		if value := recover(); value != nil {
			log.Printf("holdfast: a hook panicked: %v", value)
		}
	}()
	call()
}
