package holdfast

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

const acquireShared = "locks/acquire-shared"

// grantingShared grants in generation 1. A request with a limit gets the slot 0.
func grantingShared(e *exchange) {
	slot := ""
	if e.fields["limit"] != nil {
		slot = fmt.Sprintf(`"slot": 0, "slot_fence": "%d@%s/0",`, e.number, e.resource())
	}
	e.reply(fmt.Sprintf(`{"resource": %[1]q, "name": %[1]q, "granted": {"lease_id": "secret-lease", "fencing_token": "%d", %s
		"fence": "1@%[1]s", "shared": {"permits": 1, "generation": "1"}, "ttl": "30s", "remaining": "30s"}}`,
		e.resource(), e.number, slot))
}

func newSharingMock(t *testing.T) (*mock, *Client) {
	m := newMock(t)
	m.on(acquireShared, grantingShared)
	return m, m.client(Config{})
}

// sentModes lists the name, the limit and the permits of each shared request.
func (m *mock) sentModes() string {
	var modes []string
	for _, e := range m.requests(acquireShared) {
		modes = append(modes, fmt.Sprint(e.resource(), " ", e.fields["limit"], " ", e.fields["permits"]))
	}
	return strings.Join(modes, "|")
}

func TestInvalidSharingFailsBeforeAnythingIsSent(t *testing.T) {
	m, client := newSharingMock(t)
	check := func(field string, err error) {
		t.Helper()
		equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, field)
	}
	for field, cases := range map[string][][]Option{
		"limit":   {{Limit(0)}, {Limit(-1)}, {Limit(1_000_001)}},
		"permits": {{Permits(1)}, {Shared(), Permits(1)}, {Limit(4), Permits(0)}, {Limit(4), Permits(5)}},
	} {
		for _, options := range cases {
			_, err := client.Lock(ctx, "job", options...)
			check(field, err)
		}
	}
	_, err := client.LockItems(ctx, []LockItem{{Name: "a"}, {Name: "b"}, {Name: "b", Limit: -1}})
	check("limit", err)
	_, err = client.LockItems(ctx, []LockItem{{Name: "a"}, {Name: "b", Limit: 2}, {Name: "b", Limit: 4, Permits: 3}})
	check("permits", err)
	_, err = client.LockItems(ctx, []LockItem{{Name: "a"}}, Shared())
	check("options", err)
	_, err = client.Campaign(ctx, "job", "", Shared())
	check("options", err)
	_, err = client.RunOnce(ctx, "job", OncePer(second), func(context.Context, *Lock, string) error { return nil }, Limit(2))
	check("options", err)
	_, err = client.OpenSession(ctx, Shared())
	check("options", err)
	equal(t, m.opened.Load(), 0)
}

func TestSharedRequestKeepsItsRouteThroughRetriesAndItsWithdrawal(t *testing.T) {
	m, client := newSharingMock(t)
	m.on(acquireShared, (*exchange).drop, grantingShared, (*exchange).hang, grantingShared)
	m.on("locks/cancel", replying(`{"outcome": "STILL_GRANTED"}`))
	lock := mustLock(t, client, "job", Shared())
	_, hasSlot := lock.Slot()
	equal(t, fmt.Sprintln(lock.Token(), lock.Fence(), lock.Shared(), hasSlot), "2 1@job true false\n")
	waitCtx, cancel := context.WithCancel(ctx)
	waiter := startLock(waitCtx, client, Limit(4), Permits(2))
	m.await(acquireShared, 3)
	cancel()
	failsWith(t, receive(t, waiter), "CANCELLED")
	m.await("locks/release", 1)
	equal(t, m.sentModes(), "job <nil> <nil>|job <nil> <nil>|job 4 2|job 4 2")
	equal(t, m.count("locks/acquire"), 0)
	must(t, lock.Release(ctx))
}

func TestPermanentErrorEndsASharedRequest(t *testing.T) {
	m, client := newSharingMock(t)
	m.on(acquireShared,
		failing(409, `{"reason": "FAILED_PRECONDITION"}`), failing(404, `{"reason": "NOT_FOUND", "field": "namespace"}`))
	failsWith(t, receive(t, startLock(ctx, client, Limit(2))), "UNSUPPORTED", ErrUnsupported)
	failsWith(t, receive(t, startLock(ctx, client, Limit(2))), "NOT_FOUND")
	equal(t, m.count(acquireShared), 2)
	equal(t, m.count("locks/acquire"), 0)
}

func TestRepeatedItemIsAcquiredInItsStrongestMode(t *testing.T) {
	m, client := newSharingMock(t)
	items := []LockItem{
		{Name: "d", Shared: true}, {Name: "c", Shared: true}, {Name: "c", Limit: 3}, {Name: "%63", Limit: 5, Permits: 2},
		{Name: "b", Limit: 2}, {Name: "b"}, {Name: "b", Shared: true},
	}
	must(t, client.WithLockItems(ctx, items, func(_ context.Context, set *LockSet) error {
		equal(t, fmt.Sprint(set.Get("b").Shared(), set.Get("c").Shared(), len(set.Locks())), "false true 3")
		return nil
	}))
	must(t, client.WithLocks(ctx, []string{"f", "e"}, func(context.Context, *LockSet) error { return nil }, Limit(7)))
	equal(t, m.sentModes(), "c 3 2|d <nil> <nil>|e 7 <nil>|f 7 <nil>")
}

func TestSharedCallsOverlapInALocalQueue(t *testing.T) {
	m, client := newSharingMock(t)
	session := mustOpen(t, client, QueueLocally())
	reader := []Option{OnSession(session), Shared()}
	first, second := mustLock(t, client, "job", reader...), mustLock(t, client, "job", reader...)
	writer := start(func() error {
		return client.WithLock(ctx, "job", func(context.Context, *Lock) error {
			equal(t, m.count("locks/release"), 2)
			equal(t, m.count(acquireShared), 2)
			return nil
		}, OnSession(session))
	})
	awaitTurns(t, session, 3)
	third, fourth := startLock(ctx, client, reader...), startLock(ctx, client, reader...)
	awaitTurns(t, session, 5)
	must(t, first.Release(ctx))
	must(t, second.Release(ctx))
	for _, result := range []<-chan error{writer, third, fourth} {
		must(t, receive(t, result))
	}
}

func TestOnlyASharedCallWithAWaitOvertakesTheWithdrawalsOfSharedOnes(t *testing.T) {
	m, client := newSharingMock(t)
	firstMayEnd := make(chan struct{})
	withdrawn := replying(`{"outcome": "WAITER_REMOVED"}`)
	afterWithdrawal := func(e *exchange) {
		select {
		case <-firstMayEnd:
		default:
			t.Error("a request has overtaken a withdrawal")
		}
		grantingShared(e)
	}
	m.on(acquireShared, (*exchange).hang, (*exchange).hang, grantingShared, afterWithdrawal)
	m.on("locks/cancel", func(e *exchange) { <-firstMayEnd; withdrawn(e) }, withdrawn)
	m.on("locks/acquire", afterWithdrawal)
	session := mustOpen(t, client)
	for number := 1; number <= 2; number++ {
		waitCtx, cancel := context.WithCancel(ctx)
		waiter := startLock(waitCtx, client, OnSession(session), Shared())
		m.await(acquireShared, number)
		cancel()
		failsWith(t, receive(t, waiter), "CANCELLED")
		m.await("locks/cancel", number)
	}
	writer := startLock(ctx, client, OnSession(session))
	reader := startLock(ctx, client, OnSession(session), Shared(), NoWait())
	mustLock(t, client, "job", OnSession(session), Shared())
	close(firstMayEnd)
	must(t, receive(t, writer))
	must(t, receive(t, reader))
}

func TestReaderIsWarnedOnlyOfItsOwnSecondRequest(t *testing.T) {
	lines := captureLog(t)
	_, client := newSharingMock(t)
	reader := []Option{OnSession(mustOpen(t, client)), Shared()}
	must(t, client.WithLock(ctx, "job", func(inner context.Context, _ *Lock) error {
		must(t, receive(t, startLock(ctx, client, reader...)))
		equal(t, lines.count("holds itself"), 0)
		return receive(t, startLock(inner, client, reader...))
	}, reader...))
	equal(t, lines.count("a second request queues behind a waiting writer"), 1)
}

// scriptedDB records the arguments of each statement, and returns its results in order.
type scriptedDB struct {
	results []error
	log     []string
}

func (db *scriptedDB) ExecContext(_ context.Context, _ string, args ...any) (_ sql.Result, err error) {
	db.log = append(db.log, fmt.Sprintf("%v", args))
	if len(db.results) > 0 {
		err, db.results = db.results[0], db.results[1:]
	}
	return nil, err
}

func (db *scriptedDB) PingContext(context.Context) error { return nil }

func TestReadCountsOnlyBetweenTwoSuccessfulChecks(t *testing.T) {
	_, client := newSharingMock(t)
	lock := mustLock(t, client, "job", Shared())
	const check, stale = "[job 1@job]", sqlError("LF004")
	for _, c := range []struct {
		results []error
		want    string
	}{
		{[]error{sqlError("40001")}, "42 <nil> [" + check + " " + check + " read " + check + "]"},
		{[]error{stale}, "0 LF004 [" + check + "]"},
		{[]error{nil, stale}, "0 LF004 [" + check + " read " + check + "]"},
	} {
		db := &scriptedDB{results: c.results}
		result, err := ReadFenced(ctx, lock, db, func(context.Context) (int, error) {
			db.log = append(db.log, "read")
			return 42, nil
		})
		equal(t, fmt.Sprintf("%d %v %v", result, err, db.log), c.want)
	}
	_, err := ReadFenced(ctx, lock, &scriptedDB{}, func(ctx context.Context) (int, error) { return 42, lock.Release(ctx) })
	failsWith(t, err, "RELEASED")
}

func TestReadTakesNoTransaction(t *testing.T) {
	isDB := func(value any) bool { _, ok := value.(DB); return ok }
	equal(t, fmt.Sprint(isDB(&sql.DB{}), isDB(&sql.Conn{}), isDB(&sql.Tx{})), "true true false")
}

func TestFenceHelpersCanUseASlot(t *testing.T) {
	_, client := newSharingMock(t)
	reader, worker := mustLock(t, client, "g-", Shared()), mustLock(t, client, "g", Limit(2))
	var tx recordingTx
	must(t, worker.FenceTx(ctx, &tx, AlsoFence(reader), FenceSlot()))
	equal(t, tx.statements[0], "SELECT set_config('holdfast.fence', $1, true) [1@g-\n2@g/0]")
	var request http.Request
	must(t, worker.FenceSlotRequest(&request))
	equal(t, request.Header.Get(FenceHeader), "2@g/0")
	equal(t, failsWith(t, reader.FenceSlotRequest(&request), "INVALID_ARGUMENT").Field, "slot")
	equal(t, failsWith(t, reader.FenceTx(ctx, &tx, FenceSlot()), "INVALID_ARGUMENT").Field, "slot")
}

func TestSlotFencesHaveTheTokenOfTheExclusiveHolder(t *testing.T) {
	lock := mustLock(t, newMock(t).client(Config{}), "GPU")
	fences, err := lock.SlotFences(2)
	must(t, err)
	equal(t, fmt.Sprint(fences), "[1@%47%50%55/0 1@%47%50%55/1]")
	for _, count := range []int{0, maxLimit + 1} {
		_, err = lock.SlotFences(count)
		equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, "count")
	}
}
