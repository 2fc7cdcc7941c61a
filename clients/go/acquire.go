package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"time"

	"example.com/holdfast/internal/wire"
)

// A namespace has these settings unless they were changed.
const (
	defaultWaitMax = time.Hour
	defaultTTL     = 30 * time.Second
)

// requeuePause limits the rate of new requests if each of them loses its place at once.
const requeuePause = 50 * time.Millisecond

// acquire obtains a lock or a leadership.
func (c *Client) acquire(ctx context.Context, name string, o options) (*Lock, *Error) {
	lock, err := c.obtain(ctx, name, o)
	if err == nil {
		lock.limitHold(o.maxHold)
	}
	return lock, err
}

// obtain is acquire without the start of the maximum hold.
func (c *Client) obtain(ctx context.Context, name string, o options) (*Lock, *Error) {
	if err := o.checkLock(c, name); err != nil {
		return nil, err
	}
	if o.budget == nil {
		o.budget = c.beginWait(o.maxWait)
	} else {
		o.maxWait = o.budget.left() // Earlier requests of the call have used a part of the wait.
	}
	c.warnOfSelfWait(ctx, name, o)
	var state *lockState
	err := c.run(ctx, func(ctx context.Context) (err *Error) {
		if o.session == nil {
			state, err = c.acquireInRounds(ctx, name, o)
			return err
		}
		sessionCtx, cancel := o.session.context(ctx)
		defer cancel()
		if o.session.queueLocally {
			state, err = c.acquireInTurn(sessionCtx, name, o)
		} else {
			state, err = c.acquireInRounds(sessionCtx, name, o)
		}
		if ended := o.session.check(); err != nil && ended != nil && ctx.Err() == nil {
			return sessionEndedError(ended)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	lock := &Lock{lockState: state, name: state.name, token: state.token, fencing: state.fencing}
	if !o.scoped && o.session == nil {
		runtime.SetFinalizer(lock, (*Lock).warnIfDropped)
	}
	return lock, nil
}

func sessionEndedError(ended *Error) *Error {
	if ended.Cause == causeClientClosed {
		return errClientClosed()
	}
	return &Error{Code: codeSessionEnded, Cause: ended.Cause, Message: ended.Message, refusal: true, wrapped: ended}
}

// acquireInRounds sends one request after another, each with its own ID. It needs more than one
// only if the waiter loses its place, waits for longer than the namespace allows, or has no limit.
func (c *Client) acquireInRounds(ctx context.Context, name string, o options) (*lockState, *Error) {
	o.awaitCleanup(ctx, name)
	budget, start := o.budget, c.waitClock()
	// A waiter for which no file descriptor is free asks without a wait in every other round.
	polls, uncertain := false, false
	for failures := 0; ; o.awaitCleanup(ctx, name) {
		left := budget.left()
		wait := shorter(left, time.Duration(c.waitMax.Load()))
		if polls {
			wait = 0
		}
		a := c.newAcquisition(name, o, wait)
		call := a.callWithin(shorter(budget.retryTime(start), wait+c.timeout))
		lock, err := a.run(ctx, call)
		if err == nil {
			return lock, nil
		}
		if ended := contextError(ctx); ended != nil {
			if errors.Is(err, ctx.Err()) {
				return nil, err // It also says why the last attempt failed.
			}
			return nil, ended
		}
		uncertain = uncertain || call.uncertain && !err.refusal
		if polls = err.noDescriptor && wait > 0; polls {
			continue
		}
		switch {
		case left > 0 && err.transient() && !budget.endedAtDeadline(err):
			// If the wait is over, a last round without one tells a held lock from an outage.
		case err.Code == codeInvalidArgument && err.Field == "wait" && wait > 0:
			c.waitMax.Store(int64(parseWaitMax(err.Limit, wait)))
			continue
		case errors.Is(err, ErrHeld) && wait < left:
			// The namespace's limit may have been raised in the meantime.
			c.waitMax.Store(int64(defaultWaitMax))
			if err.Code == codeWaitTimeout {
				continue
			}
		case o.hasLostItsPlace(err) && budget.left() > requeuePause:
			failures = 0
		case budget.limit == never && budget.left() > 0 && o.outlastsRefusal(err):
		case err.Code == codeHeld && o.maxWait > 0:
			return nil, err.withCode(codeWaitTimeout)
		case err.transient() && uncertain:
			return nil, err.withCode(codeUnknownOutcome)
		default:
			return nil, err
		}
		failures++
		pause := longer(backoff(failures, requeuePause, time.Second), shorter(err.RetryAfter, time.Second))
		sleep(ctx, shorter(pause, budget.left()))
	}
}

// hasLostItsPlace reports whether a request has failed only because its client was out of touch with
// the service (rule C19). A session that the request did not name is that of an agent.
func (o options) hasLostItsPlace(err *Error) bool {
	if !err.refusal || err.Cause == "CANCELLED" || err.Cause == "BROKEN" || err.Cause == "REVOKING" {
		return false
	}
	return err.Code == codeCancelled || err.Code == codeEnded || err.Code == codeSessionEnded && o.session == nil
}

// outlastsRefusal reports whether a caller without a time limit should try again after err.
func (o options) outlastsRefusal(err *Error) bool {
	isCampaign := o.campaign != nil
	if !err.refusal {
		return false
	}
	switch err.Code {
	case codeCancelled, codeEnded:
		return isCampaign || err.Cause != "CANCELLED"
	case codeGrantsBlocked:
		return true
	case codeQueueFull, codeTenantLimit, codeStateFull:
		// These limits shed load, so the caller of a plain lock has to see them.
		return isCampaign
	}
	return false
}

// parseWaitMax reads a limit such as "0s to 300s". If the text has another form, it returns half of
// the rejected wait.
func parseWaitMax(limit string, rejected time.Duration) time.Duration {
	highest, err := time.ParseDuration(limit[strings.LastIndexByte(limit, ' ')+1:])
	if err != nil || highest < 0 || highest >= rejected {
		return (rejected / 2).Truncate(time.Second)
	}
	return highest
}

// acquisition is one acquire or campaign request, from its first attempt to its withdrawal.
type acquisition struct {
	client   *Client
	options  options
	message  wire.AcquireRequest
	sequence uint64
	result   wire.AcquireResponse
	// revocations is the session's counter from before the request.
	revocations uint64
	mayBeQueued bool
}

func (c *Client) newAcquisition(name string, o options, wait time.Duration) *acquisition {
	a := &acquisition{client: c, options: o, sequence: c.watermark.begin()}
	a.message = wire.AcquireRequest{
		Namespace: c.namespace,
		Resource:  name,
		RequestID: randomID(),
		Owner:     o.owner,
		TTL:       wire.Duration(o.ttl),
		Wait:      wire.Duration(wait),
		Metadata:  o.metadata,
	}
	if o.session != nil {
		a.message.SessionID = o.session.id
		c.mu.Lock()
		a.revocations = o.session.revocations
		c.unlock()
	}
	return a
}

func (a *acquisition) call() *call {
	c, wait := a.client, time.Duration(a.message.Wait)
	call := &call{operation: "locks/acquire", ownsLease: true, wait: wait}
	if a.options.campaign != nil {
		call.operation = "elections/campaign"
	} else if a.options.mode.shared {
		call.operation = "locks/acquire-shared"
	}
	call.body = func() any {
		a.message.Client = c.watermark.context(a.sequence)
		if value := a.options.campaign; value != nil {
			return wire.CampaignRequest{Acquire: &a.message, Value: *value}
		}
		if a.options.mode.shared {
			return a.options.mode.sharedRequest(&a.message)
		}
		return &a.message
	}
	call.read = func(r *response) *Error {
		err := decode(r, &a.result)
		switch {
		case err != nil:
			// A server that shuts down responds like this to a waiter, which keeps its place.
			a.mayBeQueued = a.mayBeQueued || wait > 0 && r.status == http.StatusServiceUnavailable
			return err
		case a.result.Granted != nil:
			return nil
		case a.result.Refused.Code == wire.RefusalCodeSuperseded:
			return newError(codeUnknownOutcome, "a delayed attempt took the place of this one")
		}
		return refusalError(a.message.Resource, a.result.Refused)
	}
	return call
}

// callWithin returns the call as a part of the caller's wait.
func (a *acquisition) callWithin(retryTime time.Duration) *call {
	call, budget := a.call(), a.options.budget
	budget.govern(call, retryTime)
	body := call.body
	call.body = func() any {
		// An outage uses up the wait, but a request that the service may know must not change (rule C5).
		if !call.uncertain && !a.mayBeQueued {
			call.wait = shorter(call.wait, longer(budget.left(), time.Millisecond))
			a.message.Wait = wire.Duration(call.wait)
		}
		return body()
	}
	return call
}

// run sends the request, and returns a lock that is ready for use.
func (a *acquisition) run(ctx context.Context, call *call) (*lockState, *Error) {
	c := a.client
	err := c.send(ctx, call)
	if err != nil && !err.refusal && (call.uncertain || a.mayBeQueued) {
		left := claim{a.message.Resource, a.options.mode.shared}
		c.cleanUp(a.options.session, left, longer(a.options.ttl, defaultTTL), a.withdraw)
		return nil, err
	}
	c.watermark.finish(a.sequence)
	if err != nil {
		return nil, err
	}

	lock, grant := a.newLock(), a.result.Granted
	granted := promise{sent: call.sent, remaining: time.Duration(grant.Remaining), ttl: time.Duration(grant.TTL)}
	err = checkStopTime(lock.stopTime, granted.ttl)
	margin := lock.stopTime
	if lock.parent != nil && lock.stopTime > lock.parent.stopTime {
		// The session has not planned its keepalives for this stop time, so the lock has to last
		// until an early one has succeeded.
		margin += (usableTime(granted.ttl) - lock.stopTime) / 4
	}
	if err == nil && (grant.Provisional || c.now() >= granted.deadline(margin)) {
		var confirmed renewal
		if confirmed, err = lock.confirm(ctx, granted, margin); err == nil {
			granted = confirmed.promise
		}
	}
	if err == nil {
		err = c.register(lock, granted)
	}
	if err != nil {
		lock.releaseInBackground(granted.ttl)
		return nil, err
	}
	return lock, nil
}

// withdraw undoes a request whose outcome is unknown (rule C7).
func (a *acquisition) withdraw(send func(*call) *Error) {
	c := a.client
	defer c.watermark.finish(a.sequence)
	var result wire.CancelResponse
	cancel := newCall(c, "locks/cancel", wire.CancelRequest{
		Namespace: c.namespace,
		Resource:  a.message.Resource,
		RequestID: a.message.RequestID,
		Owner:     a.message.Owner,
		Client:    c.watermark.context(a.sequence),
	}, &result)
	cancel.read = func(r *response) *Error {
		if err := decode(r, &result); err != nil || result.Outcome != wire.CancelResponseOutcomeMemoryFull {
			return err
		}
		return newError(codeOverloaded, "the service has no room to remember the cancellation")
	}
	if send(cancel) != nil || result.Outcome != wire.CancelResponseOutcomeStillGranted {
		return
	}
	// Only the response to the request itself has the lease ID. It does not have to wait now.
	repeat := a.call()
	repeat.wait = 0
	if send(repeat) == nil {
		send(a.newLock().releaseCall(new(wire.ReleaseResponse)))
	}
}

func (a *acquisition) newLock() *lockState {
	grant := a.result.Granted
	lock := &lockState{
		keeper: keeper{
			client: a.client,
			kind:   kindLock,
			name:   a.result.Name,
			token:  grant.FencingToken,
			shared: a.options.mode.shared,
			parent: a.options.session,
			done:   make(chan struct{}),
		},
		fencing: fencing{
			fence:     grant.Fence,
			slotFence: valueOf(grant.SlotFence),
			share:     shareOf(grant.Shared, grant.Slot),
		},
		resource:    a.message.Resource,
		leaseID:     grant.LeaseID,
		scoped:      a.options.scoped,
		stopTime:    a.options.stopTime,
		workEnded:   make(chan struct{}),
		revocations: a.revocations,
	}
	lock.send = lock.renewLease
	if a.options.campaign != nil {
		lock.kind = kindLeadership
	}
	return lock
}

// register starts to keep a lock, unless its client or session has ended in the meantime.
func (c *Client) register(lock *lockState, granted promise) *Error {
	c.mu.Lock()
	defer c.unlock()
	now := c.now()
	if c.closed {
		return errClientClosed()
	}
	lock.lease = newLease(granted, lock.stopTime, jitter())
	if lock.parent != nil {
		if err := lock.parent.attach(now, lock); err != nil {
			return err
		}
	} else {
		c.locks[lock] = struct{}{}
		lock.tick(now)
	}
	if c.simulation != nil && c.simulation.broken[lock.leaseID] {
		lock.lose(now, causeBroken)
	}
	c.tasks.Add(1)
	return nil
}

func refusalError(name string, refusal *wire.Refusal) *Error {
	err := &Error{
		Code:        string(refusal.Code),
		Message:     fmt.Sprintf("lock %q was refused", name),
		Limit:       refusal.Limit,
		Cause:       optionalCause(refusal.Cause),
		Holder:      holderOf(refusal.Holder),
		Sharing:     sharingOf(refusal.Sharing),
		QueueLength: int(refusal.QueueLength),
		RetryAfter:  time.Duration(refusal.RetryAfter),
		refusal:     true,
	}
	if refusal.Code == wire.RefusalCodeAcquireCancelled {
		err.Code = codeCancelled
	}
	switch {
	case err.Holder != nil && err.Sharing != nil && err.Sharing.Limit != 0:
		err.Message = fmt.Sprintf("lock %q has %d of %d permits in use", name, err.Sharing.PermitsInUse, err.Sharing.Limit)
	case err.Holder != nil:
		err.Message = fmt.Sprintf("lock %q is held by %q", name, err.Holder.Owner)
	case err.Code == codeDelayed:
		err.Message = fmt.Sprintf("lock %q is in its lock-delay, because its last holder did not release it", name)
	case err.Limit != "":
		err.Message += ": " + err.Limit
	}
	return err
}
