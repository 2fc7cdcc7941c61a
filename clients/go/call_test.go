package holdfast

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func describe(client *Client) error {
	_, err := client.Describe(ctx, "job")
	return err
}

func TestFailoverMovesAllLaterAttempts(t *testing.T) {
	standby, leader := newMock(t), newMock(t)
	standby.on("locks/describe", unavailable)
	client := leader.client(Config{Endpoints: []string{deadAddress(t), standby.address, leader.address}})
	must(t, describe(client))
	must(t, describe(client))
	equal(t, standby.count("locks/describe"), 1)
}

func TestLeaderHintAndHome(t *testing.T) {
	standby, leader := newMock(t), newMock(t)
	standby.on("locks/describe", func(e *exchange) {
		e.writer.Header().Set("Holdfast-Leader", leader.address)
		e.writer.Header().Set("Holdfast-Home", "shop@west")
		free(e)
	})
	leader.on("locks/describe", unavailable, free)
	client := leader.client(Config{Endpoints: []string{standby.address, leader.address}})
	for i := 0; i < hintsToFollow+2; i++ {
		must(t, describe(client))
	}
	equal(t, client.Home(), "shop@west")
	equal(t, leader.count("locks/describe"), 1)
	leader.advance(failureMemory)
	for i := 0; i < hintsToFollow+1; i++ {
		must(t, describe(client))
	}
	equal(t, leader.count("locks/describe"), 2)
}

func TestErrorsAreKeptApart(t *testing.T) {
	problem := func(status int, reason string) func(*exchange) {
		return func(e *exchange) { e.fail(status, `{"reason": "`+reason+`"}`) }
	}
	for _, c := range []struct {
		handler  func(*exchange)
		code     string
		sentinel error
	}{
		{problem(400, "INVALID_ARGUMENT"), "INVALID_ARGUMENT", ErrInvalidArgument},
		{problem(401, "UNAUTHENTICATED"), "UNAUTHENTICATED", ErrUnauthenticated},
		{problem(403, "PERMISSION_DENIED"), "PERMISSION_DENIED", ErrPermissionDenied},
		{problem(404, "NOT_FOUND"), "NOT_FOUND", ErrNotFound},
		{problem(409, "FAILED_PRECONDITION"), "UNSUPPORTED", ErrUnsupported},
		{problem(429, "OVERLOADED"), "OVERLOADED", ErrUnavailable},
		{problem(500, "INTERNAL"), "UNKNOWN_OUTCOME", ErrUnknownOutcome},
		{unavailable, "UNAVAILABLE", ErrUnavailable},
		{func(e *exchange) { e.fail(503, "<html>") }, "UNKNOWN_OUTCOME", ErrUnknownOutcome},
		{func(e *exchange) { e.writer.Header().Set("Location", "/elsewhere"); e.fail(307, "") }, "UNAVAILABLE", ErrUnavailable},
		{replying("null"), "UNKNOWN_OUTCOME", ErrUnknownOutcome},
		{(*exchange).drop, "UNKNOWN_OUTCOME", ErrUnknownOutcome},
		{refusing("A_FUTURE_CODE"), "A_FUTURE_CODE", ErrRefused},
	} {
		m := newMock(t)
		m.on("locks/acquire", c.handler)
		client := m.impatientClient(Config{})
		_, err := client.Lock(ctx, "job", NoWait())
		failsWith(t, err, c.code, c.sentinel)
		equal(t, errors.Is(err, ErrRefused), c.sentinel == ErrRefused)
		must(t, client.Close())
		equal(t, m.count("locks/cancel") == 1, c.sentinel == ErrUnknownOutcome)
	}
}

func TestOneUnknownAttemptMakesTheOutcomeUnknown(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", (*exchange).drop, func(e *exchange) { m.advance(time.Minute); unavailable(e) })
	m.on("locks/describe", func(e *exchange) { m.advance(time.Minute); e.drop() })
	client := m.client(Config{})
	_, err := client.Lock(ctx, "job", NoWait())
	failsWith(t, err, "UNKNOWN_OUTCOME")
	equal(t, errors.Is(err, ErrUnavailable), false)
	failsWith(t, describe(client), "UNAVAILABLE")
}

func TestPauses(t *testing.T) {
	equal(t, (&call{}).pause(0, time.Minute, time.Hour), 0)
	equal(t, (&call{}).pause(1, time.Minute, time.Hour), time.Minute)
	equal(t, (&call{persistent: true}).pause(1, time.Minute, 4*second), second)
	if pause := (&call{}).pause(1000, 0, time.Hour); pause < second/2 || pause > second {
		t.Errorf("the longest pause is %v", pause)
	}
}

func TestAllowDecisions(t *testing.T) {
	m := newMock(t)
	m.on("allow",
		replying(`{"allowed": true, "remaining": 4}`),
		func(e *exchange) { e.fail(429, `{"reason": "EMPTY", "retry_after": "10s"}`) },
		func(e *exchange) {
			e.writer.Header().Set("Retry-After", "2")
			e.fail(503, `{"reason": "UNAVAILABLE", "type": "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity"}`)
		})
	client := m.client(Config{})
	for _, want := range []Decision{
		{Allowed: true, Remaining: 4},
		{Reason: "EMPTY", RetryAfter: 10 * second, Remaining: -1},
		{Reason: "UNAVAILABLE", RetryAfter: 2 * second, Remaining: -1},
	} {
		decision, err := client.Allow(ctx, "api", Key("ann"), Cost(0), Action(Check))
		must(t, err)
		released := Decision{
			Allowed: decision.Allowed, Reason: decision.Reason, RetryAfter: decision.RetryAfter, Remaining: decision.Remaining,
		}
		equal(t, released, want)
	}
	equal(t, fmt.Sprint(m.await("allow", 1).fields), "map[action:check cost:0 key:ann pool:api]")
	_, err := client.Allow(ctx, "api", Cost(math.NaN()))
	equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, "cost")
}

func TestAllowIsNeverWrittenTwice(t *testing.T) {
	m := newMock(t)
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.on("allow", replying(`{"allowed": true}`), (*exchange).drop, unavailable, func(e *exchange) { cancel(); e.hang() })
	client := m.client(Config{Endpoints: []string{deadAddress(t), m.address}})
	_, err := client.Allow(callCtx, "api")
	must(t, err)
	for _, code := range []string{"UNKNOWN_OUTCOME", "UNAVAILABLE", "UNKNOWN_OUTCOME"} {
		_, err = client.Allow(callCtx, "api")
		failsWith(t, err, code)
		m.advance(restartTime)
	}
	equal(t, errors.Is(err, context.Canceled), true)
	equal(t, m.count("allow"), 4)
}

func TestAllowSendsOnlyANamespaceOtherThanTheDefault(t *testing.T) {
	m := newMock(t)
	mustAllow(t, m.client(Config{Namespace: "shop"}))
	mustAllow(t, m.client(Config{}))
	equal(t, fmt.Sprint(m.await("allow", 1).fields), "map[namespace:shop pool:api]")
	equal(t, fmt.Sprint(m.await("allow", 2).fields), "map[pool:api]")
}

func TestConnectionsToAnAgentStayOpen(t *testing.T) {
	m := newAgentMock(t)
	withdrawn := make(chan struct{})
	m.on("locks/acquire", granting, func(e *exchange) { <-withdrawn; refusing("ACQUIRE_CANCELLED")(e) })
	m.on("locks/cancel", func(e *exchange) { close(withdrawn); e.reply(`{"outcome": "WAITER_REMOVED"}`) })
	client := m.client(Config{})
	lock := mustLock(t, client, "held")
	waitCtx, cancel := context.WithCancel(ctx)
	waiter := startLock(waitCtx, client)
	m.await("locks/acquire", 2)
	cancel()
	failsWith(t, receive(t, waiter), "CANCELLED")
	m.advance(10 * second)
	equal(t, m.await("locks/renew", 1).Header.Get("Holdfast-Linger"), "0")
	equal(t, m.await("locks/acquire", 1).Header.Get("Holdfast-Linger"), "0")
	must(t, describe(client))
	equal(t, m.closed.Load(), 0)

	must(t, lock.Release(ctx))
	must(t, client.Close())
	eventually(t, "the end of all connections", func() bool { return m.closed.Load() == m.opened.Load() })
}

func TestWaiterLeavesAServerThatHangs(t *testing.T) {
	hanging, healthy := newMock(t), newMock(t)
	hanging.on("locks/acquire", (*exchange).hang)
	hanging.on("/healthz", replying("ok"), (*exchange).hang)
	client := healthy.client(Config{Endpoints: []string{hanging.address, healthy.address}})
	client.probes.interval = 100 * time.Millisecond
	mustLock(t, client, "job")
	equal(t, fmt.Sprint(healthy.await("locks/acquire", 1).fields), fmt.Sprint(hanging.await("locks/acquire", 1).fields))
}

func TestFailureRetiresAllConnections(t *testing.T) {
	for _, failure := range []func(*exchange){unavailable, func(e *exchange) { e.fail(502, "<html>") }} {
		m := newMock(t)
		proceed := make(chan struct{})
		held := func(e *exchange) { <-proceed; free(e) }
		m.on("locks/describe", held, held, failure, free)
		client := m.client(Config{})
		results := make(chan error)
		for i := 0; i < 2; i++ {
			go func() { results <- describe(client) }()
		}
		m.await("locks/describe", 2)
		close(proceed)
		must(t, <-results)
		must(t, <-results)
		must(t, describe(client))
		for old := 1; old <= 3; old++ {
			equal(t, m.await("locks/describe", 4).RemoteAddr == m.await("locks/describe", old).RemoteAddr, false)
		}
	}
}

func TestWaiterWithOneEndpointIsSentAgainBeforeItsConnectionIsClosed(t *testing.T) {
	m := newMock(t)
	var wasOpen atomic.Bool
	m.on("locks/acquire", (*exchange).hang, func(e *exchange) {
		wasOpen.Store(m.await("locks/acquire", 1).Context().Err() == nil || e.number > 2)
		granting(e)
	})
	client := m.client(Config{})
	client.probes.resendInterval = 500 * time.Millisecond
	mustLock(t, client, "job")
	first := m.await("locks/acquire", 1)
	equal(t, fmt.Sprint(m.await("locks/acquire", 2).fields), fmt.Sprint(first.fields))
	equal(t, wasOpen.Load(), true)
	eventually(t, "the end of the first attempt", func() bool { return first.Context().Err() != nil })
}

func TestWaiterThatLostItsPlaceQueuesAgainUnlessItWasCancelled(t *testing.T) {
	m := newMock(t)
	because := func(code, cause string) func(*exchange) {
		return replying(`{"refused": {"code": "` + code + `", "cause": "` + cause + `"}}`)
	}
	m.on("locks/acquire", refusing("ACQUIRE_CANCELLED"), because("ACQUIRE_CANCELLED", "DETACHED_TOO_LONG"),
		because("ENDED", "UNCONFIRMED"), refusing("SESSION_ENDED"), granting, because("ACQUIRE_CANCELLED", "CANCELLED"))
	client := m.client(Config{})
	mustLock(t, client, "job", MaxWait(time.Minute))
	equal(t, m.await("locks/acquire", 5).fields["request_id"] == m.await("locks/acquire", 4).fields["request_id"], false)
	failsWith(t, receive(t, startLock(ctx, client, MaxWait(time.Minute))), "CANCELLED", ErrRefused)
	failsWith(t, receive(t, startLock(ctx, client)), "CANCELLED", ErrRefused)
}

func TestHooksReportInOrderAndCannotBreakTheClient(t *testing.T) {
	captureLog(t)
	m := newMock(t)
	m.on("locks/acquire", unavailable, granting)
	var seen []string
	unblock := make(chan struct{})
	client := m.client(Config{Hooks: Hooks{
		OnAttempt: func(a Attempt) {
			<-unblock
			equal(t, a.Endpoint, m.address)
			seen = append(seen, a.Operation+" "+a.Result)
			panic("bug")
		},
		OnStateChange: func(c StateChange) { seen = append(seen, fmt.Sprint(c)) },
	}})
	lock := mustLock(t, client, "job")
	m.advance(time.Minute)
	failsWith(t, lock.Release(ctx), "LOST")
	close(unblock)
	must(t, client.Close())
	equal(t, fmt.Sprint(seen[:5]),
		"[locks/acquire UNAVAILABLE locks/acquire OK {lock job 2 HELD } {lock job 2 LOST EXPIRED} locks/release OK]")
}

func TestAllowIsNotResentAfterAForeignResponse(t *testing.T) {
	handlers := []func(*exchange){func(e *exchange) {
		conn, _, _ := e.writer.(http.Hijacker).Hijack()
		io.WriteString(conn, "garbage\r\n\r\n")
		conn.Close()
	}}
	for _, status := range []int{307, 401, 408, 429} {
		status := status
		handlers = append(handlers, func(e *exchange) { e.fail(status, "<html>") })
	}
	for _, handler := range handlers {
		proxy, other := newMock(t), newMock(t)
		proxy.on("allow", handler)
		_, err := proxy.client(Config{Endpoints: []string{proxy.address, other.address}}).Allow(ctx, "api")
		equal(t, err != nil, true)
		equal(t, proxy.count("allow")+other.count("allow"), 1)
	}
}

func TestResponseOfAnotherRequestIsRejectedWithItsConnection(t *testing.T) {
	const grant = `"granted": {"lease_id": "x", "fencing_token": "99", "ttl": "30s", "remaining": "30s"}`
	for _, m := range []*mock{newMock(t), newAgentMock(t)} {
		m.on("elections/campaign",
			replying(`{"resource": "job", "request_id": "other", `+grant+`}`),
			replying(`{"resource": "other", `+grant+`}`), granting)
		m.on("locks/renew",
			replying(`{"resource": "other", "not_renewed": {"cause": "BROKEN"}}`), replying(renewedBody))
		term, err := m.client(Config{}).Campaign(ctx, "job", "")
		must(t, err)
		equal(t, term.Token(), 3)
		equal(t, m.opened.Load(), 3)
		awaitRenewal(t, term.Lock, m.advance)
		if endpoint(m.address).isSocket() {
			equal(t, m.closed.Load(), 0)
		}
	}
}

func TestConnectionErrorSaysThatThePortWasNotGiven(t *testing.T) {
	client := newMock(t).client(Config{Endpoints: []string{"https://a.invalid", "b.invalid:7420"}})
	message := func(e endpoint) string {
		return client.transportError(&request{endpoint: e, path: "/v1/allow"}, errors.New("refused")).Message
	}
	equal(t, message("a.invalid:7420"),
		"allow at a.invalid:7420: refused (the endpoint names no port, which means 7420; write HOST:PORT for another)")
	equal(t, message("b.invalid:7420"), "allow at b.invalid:7420: refused")
}

func TestEndedContextStillNamesTheEndpointThatFailed(t *testing.T) {
	m := newMock(t)
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.on("locks/acquire", (*exchange).drop, func(e *exchange) { cancel(); e.hang() })
	_, err := m.client(Config{}).Lock(callCtx, "job")
	equal(t, strings.Contains(failsWith(t, err, "CANCELLED", context.Canceled).Message, m.address), true)
}

func TestAttemptWhoseTimerFiresLateGetsTimeToRead(t *testing.T) {
	begin := time.Now()
	attemptCtx, cancel := withAttemptTimeout(ctx, -time.Hour) // The timer fires an hour after its deadline.
	defer cancel()
	receive(t, attemptCtx.Done())
	equal(t, time.Since(begin) >= readGrace, true)
}
