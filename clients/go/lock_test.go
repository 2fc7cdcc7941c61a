package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLockAndReleaseAreTwoRequestsOnOneConnection(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{Namespace: "shop", Owner: "ann"})
	lock := mustLock(t, client, "orders/42", TTL(30*second), StopTime(second), Metadata(map[string]string{"a": "b"}))
	equal(t, lock.Name(), "orders/42")
	equal(t, lock.Token(), 1)
	equal(t, fmt.Sprintf("%+v", lock), "1@orders/42")
	equal(t, lock.Remaining(), 27500*time.Millisecond)
	must(t, lock.Release(ctx))
	must(t, lock.Release(ctx))

	failsWith(t, lock.Err(), "RELEASED", ErrReleased)
	equal(t, lock.Remaining(), 0)
	receive(t, lock.Done())
	sent := m.await("locks/acquire", 1).fields
	equal(t, fmt.Sprintln(sent["namespace"], sent["owner"], sent["ttl"], sent["wait"], sent["metadata"]), "shop ann 30s 3600s map[a:b]\n")
	equal(t, m.count("locks/acquire")+m.count("locks/renew")+m.count("locks/release"), 2)
	equal(t, m.opened.Load(), 1)
}

func TestLockUsesTheServersNameAndFence(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", replying(`{"resource": "%41", "name": "A",
		"granted": {"lease_id": "x", "fencing_token": "7", "fence": "7@short", "ttl": "30s", "remaining": "30s"}}`))
	lock := mustLock(t, m.client(Config{}), "A")
	equal(t, lock.Name(), "A")
	equal(t, lock.Fence(), "7@short")
}

func TestRefusalDescribesTheHolder(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", replying(`{"refused": {"code": "HELD", "queue_length": 2, "retry_after": "1.5s",
		"holder": {"owner": "bob", "fencing_token": "9"}}}`))
	_, err := m.client(Config{}).Lock(ctx, "job", NoWait())
	refusal := failsWith(t, err, "HELD", ErrHeld, ErrRefused)
	equal(t, fmt.Sprintln(refusal.Holder.Owner, refusal.Holder.Token, refusal.QueueLength, refusal.RetryAfter), "bob 9 2 1.5s\n")
	equal(t, m.await("locks/acquire", 1).fields["wait"] == nil, true)
}

func TestInvalidOptionsNeedNoRequest(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	foreign, err := m.client(Config{}).OpenSession(ctx)
	must(t, err)
	for field, options := range map[string][]Option{
		"ttl":           {TTL(-1)},
		"stop_time":     {TTL(second), StopTime(950 * time.Millisecond)},
		"max_hold":      {MaxHold(0)},
		"queue_locally": {QueueLocally()},
		"session":       {OnSession(foreign)},
		"body":          {Owner(strings.Repeat("x", 70_000))},
	} {
		_, err := client.Lock(ctx, "job", options...)
		equal(t, failsWith(t, err, "INVALID_ARGUMENT", ErrInvalidArgument).Field, field)
	}
	for _, withoutUnit := range []Option{TTL(30), StopTime(5)} {
		_, err := client.Lock(ctx, "job", withoutUnit)
		equal(t, strings.Contains(failsWith(t, err, "INVALID_ARGUMENT").Message, "time.Second"), true)
	}
	_, err = client.Lock(ctx, "\xff")
	equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, "resource")
	equal(t, m.count("locks/acquire"), 0)
}

func TestStopTimeBeyondTheDefaultTTLReleasesTheGrant(t *testing.T) {
	m := newMock(t)
	_, err := m.client(Config{}).Lock(ctx, "job", StopTime(time.Minute))
	equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, "stop_time")
	m.await("locks/release", 1)
}

func TestRetriesKeepTheRequestID(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", (*exchange).drop, refusing("SUPERSEDED"), replying("{}"), granting)
	client := m.client(Config{})
	mustLock(t, client, "job")
	mustLock(t, client, "other")
	sent := m.requests("locks/acquire")
	equal(t, fmt.Sprint(sent[3].fields), fmt.Sprint(sent[0].fields))
	equal(t, sent[4].fields["request_id"] == sent[0].fields["request_id"], false)
	equal(t, sent[4].fields["client"].(map[string]any)["answered_below"].(string), "2")
}

func TestDeadlineCountsFromTheSendOfTheAttempt(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire",
		func(e *exchange) { m.advance(2 * second); e.drop() },
		func(e *exchange) { m.advance(5 * second); e.grant(false) })
	equal(t, mustLock(t, m.client(Config{}), "job").Remaining(), 23500*time.Millisecond)
}

func TestProvisionalAndLateGrantsAreConfirmed(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", func(e *exchange) { e.grant(true) }, func(e *exchange) { m.advance(29 * second); e.grant(false) })
	for renewals := 1; renewals <= 2; renewals++ {
		lock := mustLock(t, m.client(Config{}), "job")
		equal(t, m.count("locks/renew"), renewals)
		equal(t, lock.Remaining(), 28500*time.Millisecond)
		must(t, lock.Release(ctx))
	}
}

func TestUnconfirmedGrantIsReleased(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", func(e *exchange) { e.grant(true) })
	m.on("locks/renew", replying(`{"not_renewed": {"cause": "REVOKING", "remaining": "4s"}}`))
	_, err := m.client(Config{}).Lock(ctx, "job", MaxWait(second))
	equal(t, failsWith(t, err, "ENDED", ErrRefused).Cause, "REVOKING")
	m.await("locks/release", 1)
}

func TestWaitContinuesAcrossTheNamespacesLimit(t *testing.T) {
	m := newMock(t)
	tooLong := func(e *exchange) {
		e.fail(400, `{"reason": "INVALID_ARGUMENT", "field": "wait", "limit": "0s to 20s"}`)
	}
	timeout := func(e *exchange) { m.advance(20 * second); refusing("WAIT_TIMEOUT")(e) }
	m.on("locks/acquire", tooLong, timeout)
	_, err := m.client(Config{}).Lock(ctx, "job", MaxWait(30*second))
	failsWith(t, err, "WAIT_TIMEOUT", ErrHeld)
	var waits []any
	for _, e := range m.requests("locks/acquire") {
		waits = append(waits, e.fields["wait"])
	}
	equal(t, fmt.Sprint(waits), "[30s 20s 10s]")
}

func TestUnlimitedWaitOutlastsOnlyTemporaryRefusals(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", refusing("WAIT_TIMEOUT"), refusing("ACQUIRE_CANCELLED"), refusing("GRANTS_BLOCKED"), refusing("QUEUE_FULL"))
	_, err := m.client(Config{}).Lock(ctx, "job")
	failsWith(t, err, "QUEUE_FULL", ErrRefused)
}

func TestCancelledAcquireIsWithdrawn(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", (*exchange).hang, granting)
	m.on("locks/cancel", replying(`{"outcome": "MEMORY_FULL"}`), replying(`{"outcome": "STILL_GRANTED"}`))
	waitCtx, cancel := context.WithCancel(ctx)
	result := startLock(waitCtx, m.client(Config{}))
	id := m.await("locks/acquire", 1).fields["request_id"].(string)
	cancel()
	failsWith(t, receive(t, result), "CANCELLED", context.Canceled)

	equal(t, m.await("locks/release", 1).fields["lease_id"].(string), "secret-lease")
	equal(t, m.await("locks/cancel", 2).fields["request_id"].(string), id)
	equal(t, m.await("locks/acquire", 2).fields["request_id"].(string), id)
}

func TestLockIsRenewedThroughAnyError(t *testing.T) {
	m := newMock(t)
	denied := func(e *exchange) { e.fail(403, `{"reason": "PERMISSION_DENIED"}`) }
	m.on("locks/renew", denied, (*exchange).drop, replying(renewedBody))
	lock := mustLock(t, m.client(Config{}), "job")
	m.advance(10 * second)
	eventually(t, "the renewal", func() bool { return lock.Remaining() == 28500*time.Millisecond })
	equal(t, m.count("locks/renew"), 3)
}

func TestLocksThatShareTheTimerAreRenewedAfterOthersWereReleased(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	var locks []*Lock
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		locks = append(locks, mustLock(t, client, name))
	}
	must(t, locks[0].Release(ctx))
	must(t, locks[3].Release(ctx))
	m.advance(10 * second)
	for _, lock := range []*Lock{locks[1], locks[2], locks[4]} {
		eventually(t, "a renewal", func() bool { return lock.Remaining() == 28500*time.Millisecond })
	}
	equal(t, m.count("locks/renew"), 3)
}

func TestChecksSeeTheLossWithoutATimer(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	locks := []*Lock{mustLock(t, client, "a"), mustLock(t, client, "b"), mustLock(t, client, "c"), mustLock(t, client, "d")}
	var contexts []context.Context
	for _, lock := range locks {
		client.mu.Lock()
		client.cancelTick(&lock.keeper)
		client.unlock()
		lockCtx, cancel := lock.Context(ctx)
		defer cancel()
		contexts = append(contexts, lockCtx)
	}
	nested, cancel := mustLock(t, newMock(t).client(Config{}), "inner").Context(contexts[3])
	defer cancel()
	m.advance(28500 * time.Millisecond)

	equal(t, locks[0].Held(), false)
	equal(t, contexts[1].Err() != nil, true)
	select {
	case <-contexts[2].Done():
	default:
		t.Error("the context is not done")
	}
	equal(t, nested.Err() != nil, true)
}

func TestWithLockReportsALossAndReleasesAfterTheWork(t *testing.T) {
	m := newMock(t)
	m.on("locks/renew", unavailable)
	workErr := errors.New("rolled back")
	err := m.client(Config{}).WithLock(ctx, "job", func(ctx context.Context, lock *Lock) error {
		child, cancel := context.WithCancel(ctx)
		defer cancel()
		m.advance(10 * second)
		m.await("locks/renew", 2)
		m.advance(20 * second)
		receive(t, child.Done())
		equal(t, m.count("locks/release"), 0)
		return workErr
	})
	loss := failsWith(t, err, "LOST", ErrLost, workErr)
	equal(t, loss.Cause, "EXPIRED")
	equal(t, strings.Contains(loss.Message, "UNAVAILABLE: stopping"), true)
	equal(t, errors.Is(err, ErrUnavailable), false)
	m.await("locks/release", 1)
}

func TestWithLockRenewsAfterItsContextHasEnded(t *testing.T) {
	m := newMock(t)
	parent, cancel := context.WithCancel(ctx)
	defer cancel()
	err := m.client(Config{}).WithLock(parent, "job", func(ctx context.Context, lock *Lock) error {
		cancel()
		m.advance(10 * second)
		m.await("locks/renew", 1)
		equal(t, lock.Held(), true)
		return ctx.Err()
	})
	equal(t, err == context.Canceled, true)
	m.await("locks/release", 1)
}

func TestWithLockReleasesAfterAPanic(t *testing.T) {
	m := newMock(t)
	defer func() {
		equal(t, fmt.Sprint(recover()), "bug")
		equal(t, m.count("locks/release"), 1)
	}()
	m.client(Config{}).WithLock(ctx, "job", func(context.Context, *Lock) error { panic("bug") })
}

func TestUnconfirmedReleaseIsNoErrorOfTheWork(t *testing.T) {
	m := newMock(t)
	m.on("locks/release", (*exchange).drop, replying(`{"released": true}`))
	must(t, m.impatientClient(Config{}).WithLock(ctx, "job", func(context.Context, *Lock) error { return nil }))
	m.await("locks/release", 2)
}

func TestReleaseReportsAnUnnoticedLoss(t *testing.T) {
	m := newMock(t)
	m.on("locks/release", replying(`{"cause": "BROKEN"}`), (*exchange).drop, replying(`{"cause": "NEVER_HELD"}`))
	client := m.client(Config{})
	equal(t, failsWith(t, mustLock(t, client, "job").Release(ctx), "LOST").Cause, "BROKEN")
	// Here it was the first attempt that ended the lease.
	must(t, mustLock(t, client, "job").Release(ctx))
}

func TestReleaseWithAnEndedContextStillReleases(t *testing.T) {
	m := newMock(t)
	ended, cancel := context.WithCancel(ctx)
	cancel()
	failsWith(t, mustLock(t, m.client(Config{}), "job").Release(ended), "CANCELLED")
	m.await("locks/release", 1)
}

func TestCloseSignalsTheLossAndWaitsForTheWork(t *testing.T) {
	m := newMock(t)
	m.on("elections/campaign", (*exchange).hang)
	client := m.client(Config{})
	plain := mustLock(t, client, "plain")
	waiter := start(func() error { _, err := client.Campaign(ctx, "primary", ""); return err })
	m.await("elections/campaign", 1)
	var closed <-chan error
	err := client.WithLock(ctx, "scoped", func(ctx context.Context, _ *Lock) error {
		closed = start(client.Close)
		receive(t, ctx.Done())
		equal(t, m.await("locks/release", 1).fields["resource"].(string), "plain")
		m.await("locks/cancel", 1)
		equal(t, m.count("locks/release"), 1)
		return ctx.Err()
	})
	equal(t, failsWith(t, err, "LOST").Cause, "CLIENT_CLOSED")
	must(t, receive(t, closed))
	failsWith(t, plain.Err(), "LOST")
	failsWith(t, receive(t, waiter), "CLOSED", ErrClosed)
	failsWith(t, receive(t, startLock(ctx, client)), "CLOSED")
}

func TestLockAllUsesTheOrderOfEscapedNames(t *testing.T) {
	m := newMock(t)
	err := m.client(Config{}).WithLocks(ctx, []string{"c", "%62", "a", "b", "%", "é"}, func(_ context.Context, set *LockSet) error {
		equal(t, fmt.Sprint(set.Locks()), "[1@% 2@é 3@a 4@%62 5@c]")
		equal(t, set.Get("b").Token(), 4)
		equal(t, set.Held(), true)
		return nil
	})
	must(t, err)
	equal(t, m.count("locks/release"), 5)
}

func TestLockAllSharesOneWaitAndReleasesAfterAFailure(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", func(e *exchange) { m.advance(2 * second); e.grant(false) }, refusing("WAIT_TIMEOUT"))
	_, err := m.client(Config{}).LockAll(ctx, []string{"a", "b"}, MaxWait(5*second))
	failsWith(t, err, "WAIT_TIMEOUT")
	equal(t, m.await("locks/acquire", 2).fields["wait"].(string), "3s")
	equal(t, m.count("locks/release"), 1)
}

func TestLockAllStopsWaitingAfterALoss(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", granting, func(e *exchange) { m.advance(time.Minute); e.hang() })
	_, err := m.client(Config{}).LockAll(ctx, []string{"a", "b"})
	failsWith(t, err, "LOST")
	m.await("locks/cancel", 1)
}

func TestLeadCampaignsAgainAfterALoss(t *testing.T) {
	m := newMock(t)
	m.on("elections/campaign", granting, refusing("QUEUE_FULL"), granting)
	m.on("elections/proclaim", replying(`{"cause": "BROKEN"}`), replying(`{"proclaimed": true}`))
	finished, terms := errors.New("finished"), 0
	err := m.client(Config{}).Lead(ctx, "primary", "a:1", func(ctx context.Context, term *Leadership) error {
		equal(t, m.count("elections/resign"), terms)
		terms++
		if err := term.Proclaim(ctx, "a:2"); err != nil {
			equal(t, failsWith(t, err, "LOST").Cause, "BROKEN")
			receive(t, ctx.Done())
			return err
		}
		return finished
	})
	equal(t, err == finished, true)
	equal(t, m.count("elections/resign"), 2)
	equal(t, m.await("elections/campaign", 1).fields["value"].(string), "a:1")
}

func TestCampaignOutlastsAnOutage(t *testing.T) {
	m := newMock(t)
	m.on("elections/campaign", func(e *exchange) { m.advance(2 * time.Hour); unavailable(e) }, granting)
	term, err := m.client(Config{}).Campaign(ctx, "primary", "")
	must(t, err)
	m.await("locks/cancel", 1)
	must(t, term.Resign(ctx))
}

func TestWithLockFailsIfARevokedLockEndedEarly(t *testing.T) {
	m := newMock(t)
	m.on("locks/renew", replying(`{"not_renewed": {"cause": "REVOKING", "remaining": "25s"}}`))
	m.on("locks/release", replying(`{"cause": "BROKEN"}`))
	err := m.client(Config{}).WithLock(ctx, "job", func(_ context.Context, lock *Lock) error {
		m.advance(10 * second)
		eventually(t, "the revocation", func() bool { return lock.Remaining() == 23500*time.Millisecond })
		return nil
	})
	equal(t, failsWith(t, err, "LOST").Cause, "BROKEN")
}

func TestCloseGivesALostLockItsStopTime(t *testing.T) {
	const stopTime = 100 * time.Millisecond
	for _, onSession := range []bool{false, true} {
		m := newMock(t)
		client := m.client(Config{})
		var session *Session
		if onSession {
			session = mustOpen(t, client)
		}
		lock := mustLock(t, client, "job", OnSession(session), StopTime(stopTime))
		m.advance(lock.Remaining())
		equal(t, lock.Held(), false)
		begin := time.Now()
		must(t, client.Close())
		equal(t, time.Since(begin) >= stopTime, true)
	}
}

func TestMaxHoldEndsALockThatCouldBeRenewed(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	lock := mustLock(t, client, "job", MaxHold(5*second))
	equal(t, lock.Remaining(), 5*second)
	m.advance(5*second - 1)
	must(t, lock.Err())
	m.advance(1)
	equal(t, failsWith(t, lock.Err(), "LOST").Cause, "HOLD_LIMIT")

	_, err := client.OpenSession(ctx, MaxHold(second))
	failsWith(t, err, "INVALID_ARGUMENT")
	_, err = client.Lock(ctx, "job", MaxHold(second), OnSession(mustOpen(t, client)))
	equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, "max_hold")
}

func TestMaxHoldOfASetBeginsWithItsLastLock(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", granting, func(e *exchange) { m.advance(6 * second); granting(e) })
	set, err := m.client(Config{}).LockAll(ctx, []string{"a", "b"}, MaxHold(5*second))
	must(t, err)
	equal(t, set.Get("a").Remaining(), 5*second)
	equal(t, set.Get("b").Remaining(), 5*second)
}

func TestZeroHandlesServeAsStubs(t *testing.T) {
	term, set := &Leadership{Lock: &Lock{}}, &LockSet{}
	equal(t, term.Name()+term.Fence()+term.String()+new(Session).String(), "")
	equal(t, term.Token(), 0)
	equal(t, set.Get("job") == nil && len(set.Locks()) == 0, true)
	must(t, set.Release(ctx))
	failsWith(t, set.FenceTx(ctx, &recordingTx{}, CheckFence()), "INVALID_ARGUMENT")
}

func TestRenewalNeedsNoSecondConnection(t *testing.T) {
	for _, m := range []*mock{newMock(t), newAgentMock(t)} {
		awaitRenewal(t, mustLock(t, m.client(Config{}), "job"), m.advance)
		equal(t, m.opened.Load(), 1)
	}
}
