package holdfast

import (
	"testing"
	"time"
)

const second = time.Second

func promiseAt(sent time.Duration) promise {
	return promise{sent: sent, remaining: 30 * second, ttl: 30 * second}
}

func TestLeaseEndsAtItsDeadline(t *testing.T) {
	l := newLease(promiseAt(100*second), 2*second, 0)
	equal(t, l.deadline(), 126500*time.Millisecond)
	l.advance(l.deadline() - 1)
	equal(t, l.state, StateHeld)
	l.advance(l.deadline())
	equal(t, l.state, StateLost)
	equal(t, l.cause, causeExpired)
}

func TestLeaseRenewsAfterAThird(t *testing.T) {
	equal(t, newLease(promiseAt(0), 0, 0).renewAt, 10*second)
	equal(t, newLease(promiseAt(0), 0, 1).renewAt, 9*second)
	equal(t, newLease(promise{remaining: 3 * second, ttl: 6 * second}, 0, 0).renewAt, second)
}

func TestLeaseRenewsBeforeAnEarlyDeadline(t *testing.T) {
	l := newLease(promiseAt(0), 24500*time.Millisecond, 0)
	equal(t, l.deadline(), 4*second)
	equal(t, l.renewAt, 2*second)
}

func TestLaterResponseNeverShortensALease(t *testing.T) {
	l := newLease(promiseAt(0), 0, 0)
	before := l.deadline()
	l.extend(10*second, promise{sent: 10 * second, remaining: second, ttl: 30 * second}, 0)
	equal(t, l.deadline(), before)
	l.extend(11*second, promiseAt(10*second), 0)
	equal(t, l.deadline(), before+10*second)
}

func TestLateResponseDoesNotReviveALease(t *testing.T) {
	l := newLease(promiseAt(0), 0, 0)
	l.extend(29*second, promiseAt(28*second), 0)
	equal(t, l.state, StateLost)
	l.refuse(29*second, causeRevoking, promiseAt(28*second))
	l.release(29 * second)
	equal(t, l.state, StateLost)
	equal(t, l.cause, causeExpired)
}

func TestFrozenLeaseIsHeldUntilItsDeadline(t *testing.T) {
	for refusal, cause := range map[string]string{causeRevoking: causeBroken, causeHoldLimit: causeHoldLimit} {
		l := newLease(promiseAt(0), 0, 0)
		l.refuse(10*second, refusal, promise{sent: 10 * second, remaining: 20 * second, ttl: 30 * second})
		l.extend(20*second, promiseAt(20*second), 0)
		equal(t, l.state, StateRevoking)
		equal(t, l.renewAt, never)
		l.advance(28500 * time.Millisecond)
		equal(t, l.state, StateLost)
		equal(t, l.cause, cause)
	}
}

func TestAnyOtherRefusalEndsALease(t *testing.T) {
	l := newLease(promiseAt(0), 0, 0)
	l.refuse(second, "A_FUTURE_CAUSE", promiseAt(second))
	equal(t, l.state, StateLost)
	equal(t, l.cause, "A_FUTURE_CAUSE")
}

func TestReleasedLeaseIsNeverLost(t *testing.T) {
	l := newLease(promiseAt(0), 0, 0)
	l.release(second)
	l.advance(time.Hour)
	equal(t, l.state, StateReleased)
}

func TestRenewalTimeout(t *testing.T) {
	equal(t, renewalTimeout(100*time.Millisecond), 20*time.Millisecond)
	equal(t, renewalTimeout(6*second), second)
	equal(t, renewalTimeout(time.Hour), 3*second)
}

func TestPortableClockCountsSuspensions(t *testing.T) {
	var clock portableClock
	equal(t, clock.advance(second, second+time.Microsecond), second)
	equal(t, clock.advance(2*second, 62*second+time.Microsecond), 62*second)
	equal(t, clock.advance(3*second, -time.Hour), 63*second) // The wall clock was set back.
	equal(t, clock.advance(4*second, -time.Hour+second), 64*second)
}

func TestClocksAdvance(t *testing.T) {
	for _, now := range []func() time.Duration{Now, fallbackClock.now} {
		first := now()
		eventually(t, "a later reading", func() bool { return now() > first })
	}
}

func TestWatermarkStopsAtTheOldestOpenRequest(t *testing.T) {
	w := newWatermark()
	a, b, c := w.begin(), w.begin(), w.begin()
	w.finish(b)
	equal(t, w.context(c).AnsweredBelow, a)
	w.finish(a)
	equal(t, w.context(c).AnsweredBelow, c)
}
