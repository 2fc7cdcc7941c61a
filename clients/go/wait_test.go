package holdfast

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// after lets time pass before the handler responds.
func (m *mock) after(d time.Duration, handler func(*exchange)) func(*exchange) {
	return func(e *exchange) { m.advance(d); handler(e) }
}

var noRoute = failing(404, "404 page not found")

func TestUnlimitedWaitOutlastsAServiceThatWasNeverReachedAndWarnsOnce(t *testing.T) {
	lines, m := captureLog(t), newMock(t)
	waitCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	attempts := 0
	client := m.client(Config{Endpoints: []string{deadAddress(t)}, Hooks: Hooks{OnAttempt: func(Attempt) {
		m.advance(time.Minute)
		if attempts++; attempts == retriesBeforeWarning+3 {
			cancel()
		}
	}}})
	failsWith(t, receive(t, startLock(waitCtx, client)), "CANCELLED", context.Canceled)
	equal(t, lines.count("keeps waiting"), 1)
}

func TestOutageUsesUpTheWait(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", m.after(40*second, noRoute), granting, m.after(40*second, noRoute))
	client := m.client(Config{})
	must(t, mustLock(t, client, "job", MaxWait(time.Minute)).Release(ctx))
	equal(t, m.await("locks/acquire", 2).fields["wait"].(string), "20s")
	err := receive(t, startLock(ctx, client, MaxWait(time.Minute)))
	equal(t, strings.Contains(failsWith(t, err, "UNAVAILABLE").Message, "404"), true)
}

func TestWaitThatEndsInAnOutageAsksOnceMore(t *testing.T) {
	for code, last := range map[string]func(*exchange){"WAIT_TIMEOUT": refusing("HELD"), "UNKNOWN_OUTCOME": noRoute} {
		m := newMock(t)
		m.on("locks/acquire", m.after(40*second, (*exchange).drop), m.after(40*second, (*exchange).drop), last)
		failsWith(t, receive(t, startLock(ctx, m.client(Config{}), MaxWait(time.Minute))), code)
		sent := m.requests("locks/acquire")
		equal(t, fmt.Sprintln(sent[1].fields["wait"], sent[2].fields["wait"], len(sent)), "60s <nil> 3\n")
		m.await("locks/cancel", 1)
	}
}
