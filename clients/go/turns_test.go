package holdfast

import (
	"context"
	"fmt"
	"testing"
	"time"
)

func (s *Session) countTurns() (locks, calls int) {
	s.client.mu.Lock()
	defer s.client.unlock()
	return len(s.turns), len(s.turns["job"])
}

func awaitTurns(t *testing.T, session *Session, want int) {
	t.Helper()
	eventually(t, fmt.Sprint(want, " turns"), func() bool { _, calls := session.countTurns(); return calls == want })
}

func TestCallsOnASessionTakeTurnsInOrder(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	session := mustOpen(t, client, QueueLocally())
	first := mustLock(t, client, "%6aob", OnSession(session))
	var results []<-chan error
	for i := 0; i < 3; i++ {
		token := uint64(i + 2)
		results = append(results, start(func() error {
			return client.WithLock(ctx, "job", func(_ context.Context, lock *Lock) error {
				equal(t, lock.Token(), token)
				equal(t, m.count("locks/release"), int(token)-1)
				return nil
			}, OnSession(session), MaxWait(time.Minute))
		}))
		awaitTurns(t, session, i+2)
	}
	m.advance(5 * second)
	must(t, first.Release(ctx))
	for _, result := range results {
		must(t, receive(t, result))
	}
	equal(t, m.await("locks/acquire", 2).fields["wait"].(string), "55s")
	locks, _ := session.countTurns()
	equal(t, locks, 0)
}

func TestLocalWaitEnds(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	session := mustOpen(t, client, QueueLocally())
	mustLock(t, client, "job", OnSession(session))
	waitCtx, cancel := context.WithCancel(ctx)
	cancelled := startLock(waitCtx, client, OnSession(session))
	timedOut := startLock(ctx, client, OnSession(session), MaxWait(time.Millisecond))
	closed := startLock(ctx, client, OnSession(session))
	awaitTurns(t, session, 4)
	cancel()
	failsWith(t, receive(t, cancelled), "CANCELLED")
	m.advance(time.Millisecond)
	failsWith(t, receive(t, timedOut), "WAIT_TIMEOUT", ErrHeld, ErrRefused)
	awaitTurns(t, session, 2)
	must(t, client.Close())
	failsWith(t, receive(t, closed), "CLOSED")
	equal(t, m.count("locks/acquire"), 1)
}

func TestCallThatIsOvertakenWaitsAgain(t *testing.T) {
	m := newMock(t)
	overtaken := make(chan struct{})
	m.on("locks/acquire", func(e *exchange) { <-overtaken; refusing("ALREADY_HELD")(e) }, granting)
	client := m.client(Config{})
	session := mustOpen(t, client, QueueLocally())
	waiter := startLock(ctx, client, OnSession(session))
	m.await("locks/acquire", 1)
	lock := mustLock(t, client, "job", OnSession(session), NoWait())
	close(overtaken)
	must(t, lock.Release(ctx))
	must(t, receive(t, waiter))
	equal(t, m.count("locks/acquire"), 3)
}
