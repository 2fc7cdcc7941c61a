package holdfast

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	kindLock       = "lock"
	kindLeadership = "leadership"
	kindSession    = "session"
)

// renewal is the response to a renewal or a keepalive.
type renewal struct {
	promise     promise
	refusal     string // The cause, or "" if the lease was renewed.
	reason      string // The words of the administrator who is breaking the lock.
	revocations uint64
}

// renewFunc renews a lease that has this TTL, and retries until the given time.
type renewFunc func(ctx context.Context, ttl, until time.Duration) (renewal, *Error)

// keeper connects a lease to the clock, the network and the holder. Locks and sessions embed it.
//
// A keeper has a place in the client's schedule, and a goroutine only during a renewal. The keeper
// of a lock on a session has neither, because the session drives it. Methods that take the time
// expect the caller to hold the client's mutex.
type keeper struct {
	client *Client
	kind   string
	name   string
	token  uint64
	shared bool
	parent *sessionState // The session of a lock, or nil.
	done   chan struct{}
	send   renewFunc
	// watched is set when the caller has a channel or a context that tells it of the lease's end.
	watched atomic.Bool

	// A session sets these functions to drive its locks.
	onRenewal func(now time.Duration, r renewal)
	onTick    func(now time.Duration) (nextTick time.Duration)
	onEnd     func(now time.Duration)

	lease    lease
	reported State
	err      *Error // It is set when the lease has ended.
	detail   string // What the message of a loss should add to the cause.
	renewing bool
	contexts contextSet

	// The client's schedule sets these fields.
	hasTick   bool
	tickAt    time.Duration
	tickIndex int
}

// checkAll returns nil while all of the leases are held. It reads the clock, and needs no timer
// (rule C3).
func checkAll(keepers ...*keeper) *Error {
	c := keepers[0].client
	c.mu.Lock()
	defer c.unlock()
	now := c.now()
	for _, k := range keepers {
		if k.refresh(now); k.err != nil {
			return k.err
		}
	}
	return nil
}

func (k *keeper) check() *Error { return checkAll(k) }

// watch gives the caller the channel that is closed when the lease has ended.
func (k *keeper) watch() <-chan struct{} {
	k.watched.Store(true)
	k.check()
	return k.done
}

func (k *keeper) context(parent context.Context) (context.Context, context.CancelFunc) {
	return withLeases(parent, k)
}

// refresh applies the passage of time, and publishes any change of state exactly once.
func (k *keeper) refresh(now time.Duration) {
	if k.parent != nil {
		k.parent.refresh(now)
	}
	k.lease.advance(now)
	if k.lease.state == k.reported {
		return
	}
	k.reported = k.lease.state
	cause := k.lease.cause
	if cause == causeExpired && k.kind == kindSession {
		cause = causeSessionExpired
	}
	k.client.hooks.reportState(StateChange{Kind: k.kind, Name: k.name, Token: k.token, State: k.reported, Cause: cause})
	if !k.lease.ended() {
		return
	}
	switch {
	case k.reported == StateLost:
		k.err = k.lossError(cause, k.detail)
	case k.kind == kindSession:
		k.err = &Error{Code: codeClosed, Cause: causeSessionClosed, Message: "the session is closed"}
	default:
		k.err = &Error{Code: codeReleased, Message: k.kind + " " + strconv.Quote(k.name) + " was released"}
	}
	close(k.done)
	k.contexts.cancelAll(k.client, k.err)
	k.client.cancelTick(k)
	if k.onEnd != nil {
		k.onEnd(now)
	}
}

func (k *keeper) lossError(cause, detail string) *Error {
	message := fmt.Sprintf("%s %q was lost (%s)", k.kind, k.name, cause)
	if detail != "" {
		message += ": " + detail
	}
	return &Error{Code: codeLost, Cause: cause, Message: message}
}

func (k *keeper) lose(now time.Duration, cause string) {
	k.refresh(now)
	k.lease.lose(cause)
	k.refresh(now)
}

// tick starts a renewal if one is due, and schedules the next tick. Whatever brings a renewal or a
// deadline forward has to call it.
func (k *keeper) tick(now time.Duration) {
	k.refresh(now)
	if k.lease.ended() {
		return
	}
	next := k.lease.end()
	if k.onTick != nil {
		next = shorter(next, k.onTick(now))
	}
	switch {
	case k.renewing:
	case now >= k.lease.renewAt:
		k.renewing = true
		go k.renew(k.tick)
	default:
		next = shorter(next, k.lease.renewAt)
	}
	k.client.scheduleTick(k, next)
}

// renew renews the lease, with retries until its deadline. It then records the result, and calls
// next while it still holds the client's mutex.
func (k *keeper) renew(next func(now time.Duration)) {
	c := k.client
	c.mu.Lock()
	ttl, deadline := k.lease.promise.ttl, k.lease.deadline()
	c.unlock()

	ctx, cancel := k.context(context.Background())
	r, err := k.send(ctx, ttl, deadline)
	cancel()

	c.mu.Lock()
	defer c.unlock()
	now := c.now()
	k.refresh(now)
	k.renewing = false
	switch {
	case err != nil:
	case r.refusal != "":
		k.detail = r.reason
		k.lease.refuse(now, r.refusal, r.promise)
	default:
		k.detail = ""
		k.lease.extend(now, r.promise, jitter())
		if k.onRenewal != nil && !k.lease.ended() {
			k.onRenewal(now, r)
		}
	}
	k.refresh(now)
	next(now)
}

// sendRenewal sends the call of a renewFunc. It keeps each error for the message of a loss, which
// happens before the call ends.
func (k *keeper) sendRenewal(ctx context.Context, call *call, ttl, until time.Duration) *Error {
	call.ownsLease, call.renews, call.persistent = true, true, true
	call.ttl, call.timeout, call.until = ttl, renewalTimeout(ttl), until
	k.client.mu.Lock()
	call.mayReturn = k.renewing // It is false during a confirmation.
	k.client.unlock()
	call.onFailure = func(err *Error) {
		k.client.mu.Lock()
		defer k.client.unlock()
		k.detail = "the last renewal failed with " + err.Code + ": " + err.Message
	}
	return k.client.send(ctx, call)
}

// confirm renews a lease that the caller does not have yet, until it leaves time for work (rule C6).
func (k *keeper) confirm(ctx context.Context, granted promise, stopTime time.Duration) (renewal, *Error) {
	c := k.client
	until := c.now() + longer(shorter(granted.remaining, c.timeout), 2*renewalTimeout(granted.ttl))
	unconfirmed := func(cause, why string) *Error {
		message := fmt.Sprintf("%s %q was granted, but ended before it could be used: %s", k.kind, k.name, why)
		return &Error{Code: codeEnded, Cause: cause, Message: message, refusal: true}
	}
	for first := true; ; first = false {
		r, err := k.send(ctx, granted.ttl, until)
		switch {
		case ctx.Err() != nil:
			return r, contextError(ctx)
		case err != nil:
			return r, unconfirmed(causeUnconfirmed, err.Message)
		case r.refusal != "":
			return r, unconfirmed(r.refusal, r.refusal)
		case c.now() < r.promise.deadline(stopTime):
			return r, nil
		}
		if k.parent == nil || !first {
			sleep(ctx, renewalTimeout(granted.ttl)/4)
		}
		if k.parent != nil {
			// Only a keepalive extends a lock on a session. The next renewal shows its effect.
			_, _ = k.parent.keepAlive(ctx, granted.ttl, until)
		}
	}
}
