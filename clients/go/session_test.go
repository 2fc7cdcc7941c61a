package holdfast

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func mustOpen(t *testing.T, client *Client, options ...Option) *Session {
	t.Helper()
	session, err := client.OpenSession(ctx, options...)
	must(t, err)
	return session
}

func TestOneKeepaliveRenewsAllLocksWithoutGoroutines(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	session := mustOpen(t, client)
	before := runtime.NumGoroutine()
	locks := make([]*Lock, 1000)
	for i := range locks {
		locks[i] = mustLock(t, client, fmt.Sprint(i), OnSession(session))
		lockCtx, cancel := locks[i].Context(ctx)
		defer cancel()
		_, cancelChild := context.WithCancel(lockCtx)
		defer cancelChild()
	}
	eventually(t, "no goroutine for a lock", func() bool { return runtime.NumGoroutine() < before+10 })
	m.advance(10 * second)
	eventually(t, "the keepalive", func() bool { return locks[0].Remaining() == 28500*time.Millisecond })
	for _, lock := range locks {
		equal(t, lock.Remaining(), 28500*time.Millisecond)
		equal(t, lock.hasTick, false)
	}
	must(t, session.Close(ctx))
	equal(t, m.count("sessions/keep-alive"), 1)
	equal(t, m.count("locks/renew")+m.count("locks/release"), 0)
	equal(t, m.await("locks/acquire", 1).fields["session_id"].(string), "secret-session")
}

func TestRevocationAffectsOnlyItsLock(t *testing.T) {
	m := newMock(t)
	m.on("sessions/keep-alive", replying(`{"alive": true, "remaining": "30s", "revocations": "1"}`))
	m.on("locks/renew", func(e *exchange) {
		if e.resource() == "broken" {
			e.reply(`{"not_renewed": {"cause": "REVOKING", "remaining": "20s", "reason": "stuck"}}`)
		} else {
			e.reply(renewedBody)
		}
	})
	client := m.client(Config{})
	session := mustOpen(t, client)
	broken, kept := mustLock(t, client, "broken", OnSession(session)), mustLock(t, client, "kept", OnSession(session))
	done := broken.Done()
	for i := 0; i < 2; i++ {
		m.advance(10 * second)
		eventually(t, "the extension", func() bool {
			client.mu.Lock()
			isChecked := broken.lease.state == StateRevoking
			client.unlock()
			return isChecked && kept.Remaining() == 28500*time.Millisecond
		})
	}
	equal(t, broken.Remaining(), 8500*time.Millisecond)
	m.advance(8500 * time.Millisecond)
	receive(t, done)
	equal(t, failsWith(t, broken.Err(), "LOST").Message, `lock "broken" was lost (BROKEN): stuck`)
	equal(t, kept.Held(), true)
	equal(t, m.count("locks/renew"), 2)
}

func TestRevocationDuringTheAcquireIsChecked(t *testing.T) {
	m := newMock(t)
	m.on("sessions/keep-alive", replying(`{"alive": true, "remaining": "30s", "revocations": "1"}`))
	m.on("locks/renew", replying(`{"not_renewed": {"cause": "BROKEN"}}`))
	client := m.client(Config{})
	session := mustOpen(t, client)
	other := mustLock(t, client, "other", OnSession(session))
	m.on("locks/acquire", func(e *exchange) {
		m.advance(10 * second)
		<-other.Done()
		e.grant(false)
	})
	lock := mustLock(t, client, "job", OnSession(session))
	receive(t, lock.Done())
	equal(t, failsWith(t, lock.Err(), "LOST").Cause, "BROKEN")
}

func TestLostSessionEndsItsLocksAndWaiters(t *testing.T) {
	m := newMock(t)
	m.on("sessions/keep-alive", unavailable)
	m.on("locks/acquire", func(e *exchange) { m.advance(5 * second); e.grant(false) }, (*exchange).hang)
	client := m.client(Config{})
	session := mustOpen(t, client, StopTime(100*time.Millisecond))
	lock := mustLock(t, client, "held", OnSession(session))
	waiter := startLock(ctx, client, OnSession(session))
	m.await("locks/acquire", 2)
	m.advance(23400 * time.Millisecond)

	equal(t, failsWith(t, lock.Err(), "LOST").Cause, "SESSION_EXPIRED")
	failsWith(t, session.Err(), "LOST")
	receive(t, session.Done())
	failsWith(t, receive(t, waiter), "SESSION_ENDED", ErrRefused, ErrLost)
	failsWith(t, receive(t, startLock(ctx, client, OnSession(session))), "SESSION_ENDED")
}

func TestServiceEndsASession(t *testing.T) {
	m := newMock(t)
	m.on("sessions/keep-alive", replying(`{"alive": false, "cause": "NAMESPACE_DELETED"}`))
	session := mustOpen(t, m.client(Config{}))
	m.advance(10 * second)
	receive(t, session.Done())
	equal(t, failsWith(t, session.Err(), "LOST").Cause, "NAMESPACE_DELETED")
}

func TestReleaseOnASessionIsRepeatedBeforeTheNextAcquire(t *testing.T) {
	m := newMock(t)
	denied := func(e *exchange) { e.fail(403, `{"reason": "PERMISSION_DENIED"}`) }
	m.on("locks/release", denied, denied, unavailable, replying(`{"released": true}`))
	client := m.client(Config{})
	session := mustOpen(t, client)
	failsWith(t, mustLock(t, client, "job", OnSession(session)).Release(ctx), "PERMISSION_DENIED")
	mustLock(t, client, "job", OnSession(session))
	equal(t, m.count("locks/release"), 4)
}

func TestSessionClosesOnlyAfterTheWork(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	session := mustOpen(t, client)
	err := client.WithLock(ctx, "job", func(lockCtx context.Context, _ *Lock) error {
		brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		failsWith(t, session.Close(brief), "DEADLINE_EXCEEDED", context.DeadlineExceeded)
		equal(t, m.count("sessions/close"), 0)
		return lockCtx.Err()
	}, OnSession(session))
	equal(t, failsWith(t, err, "LOST").Cause, "SESSION_CLOSED")
	must(t, session.Close(ctx))
	failsWith(t, session.Err(), "CLOSED", ErrClosed)
	equal(t, m.count("sessions/close"), 1)
}

func TestOpenSessionErrors(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	_, err := client.OpenSession(ctx, NoWait())
	failsWith(t, err, "INVALID_ARGUMENT")
	_, err = client.OpenSession(ctx, StopTime(time.Minute))
	equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, "stop_time")
	m.await("sessions/close", 1)
	m.on("sessions/open", replying(`{"refused": {"reason": "OPEN_GRANTS_BLOCKED"}}`))
	_, err = client.OpenSession(ctx)
	failsWith(t, err, "GRANTS_BLOCKED", ErrRefused)
}

func TestSessionCloseReleasesIdleLocksWithoutALoss(t *testing.T) {
	m := newMock(t)
	var states []State
	client := m.client(Config{Hooks: Hooks{OnStateChange: func(c StateChange) { states = append(states, c.State) }}})
	session := mustOpen(t, client)
	lock := mustLock(t, client, "job", OnSession(session), StopTime(second))
	lockCtx, cancel := lock.Context(ctx)
	defer cancel()
	must(t, session.Close(ctx))
	receive(t, lockCtx.Done())
	failsWith(t, lock.Err(), "RELEASED", ErrReleased)
	must(t, lock.Release(ctx))
	must(t, client.Close())
	equal(t, fmt.Sprint(states), "[HELD HELD RELEASED RELEASED]")
	equal(t, m.count("locks/release"), 0)
}

func TestInvalidCancelOnASessionIsNotRepeated(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", (*exchange).hang)
	m.on("locks/cancel",
		func(e *exchange) { e.fail(400, "<html>") },
		func(e *exchange) { e.fail(400, `{"reason": "INVALID_ARGUMENT", "field": "resource"}`) })
	client := m.client(Config{})
	waitCtx, cancel := context.WithCancel(ctx)
	waiter := startLock(waitCtx, client, OnSession(mustOpen(t, client)))
	m.await("locks/acquire", 1)
	cancel()
	failsWith(t, receive(t, waiter), "CANCELLED")
	eventually(t, "the end of the cleanup", func() bool {
		return client.watermark.context(0).AnsweredBelow == 3 || m.count("locks/cancel") > 2
	})
	equal(t, m.count("locks/cancel"), 2)
}

func TestLongStopTimeGetsAnEarlyKeepalive(t *testing.T) {
	// With a stop time of 25 s, the first grant leaves no time for work, and the second only 1 ms.
	for _, remaining := range []string{"22s", "26.501s"} {
		m := newMock(t)
		m.on("locks/acquire", replying(`{"granted": {"ttl": "30s", "remaining": "`+remaining+`"}}`))
		m.on("locks/renew", func(e *exchange) {
			if m.count("sessions/keep-alive") > 0 {
				e.reply(renewedBody)
				return
			}
			if e.number > 1 {
				m.advance(time.Minute)
			}
			e.reply(`{"renewed": {"ttl": "30s", "remaining": "` + remaining + `"}}`)
		})
		client := m.client(Config{})
		lock := mustLock(t, client, "job", OnSession(mustOpen(t, client)), StopTime(25*second))
		equal(t, lock.Remaining(), 3500*time.Millisecond)
		m.advance(2 * second)
		eventually(t, "the next keepalive", func() bool { return lock.Remaining() == 3500*time.Millisecond })
		must(t, lock.Release(ctx))
	}
}

func TestNextRoundOnASessionWaitsForTheCleanup(t *testing.T) {
	m := newMock(t)
	m.on("locks/renew", replying(`{"not_renewed": {"cause": "REVOKING", "remaining": "4s"}}`))
	m.on("locks/release", unavailable, unavailable, unavailable, unavailable, replying(`{"released": true}`))
	m.on("locks/acquire", func(e *exchange) { e.grant(true) }, func(e *exchange) {
		if m.count("locks/release") < 5 {
			refusing("ALREADY_HELD")(e)
		} else {
			e.grant(false)
		}
	})
	client := m.client(Config{})
	mustLock(t, client, "job", OnSession(mustOpen(t, client)))
}

// starvingTransport has a file descriptor for only one acquire that waits.
type starvingTransport struct {
	http.Transport
	waiters atomic.Int32
}

func (s *starvingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := r.GetBody()
	if text, _ := io.ReadAll(body); strings.Contains(string(text), `"wait"`) && s.waiters.Add(1) > 1 {
		return nil, syscall.EMFILE
	}
	return s.Transport.RoundTrip(r)
}

func TestWaiterWithoutADescriptorPollsOnlyAfterItsWithdrawal(t *testing.T) {
	m := newMock(t)
	m.on("locks/cancel", unavailable, unavailable, replying(`{"outcome": "WAITER_REMOVED"}`))
	m.on("locks/acquire", (*exchange).drop, func(e *exchange) {
		if m.count("locks/cancel") < 3 {
			refusing("ALREADY_WAITING")(e)
		} else {
			granting(e)
		}
	})
	client := m.client(Config{})
	client.transport.memory = &starvingTransport{Transport: http.Transport{DisableKeepAlives: true}}
	mustLock(t, client, "job", OnSession(mustOpen(t, client)))
}
