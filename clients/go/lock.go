package holdfast

import (
	"context"
	"time"

	"example.com/holdfast/internal/wire"
)

// A caller who has given up, or has lost its lock, waits only this long for the release.
const briefWait = time.Second

// Lock is a lock that was acquired. It is safe for concurrent use. It is never acquired again:
// once it is lost or released, it stays so.
type Lock struct {
	*lockState
	// These copies let the zero value, which programs use as a stub in tests, describe itself.
	name  string
	token uint64
	fencing
}

// fencing is what a grant has for guards.
type fencing struct {
	fence, slotFence string
	share            *Share // It is nil for an exclusive lock.
}

// lockState is what the client keeps of a lock. Only the caller has the Lock itself, so that the
// client can notice when the caller has dropped it.
type lockState struct {
	keeper
	fencing
	resource string // The name as the caller spelled it.
	leaseID  string
	scoped   bool
	stopTime time.Duration

	workEnded chan struct{} // It is closed when the release begins.
	// revocations is the session's counter at which this lock was known to be intact (rule C10).
	revocations uint64
	turn        *turn // Its place in the local queue of a session, or nil.
}

// WithLock acquires a lock, calls work, and releases the lock when work has returned or panicked.
// It waits for the lock as [Client.Lock] does.
//
// The context of work ends when ctx does, and when the lock is lost. A loss is reported before the
// lock can pass to another holder. The lock is renewed until work returns, even if ctx has ended.
//
// If the lock was lost before work returned, the error matches [ErrLost], and also wraps the error
// of work. Otherwise WithLock returns the error of work unchanged.
func (c *Client) WithLock(ctx context.Context, name string, work func(ctx context.Context, lock *Lock) error, options ...Option) error {
	o := c.readOptions(options)
	o.scoped = true
	lock, err := c.acquire(ctx, name, o)
	if err != nil {
		return err
	}
	return workResult(runWork(ctx, []*Lock{lock}, func(ctx context.Context) error { return work(ctx, lock) }))
}

// Lock acquires a lock, and renews it until [Lock.Release] is called. The context governs only the
// acquisition. Prefer [Client.WithLock], which cannot forget the release.
//
// Lock waits in the lock's queue until ctx ends, unless [MaxWait] or [NoWait] says otherwise. It
// keeps waiting during an outage, even if it has never reached the service, and then logs one
// warning. A call that fails leaves no lock and no place in the queue behind.
//
// Locks are not reentrant. A second call for the same name waits for the first lock's release.
// If both are [Shared], it queues behind any writer that waits for the first.
func (c *Client) Lock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	lock, err := c.acquire(ctx, name, c.readOptions(options))
	return lock, err.orNil()
}

// Name returns the lock's name in its readable spelling.
func (l *Lock) Name() string { return l.name }

// Token returns the fencing token, which is higher than that of every earlier holder.
func (l *Lock) Token() uint64 { return l.token }

// Fence returns the text that a guard checks, such as "42@orders/17". Shared holders that overlap
// have the same fence, whose number is the token of the first of them.
func (l *Lock) Fence() string { return l.fence }

// String returns the fence. It keeps the secret lease ID out of logs.
func (l *Lock) String() string { return l.fence }

// Held reports whether the lock is held at this moment. It reads the clock and does no I/O, so it
// is right even immediately after the process was paused.
func (l *Lock) Held() bool { return l.check() == nil }

// Err returns nil if the lock is held at this moment. Otherwise the error matches [ErrLost] or
// [ErrReleased].
func (l *Lock) Err() error { return l.check().orNil() }

// Done returns a channel that is closed when the lock is lost or released.
func (l *Lock) Done() <-chan struct{} { return l.watch() }

// Remaining returns the time until the lock is lost if no further renewal succeeds, or 0 if it is
// not held.
func (l *Lock) Remaining() time.Duration {
	l.client.mu.Lock()
	defer l.client.unlock()
	now := l.client.now()
	l.refresh(now)
	if l.lease.ended() {
		return 0
	}
	if l.parent != nil {
		return shorter(l.lease.deadline(), l.parent.lease.deadline()) - now
	}
	return l.lease.end() - now
}

// Context returns a child of parent that also ends when the lock is lost or released. From Go 1.20
// on, context.Cause then returns the error of [Lock.Err].
//
// The context's Err and Done methods read the clock, as [Lock.Held] does. A context that is derived
// from it follows within 250 ms even after the machine was suspended.
func (l *Lock) Context(parent context.Context) (context.Context, context.CancelFunc) {
	l.watched.Store(true)
	return l.context(parent)
}

// Release releases the lock. Call it when the work has ended, also if the lock was lost. Further
// calls have no effect.
//
// The error matches [ErrLost] if the lock was lost first. Any other error means that the service
// has not confirmed the release before ctx or [Config.Timeout] ended. The client then keeps trying
// in the background, and the lock expires if that fails too.
func (l *Lock) Release(ctx context.Context) error {
	return releaseAll(ctx, []*Lock{l}).orNil()
}

// release waits for at most patience, and leaves any further retries to the background.
func (l *lockState) release(ctx context.Context, patience time.Duration) *Error {
	c := l.client
	c.mu.Lock()
	now := c.now()
	first := l.endWork(now)
	deadline, ttl := l.lease.deadline(), l.lease.promise.ttl
	var loss *Error
	if l.lease.state == StateLost {
		loss, patience = l.err, shorter(patience, briefWait)
	}
	c.unlock()
	if !first {
		return loss
	}
	defer c.tasks.Done()
	if l.turn != nil {
		defer l.turn.leave()
	}

	var result wire.ReleaseResponse
	call := l.releaseCall(&result)
	call.until = now + patience
	err := c.send(ctx, call)
	if err != nil && (err.transient() || ctx.Err() != nil || l.parent != nil) {
		l.releaseInBackground(ttl)
	}
	if loss != nil {
		return loss
	}
	// A lease that ended after the deadline did not end under the work. After a lost response, the
	// service may have forgotten that it was the first attempt that ended the lease.
	forgotten := call.uncertain && result.Cause == wire.CauseNeverHeld
	if err == nil && !result.Released && !forgotten && result.Cause != causeSessionClosed && c.now() < deadline {
		return l.lossError(string(result.Cause), "")
	}
	return err
}

// limitHold makes the lease end when this much time has passed (rule C24).
func (l *lockState) limitHold(maxHold time.Duration) {
	if maxHold == never {
		return
	}
	c := l.client
	c.mu.Lock()
	defer c.unlock()
	now := c.now()
	l.lease.holdUntil = now + maxHold
	l.tick(now)
}

// endWork stops the renewals and forgets the lock. It returns true on its first call, and the
// caller then has to end the lock's task.
func (l *lockState) endWork(now time.Duration) bool {
	select {
	case <-l.workEnded:
		return false
	default:
	}
	l.refresh(now)
	l.lease.release(now)
	l.refresh(now)
	close(l.workEnded)
	if l.parent != nil {
		delete(l.parent.locks, l)
	} else {
		delete(l.client.locks, l)
	}
	return true
}

// awaitWork waits until the work under a lock that was lost at the given time has ended (rule C11).
func (l *lockState) awaitWork(lostAt time.Duration) {
	if l.scoped {
		<-l.workEnded
		return
	}
	timer := time.NewTimer(lostAt + l.stopTime - l.client.now())
	defer timer.Stop()
	select {
	case <-l.workEnded:
	case <-timer.C:
	}
}

func (l *lockState) releaseCall(result *wire.ReleaseResponse) *call {
	operation := "locks/release"
	if l.kind == kindLeadership {
		operation = "elections/resign"
	}
	message := wire.ReleaseRequest{Namespace: l.client.namespace, Resource: l.resource, LeaseID: l.leaseID}
	return newCall(l.client, operation, message, result)
}

func (l *lockState) releaseInBackground(ttl time.Duration) {
	l.client.cleanUp(l.parent, claim{l.resource, l.shared}, ttl, func(send func(*call) *Error) {
		send(l.releaseCall(new(wire.ReleaseResponse)))
	})
}

func (l *lockState) renewLease(ctx context.Context, ttl, until time.Duration) (renewal, *Error) {
	var result wire.RenewResponse
	message := wire.RenewRequest{Namespace: l.client.namespace, Resource: l.resource, LeaseID: l.leaseID}
	call := newCall(l.client, "locks/renew", message, &result)
	if err := l.sendRenewal(ctx, call, ttl, until); err != nil {
		return renewal{}, err
	}
	if r := result.NotRenewed; r != nil {
		p := promise{sent: call.sent, remaining: time.Duration(r.Remaining), ttl: ttl}
		return renewal{promise: p, refusal: causeOfEnd(r.Cause), reason: r.Reason}, nil
	}
	r := result.Renewed
	return renewal{promise: promise{sent: call.sent, remaining: time.Duration(r.Remaining), ttl: time.Duration(r.TTL)}}, nil
}

// causeOfEnd never returns "", which would turn a refused renewal into a success.
func causeOfEnd(cause wire.Cause) string {
	if cause == "" {
		return string(wire.CauseUnspecified)
	}
	return string(cause)
}
