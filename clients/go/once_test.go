package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func dueFor(key string) func(*exchange) {
	return replying(`{"due": {"key": "` + key + `", "remember": "7200s"}}`)
}

var alreadyDone = replying(`{"done": {"key": "k", "owner": "bob", "fencing_token": "7",
	"succeeded_at": "2030-01-01T00:00:00Z"}}`)

func forbiddenJob(t *testing.T) Job {
	return func(context.Context, *Lock, string) error {
		t.Error("the job has run")
		return nil
	}
}

func TestRunOnceRecordsTheKeyOfTheCheckUnderTheLock(t *testing.T) {
	m := newMock(t)
	m.on("locks/check-run", dueFor("first"), dueFor("second"))
	m.on("locks/record-run", (*exchange).drop, func(e *exchange) {
		equal(t, m.count("locks/release"), 0)
		m.advance(time.Minute) // A loss after the record does not matter.
		e.reply(`{"recorded": true}`)
	})
	client := m.client(Config{Owner: "ann"})
	run, err := client.RunOnce(ctx, "job", OncePer(time.Hour), func(_ context.Context, _ *Lock, key string) error {
		equal(t, key, "second")
		return nil
	})
	must(t, err)
	equal(t, run, Run{Ran: true, Key: "second", Owner: "ann", Token: 1})
	equal(t, fmt.Sprint(m.await("locks/check-run", 2).fields), "map[key:first period:3600s resource:job]")
	equal(t, fmt.Sprint(m.await("locks/record-run", 2).fields),
		"map[key:second lease_id:secret-lease remember:7200s resource:job]")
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
	m.on("locks/check-run", dueFor("k"), func(e *exchange) { m.advance(time.Minute); dueFor("k")(e) })
	_, err := client.RunOnce(ctx, "job", OncePer(time.Hour), forbiddenJob(t))
	failsWith(t, err, "LOST")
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

func TestRunOnceRecordsASuccessAfterItsContextHasEnded(t *testing.T) {
	m := newMock(t)
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err := m.client(Config{}).RunOnce(callCtx, "job", OncePer(time.Hour), func(context.Context, *Lock, string) error {
		cancel()
		return nil
	})
	must(t, err)
	equal(t, m.count("locks/record-run"), 1)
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
		func(e *exchange) { e.fail(409, `{"reason": "FAILED_PRECONDITION", "field": "level"}`) },
		func(e *exchange) { e.fail(404, `{"reason": "NOT_FOUND", "field": "path"}`) },
		func(e *exchange) { e.fail(404, `{"reason": "NOT_FOUND", "field": "namespace"}`) },
		refusing("TENANT_LIMIT"), replying("{}"))
	client := m.client(Config{})
	for _, code := range []string{"UNSUPPORTED", "UNSUPPORTED", "NOT_FOUND", "TENANT_LIMIT", "UNAVAILABLE"} {
		_, err := client.RunOnce(ctx, "job", OncePer(time.Hour), forbiddenJob(t))
		equal(t, strings.Contains(failsWith(t, err, code).Message, "feature level 6"), code == "UNSUPPORTED")
	}
	for _, once := range []Once{{}, OncePer(3600), OncePer(-time.Hour), OnceFor("k", 0), OnceFor("\xff", time.Hour)} {
		_, err := client.RunOnce(ctx, "job", once, forbiddenJob(t))
		failsWith(t, err, "INVALID_ARGUMENT")
	}
	equal(t, m.count("locks/check-run"), 5)
	equal(t, m.count("locks/acquire"), 0)
}
