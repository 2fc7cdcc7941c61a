package holdfast

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

func dueFor(key string) func(*exchange) {
	return replying(`{"due": {"key": "` + key + `", "remember": "7200s", "time_left": "5000s"}}`)
}

var alreadyDone = replying(`{"done": {"key": "k", "owner": "bob", "fencing_token": "7",
	"succeeded_at": "2030-01-01T00:00:00Z"}}`)

func forbiddenJob(t *testing.T) Job {
	return func(context.Context, *Lock, string) error {
		t.Error("the job has run")
		return nil
	}
}

func idleJob(context.Context, *Lock, string) error { return nil }

func TestRunOnceKeepsThePeriodInWhichItBegan(t *testing.T) {
	m := newMock(t)
	m.on("locks/check-period", m.after(20*time.Minute, unavailable),
		replying(`{"due": {"key": "first", "remember": "7200s", "time_left": "3000s"}}`))
	m.on("locks/check-run", dueFor("other"))
	m.on("locks/record-run", (*exchange).drop, func(e *exchange) {
		equal(t, m.count("locks/release"), 0)
		m.advance(time.Minute) // A loss after the record does not matter.
		e.reply(`{"recorded": true}`)
	})
	client := m.client(Config{Owner: "ann"})
	run, err := client.RunOnce(ctx, "job", OncePer(time.Hour), func(_ context.Context, _ *Lock, key string) error {
		equal(t, key, "first")
		return nil
	})
	must(t, err)
	equal(t, run, Run{Ran: true, Key: "first", Owner: "ann", Token: 1})
	equal(t, fmt.Sprint(m.await("locks/check-period", 2).fields), "map[elapsed:1200s period:3600s resource:job]")
	equal(t, m.await("locks/acquire", 1).fields["wait"].(string), "3000s")
	equal(t, fmt.Sprint(m.await("locks/check-run", 1).fields), "map[key:first remember:7200s resource:job]")
	equal(t, fmt.Sprint(m.await("locks/record-run", 2).fields),
		"map[key:first lease_id:secret-lease remember:7200s resource:job]")
}

func TestRunOnceChecksAgainAfterARefusal(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", refusing("HELD"), refusing("QUEUE_FULL"))
	m.on("locks/check-run", dueFor("k"), dueFor("k"), dueFor("k"), alreadyDone)
	client := m.client(Config{})
	_, err := client.RunOnce(ctx, "job", OnceFor("k", time.Hour), forbiddenJob(t), NoWait())
	failsWith(t, err, "HELD")
	run, err := client.RunOnce(ctx, "job", OnceFor("k", time.Hour), forbiddenJob(t), NoWait())
	must(t, err)
	equal(t, run, Run{Key: "k", Owner: "bob", Token: 7, SucceededAt: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)})
}

func TestRunOnceDoesNotStartUnderALostLock(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	// No timer notices the loss, as in a process that was paused while the response arrived.
	late := m.after(time.Minute, dueFor("k"))
	m.on("locks/check-run", late, late, dueFor("k"))
	_, err := client.RunOnce(ctx, "job", OncePer(time.Hour), forbiddenJob(t), NoWait())
	failsWith(t, err, "LOST")
	// A call that still has a wait gets the lock again.
	run, err := client.RunOnce(ctx, "job", OncePer(time.Hour), idleJob)
	must(t, err)
	equal(t, run.Token, 3)
}

func TestRunOnceRecordsNeitherAFailureNorALoss(t *testing.T) {
	m := newMock(t)
	client, failure := m.client(Config{}), errors.New("failure")
	_, err := client.RunOnce(ctx, "job", OncePer(time.Hour), func(context.Context, *Lock, string) error {
		return failure
	})
	equal(t, err == failure, true)
	run, err := client.RunOnce(ctx, "job", OncePer(time.Hour), func(context.Context, *Lock, string) error {
		m.advance(second)
		return nil
	}, MaxHold(second))
	equal(t, failsWith(t, err, "LOST").Cause, "HOLD_LIMIT")
	equal(t, run, Run{})
	equal(t, m.count("locks/record-run"), 0)
	equal(t, m.count("locks/release"), 2)
}

func TestRunOnceDoesNotRecordAJobThatWasToldToStop(t *testing.T) {
	m := newMock(t)
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err := m.client(Config{}).RunOnce(callCtx, "job", OncePer(time.Hour), func(context.Context, *Lock, string) error {
		cancel()
		return nil
	})
	failsWith(t, err, "NOT_RECORDED", ErrRunNotRecorded, context.Canceled)
	equal(t, m.count("locks/record-run"), 0)
	equal(t, m.count("locks/release"), 1)
}

func TestRunOnceReportsAMissingRecord(t *testing.T) {
	m := newMock(t)
	m.on("locks/record-run", replying(`{"cause": "BROKEN"}`), refusing("TENANT_LIMIT"),
		func(e *exchange) { m.advance(time.Minute); unavailable(e) })
	client := m.client(Config{})
	for _, reason := range []error{ErrLost, ErrRefused, ErrLost} {
		run, err := client.RunOnce(ctx, "job", OncePer(time.Hour), func(context.Context, *Lock, string) error {
			return nil
		})
		failsWith(t, err, "NOT_RECORDED", ErrRunNotRecorded, reason)
		equal(t, run.Ran, true)
	}
}

func TestRunOnceFailsBeforeTheLock(t *testing.T) {
	m := newMock(t)
	m.on("locks/check-run",
		func(e *exchange) { e.fail(409, `{"reason": "FAILED_PRECONDITION"}`) },
		func(e *exchange) { e.fail(404, `{"reason": "NOT_FOUND", "field": "path"}`) },
		func(e *exchange) { e.fail(404, `{"reason": "NOT_FOUND", "field": "namespace"}`) },
		refusing("TENANT_LIMIT"), m.after(time.Minute, replying("{}")))
	client := m.client(Config{})
	for _, code := range []string{"UNSUPPORTED", "UNSUPPORTED", "NOT_FOUND", "TENANT_LIMIT", "UNAVAILABLE"} {
		_, err := client.RunOnce(ctx, "job", OnceFor("k", time.Hour), forbiddenJob(t), NoWait())
		failsWith(t, err, code)
	}
	for _, once := range []Once{{}, OncePer(3600), OncePer(-time.Hour), OnceFor("k", 0), OnceFor("\xff", time.Hour),
		OncePerCalendar(Day, ""), OncePerCalendar("", "UTC"), OncePerCalendar("YEAR", "UTC")} {
		_, err := client.RunOnce(ctx, "job", once, forbiddenJob(t))
		failsWith(t, err, "INVALID_ARGUMENT")
	}
	equal(t, m.count("locks/check-run"), 5)
	equal(t, m.count("locks/acquire"), 0)
}

func TestRunOnceEndsAtAnErrorOfItsFirstCheck(t *testing.T) {
	m := newMock(t)
	m.on("locks/check-period", failing(409, `{"reason": "FAILED_PRECONDITION"}`))
	client := m.client(Config{})
	for _, once := range []Once{OncePerCalendar(Week, "Asia/Tokyo"), OncePer(time.Minute)} {
		_, err := client.RunOnce(ctx, "job", once, forbiddenJob(t))
		failsWith(t, err, "UNSUPPORTED")
	}
	equal(t, fmt.Sprint(m.await("locks/check-period", 1).fields), "map[calendar:WEEK resource:job time_zone:Asia/Tokyo]")
	equal(t, m.count("locks/check-run"), 0)
}

func TestRunOnceMissesItsRun(t *testing.T) {
	soon := replying(`{"due": {"key": "k", "remember": "7200s", "time_left": "20s"}}`)
	for _, c := range []struct {
		operation string
		handler   func(*exchange)
		takes     time.Duration
		key       string
		outage    bool
	}{
		{"locks/check-period", replying(`{"missed": {"key": "k"}}`), 0, "k", false},
		{"locks/check-period", unavailable, time.Hour, "", true},
		{"locks/acquire", refusing("WAIT_TIMEOUT"), 19 * second, "k", false},
		{"locks/acquire", (*exchange).drop, 20 * second, "k", true},
		{"locks/check-run", dueFor("k"), 20 * second, "k", false},
		{"locks/check-run", unavailable, 20 * second, "k", true},
		{"locks/check-run", dueFor("k"), time.Minute, "k", false}, // The lock is lost as well.
	} {
		m := newMock(t)
		m.on("locks/check-period", soon)
		m.on(c.operation, m.after(c.takes, c.handler))
		_, err := m.client(Config{}).RunOnce(ctx, "job", OncePer(time.Hour), forbiddenJob(t))
		equal(t, failsWith(t, err, "RUN_MISSED", ErrRunMissed, ErrHeld).Key, c.key)
		equal(t, errors.Is(err, ErrUnavailable), c.outage)
		equal(t, m.count(c.operation), 1)
	}
}

func TestRunOnceIsNotMissedIfItIsDoneOrItsOwnWaitEnds(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", m.after(2*time.Hour, refusing("WAIT_TIMEOUT")))
	m.on("locks/check-run", dueFor("k"), alreadyDone)
	client := m.client(Config{})
	_, err := client.RunOnce(ctx, "job", OncePer(time.Hour), forbiddenJob(t), MaxWait(time.Minute))
	failsWith(t, err, "WAIT_TIMEOUT")
	run, err := client.RunOnce(ctx, "job", OncePer(time.Hour), forbiddenJob(t))
	must(t, err)
	equal(t, run.Owner, "bob")
}
