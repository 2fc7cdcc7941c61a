package holdfasttest

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"example.com/holdfast"
)

func same(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func refusal(t *testing.T, client *holdfast.Client, options ...holdfast.Option) *holdfast.Error {
	t.Helper()
	_, err := client.Lock(ctx, "job", append(options, holdfast.NoWait())...)
	var failure *holdfast.Error
	if !errors.As(err, &failure) {
		t.Fatalf("got the error %v, want a refusal", err)
	}
	return failure
}

func TestReadersShareAGenerationAndDoNotOvertakeAWriter(t *testing.T) {
	s, client := newService(t)
	first, second := mustLock(t, client, holdfast.Shared()), mustLock(t, client, holdfast.Shared())
	same(t, []any{first.Fence(), second.Fence(), second.Token()}, []any{"1@job", "1@job", uint64(2)})
	leader, err := client.Leader(ctx, "job")
	expect(t, err, nil)
	same(t, leader.Vacant, true)
	var order string
	writer := startWaiter(t, s, func() error { order += "w"; return first.Err() })
	reader := startWaiter(t, s, func() error { order += "r"; return nil }, holdfast.Shared())
	same(t, refusal(t, client, holdfast.Shared()).Code, "HELD")
	s.Advance(day)
	state := describe(t, client)
	same(t, []bool{state.Queue[0].BlocksQueue, state.Queue[1].BlocksQueue}, []bool{true, false})
	same(t, state.Queue[1].Share, &holdfast.Share{Permits: 1})
	same(t, state.Holders[1].Share, &holdfast.Share{Permits: 1, Generation: 1})

	expect(t, s.Lose("job"), nil)
	expect(t, second.Err(), holdfast.ErrLost)
	expect(t, <-writer, holdfast.ErrLost)
	expect(t, <-reader, nil)
	same(t, order, "wr")
	same(t, mustLock(t, client, holdfast.Shared()).Fence(), "5@job")
}

func TestQueueMovesWhenItsHeadGivesUp(t *testing.T) {
	s, client := newService(t)
	lock := mustLock(t, client, holdfast.Shared())
	writer := startWaiter(t, s, nothing, holdfast.MaxWait(time.Hour))
	reader := startWaiter(t, s, lock.Err, holdfast.Shared())
	s.Advance(time.Hour)
	expect(t, <-writer, holdfast.ErrHeld)
	expect(t, <-reader, nil)
}

func TestSemaphoreKeepsEveryLimitAndHandsOutTheLowestFreeSlot(t *testing.T) {
	_, client := newService(t)
	watcher, err := client.Watch(ctx, "job")
	expect(t, err, nil)
	defer watcher.Close()
	first, second := mustLock(t, client, holdfast.Limit(4)), mustLock(t, client, holdfast.Limit(9))
	large := mustLock(t, client, holdfast.Limit(9), holdfast.Permits(2))
	same(t, []string{first.SlotFence(), second.SlotFence(), large.SlotFence()}, []string{"1@job/0", "2@job/1", ""})
	same(t, refusal(t, client, holdfast.Shared()).Sharing, &holdfast.Sharing{Holders: 3, PermitsInUse: 4, Limit: 4})
	expect(t, first.Release(ctx), nil)
	same(t, refusal(t, client, holdfast.Limit(3)).Code, "HELD")
	slot, ok := mustLock(t, client, holdfast.Limit(9)).Slot()
	same(t, []any{slot, ok}, []any{0, true})
	event, err := watcher.Next()
	expect(t, err, nil)
	same(t, event.Share, &holdfast.Share{Limit: 4, Permits: 1, HasSlot: true})
	same(t, event.Holders, 1)
}

func TestSessionSharesALockWithItselfButCannotChangeItsMode(t *testing.T) {
	_, client := newService(t)
	session, err := client.OpenSession(ctx)
	expect(t, err, nil)
	onSession := holdfast.OnSession(session)
	exclusive := mustLock(t, client, onSession)
	same(t, refusal(t, client, onSession, holdfast.Shared()).Code, "ALREADY_HELD")
	expect(t, exclusive.Release(ctx), nil)
	mustLock(t, client, onSession, holdfast.Shared())
	mustLock(t, client, onSession, holdfast.Shared())
	same(t, refusal(t, client, onSession).Code, "ALREADY_HELD")
	expect(t, session.Close(ctx), nil)
	same(t, describe(t, client).Sharing == nil, true)
}
