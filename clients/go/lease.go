package holdfast

import (
	"math"
	"time"
)

// never is a time that no clock reaches. Adding a timeout to it does not overflow.
const never time.Duration = math.MaxInt64 / 2

const (
	causeBroken         = "BROKEN"
	causeClientClosed   = "CLIENT_CLOSED"
	causeExpired        = "EXPIRED"
	causeHoldLimit      = "HOLD_LIMIT"
	causeRevoking       = "REVOKING"
	causeSessionClosed  = "SESSION_CLOSED"
	causeSessionExpired = "SESSION_EXPIRED"
	causeUnconfirmed    = "UNCONFIRMED"
)

// promise is the service's statement that a lease lasts for a certain time.
type promise struct {
	sent      time.Duration // When the attempt that got this response was sent.
	remaining time.Duration
	ttl       time.Duration
}

// end counts from the send, because the response may have been delayed for any time (rule C1).
func (p promise) end() time.Duration { return p.sent + p.remaining }

// lease makes the decisions about one lock or session. It does no I/O and reads no clock. Its
// points in time are readings of Now.
type lease struct {
	stopTime  time.Duration
	promise   promise       // The promise that ends last.
	renewAt   time.Duration // When the next renewal is due.
	holdUntil time.Duration // The end of the maximum hold.
	state     State
	cause     string // Why the state is StateRevoking or StateLost.
}

// newLease returns a held lease. The jitter is a random number from 0 to 1.
func newLease(p promise, stopTime time.Duration, jitter float64) lease {
	l := lease{stopTime: stopTime, promise: p, holdUntil: never, state: StateHeld}
	l.planRenewal(p, jitter)
	return l
}

// usableTime returns the part of a TTL that is left after the margin for clock drift.
func usableTime(ttl time.Duration) time.Duration { return ttl - ttl/20 }

// renewalTimeout returns the time that one attempt to renew may take (rule C9).
func renewalTimeout(ttl time.Duration) time.Duration {
	return clamp(ttl/6, 20*time.Millisecond, attemptTimeout)
}

// deadline returns the local deadline under a promise (rule C1).
func (p promise) deadline(stopTime time.Duration) time.Duration {
	return p.end() - p.ttl/20 - stopTime
}

func (l *lease) deadline() time.Duration { return l.promise.deadline(l.stopTime) }

// end returns when the lease is lost unless it is renewed.
func (l *lease) end() time.Duration { return shorter(l.deadline(), l.holdUntil) }

func (l *lease) ended() bool { return l.state == StateLost || l.state == StateReleased }

// advance ends the lease if its deadline has passed. Every event is preceded by this step, so a
// late response cannot bring a lease back (rule C4).
func (l *lease) advance(now time.Duration) {
	switch {
	case now < l.end():
	case l.holdUntil <= l.deadline():
		l.lose(causeHoldLimit)
	case l.cause == causeRevoking:
		l.lose(causeBroken)
	case l.cause == causeHoldLimit:
		l.lose(causeHoldLimit)
	default:
		l.lose(causeExpired)
	}
}

// extend records a successful renewal.
func (l *lease) extend(now time.Duration, p promise, jitter float64) {
	l.advance(now)
	if l.state == StateHeld {
		l.keepLonger(p)
		l.planRenewal(p, jitter)
	}
}

// refuse records a refused renewal. After two of the causes, the lease is still held (rule C9).
func (l *lease) refuse(now time.Duration, cause string, p promise) {
	l.advance(now)
	if cause != causeRevoking && cause != causeHoldLimit {
		l.lose(cause)
	} else if !l.ended() {
		l.keepLonger(p)
		l.state, l.cause, l.renewAt = StateRevoking, cause, never
	}
}

func (l *lease) lose(cause string) {
	if !l.ended() {
		l.state, l.cause = StateLost, cause
	}
}

func (l *lease) release(now time.Duration) {
	l.advance(now)
	if !l.ended() {
		l.state, l.cause = StateReleased, ""
	}
}

func (l *lease) keepLonger(p promise) {
	if p.end() > l.promise.end() {
		l.promise = p
	}
}

func (l *lease) planRenewal(p promise, jitter float64) {
	interval := shorter(p.remaining, p.ttl) / 3
	// With a long stop time, a third of the promise would already be too close to the deadline.
	interval = shorter(interval, (l.deadline()-p.sent)/2)
	// An agent that is cut off gives ever shorter promises, which must not cause a busy loop.
	interval = longer(interval, 5*time.Millisecond)
	l.renewAt = p.sent + interval - time.Duration(jitter*float64(interval/10))
}
