package holdfast

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// The conformance suite covers whole decisions and turns. These tests cover the requests, agents and
// probes.

var admitting = replying(`{"allowed": true}`)

func failing(status int, body string) func(*exchange) {
	return func(e *exchange) { e.fail(status, body) }
}

// timingOut makes a call fail after its whole timeout.
func (m *mock) timingOut(e *exchange) {
	m.advance(time.Hour)
	e.drop()
}

func mustAllow(t *testing.T, client *Client, options ...QuotaOption) Decision {
	t.Helper()
	decision, err := client.Allow(ctx, "api", options...)
	must(t, err)
	return decision
}

func TestOnlyTheQuotaOptionsThatAreUsedAreSent(t *testing.T) {
	m := newMock(t)
	client, tenth := m.client(Config{}), 0.1
	mustAllow(t, client, Cost(tenth+0.2), Window(0), WaitForTurn(0))
	mustAllow(t, client, Cost(1e-7), Window(60), HashKey(), WaitForTurn(time.Minute))
	_, err := client.AllowAll(ctx, []Price{PriceIn("a", Cost(2)), PriceIn("b", Key("bob"))}, Key("ann"))
	must(t, err)
	for i, want := range []string{
		"map[cost:0.3 pool:api]",
		"map[cost:0.001 hash_key:true pool:api wait:60s window:60]",
		"map[prices:[map[cost:2 key:ann pool:a] map[key:bob pool:b]]]",
	} {
		equal(t, fmt.Sprint(m.await("allow", i+1).fields), want)
	}
	for _, option := range []QuotaOption{Timeout(0), OnUnavailable("open")} {
		_, err = client.Allow(ctx, "api", option)
		failsWith(t, err, "INVALID_ARGUMENT")
	}
	for _, prices := range [][]Price{nil, {PriceIn("a", WaitForTurn(second))}} {
		_, err = client.AllowAll(ctx, prices)
		equal(t, failsWith(t, err, "INVALID_ARGUMENT").Field, "prices")
	}
	equal(t, m.count("allow"), 3)
}

func TestTimesOfARefusalAreExact(t *testing.T) {
	m := newMock(t)
	m.on("allow", failing(429, `{"reason": "EMPTY", "retry_after_ms": 100, "capacity": 5, "remaining": 0.5,
		"used": 4.5, "reset_after_ms": 1250, "window": 60}`))
	equal(t, mustAllow(t, m.client(Config{})), Decision{
		Reason: "EMPTY", RetryAfter: second / 10, Limit: 5, Used: 4.5, ResetAfter: 1250 * time.Millisecond,
		Window: 60, Counted: true,
	})
}

func TestTurnIsBeforeTheDeadlineAndCloseEndsItsSleep(t *testing.T) {
	m := newMock(t)
	m.on("allow", replying(`{"allowed": true, "wait_ms": 600000}`))
	decided := make(chan Attempt, 1)
	client := m.client(Config{Hooks: Hooks{OnAttempt: func(attempt Attempt) { decided <- attempt }}})
	callCtx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	result := start(func() error {
		_, err := client.Allow(callCtx, "api", WaitForTurn(2*time.Hour))
		return err
	})
	receive(t, decided)
	wait, err := time.ParseDuration(m.await("allow", 1).fields["wait"].(string))
	must(t, err)
	equal(t, wait <= time.Hour, true)
	must(t, client.Close())
	failsWith(t, receive(t, result), "CLOSED")
}

func TestOutagePolicyAlsoOverrulesAnAgentButNotAnOverload(t *testing.T) {
	m := newMock(t)
	client := m.client(Config{})
	refusing := failing(503, `{"reason": "NO_LEASE", "type": "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity"}`)
	uncounted := replying(`{"allowed": true, "counted": false, "reason": "UNAVAILABLE"}`)
	for _, test := range []struct {
		handler func(*exchange)
		policy  OutagePolicy
		want    string
	}{
		{refusing, FailOpen, "true NO_LEASE false"},
		{refusing, "", "false NO_LEASE false"},
		{uncounted, "", "true UNAVAILABLE false"},
		{uncounted, FailClosed, "false UNAVAILABLE false"},
		{(*exchange).drop, FailOpen, "true UNAVAILABLE false"},
		{failing(429, `{"reason": "OVERLOADED"}`), FailOpen, "false OVERLOADED true"},
		{failing(429, "<html>"), FailOpen, "true UNAVAILABLE false"},
	} {
		m.on("allow", test.handler)
		d := mustAllow(t, client, OnUnavailable(test.policy))
		equal(t, fmt.Sprintf("%t %s %t", d.Allowed, d.Reason, d.Counted), test.want)
	}
}

func TestOutagePolicyAppliesAtTheDeadlineButNotAfterACancellation(t *testing.T) {
	m := newMock(t)
	cancelled, cancel := context.WithCancel(ctx)
	m.on("allow", func(e *exchange) { cancel(); e.hang() })
	client := m.client(Config{})
	_, err := client.Allow(cancelled, "api", OnUnavailable(FailOpen))
	failsWith(t, err, "UNKNOWN_OUTCOME", context.Canceled)
	brief, stop := context.WithTimeout(ctx, second/2)
	defer stop()
	decision, err := client.Allow(brief, "api", OnUnavailable(FailOpen))
	must(t, err)
	equal(t, decision.Allowed && !decision.Counted, true)
}

func TestEachEndpointThatRefusesConnectionsGetsOneAttempt(t *testing.T) {
	attempts := 0
	client := newMock(t).client(Config{
		Endpoints: []string{deadAddress(t), deadAddress(t)}, Hooks: Hooks{OnAttempt: func(Attempt) { attempts++ }},
	})
	failsWith(t, allow(ctx, client), "UNAVAILABLE")
	must(t, client.Close())
	equal(t, attempts, 2)
}

func TestOneProbeReplacesAllCallsUntilItGetsAResponse(t *testing.T) {
	m := newMock(t)
	recovered := make(chan struct{})
	m.on("allow", m.timingOut, func(e *exchange) { <-recovered; admitting(e) })
	client := m.client(Config{})
	_, err := client.Allow(ctx, "api", Key("ann"), HashKey(), Action(Refund), Window(60))
	failsWith(t, err, "UNKNOWN_OUTCOME")
	equal(t, fmt.Sprint(m.await("allow", 2).fields), "map[action:check cost:0 hash_key:true key:ann pool:api]")
	failsWith(t, allow(ctx, client), "UNAVAILABLE")
	close(recovered)
	for _, request := range m.requests("allow")[1:] {
		equal(t, fmt.Sprint(request.fields["action"]), "check")
	}
	eventually(t, "the recovery", func() bool { return allow(ctx, client) == nil })
}

func TestOutageNeedsAllEndpointsAndTheWholeTimeoutAndRunningProbes(t *testing.T) {
	var d outageDetector
	equal(t, d.recordFailure(0, second/10, second), nil)
	o := d.recordFailure(0, second, second)
	equal(t, d.recordFailure(0, second, second), nil)
	equal(t, d.check(second, second, 2), nil)
	d.beginProbe(o, second)
	d.recordFailedProbe(o, 2*second)
	failsWith(t, d.check(2*second, second, 2), "UNAVAILABLE")
	d.recordFailure(2*second, 2*second, second)
	failsWith(t, d.check(2*second, second, 3), "UNAVAILABLE")
	equal(t, d.check(2*second, 3*second, 2), nil)
	equal(t, d.check(time.Minute, second, 2), nil)
	_, isNeeded := d.beginProbe(o, time.Minute)
	equal(t, isNeeded, false)
}

func TestUncheckedRequestsAreCountedAndLoggedAtALimitedRate(t *testing.T) {
	m, lines := newMock(t), captureLog(t)
	client := m.client(Config{})
	call := func(policy OutagePolicy, action QuotaAction, total int64) {
		t.Helper()
		mustAllow(t, client, Key("secret"), OnUnavailable(policy), Action(action))
		equal(t, client.UncheckedRequests(), total)
	}
	m.on("allow", failing(503, `{"reason": "UNAVAILABLE", "detail": "no leader for secret"}`))
	call(FailClosed, Take, 0)
	call(FailOpen, Take, 1)
	equal(t, lines.count("1 rate limit request(s) went unchecked, the latest for pool api: UNAVAILABLE"), 1)
	call(FailClosed, Charge, 2)
	call(FailOpen, Refund, 3)
	m.on("allow", replying(`{"allowed": true, "counted": false, "reason": "NO_LEASE"}`))
	call("", Take, 4)
	call(FailClosed, Take, 4)
	m.on("allow", admitting)
	call(FailOpen, Charge, 4)
	equal(t, lines.count("unchecked"), 1)
	m.advance(uncheckedLogInterval)
	call(FailOpen, Take, 4)
	equal(t, lines.count("3 rate limit request(s) went unchecked, the latest for pool api: NO_LEASE"), 1)
	m.on("allow", (*exchange).drop)
	call(FailOpen, Take, 5)
	equal(t, lines.count("unchecked"), 2)
	must(t, client.Close())
	must(t, client.Close())
	equal(t, lines.count("unchecked"), 3)
	equal(t, lines.count("UNAVAILABLE (allow at "+m.address), 1)
	equal(t, lines.count("secret"), 0)
}

// restartingAgent refuses connections between stop and resume. Its client has had a response.
type restartingAgent struct {
	*mock
	client   *Client
	attempts atomic.Int32
}

func newRestartingAgent(t *testing.T) *restartingAgent {
	a := &restartingAgent{mock: newAgentMock(t)}
	a.client = a.mock.client(Config{TokenFunc: func(context.Context) (string, error) {
		a.attempts.Add(1)
		return "token", nil
	}})
	must(t, describe(a.client))
	return a
}

func (a *restartingAgent) stop() (resume func()) {
	path, _ := endpoint(a.address).socketPath()
	must(a.t, os.Rename(path, path+".away"))
	a.client.transport.pool.closeIdle(time.Now())
	return func() { must(a.t, os.Rename(path+".away", path)) }
}

// startRetrying returns when a call has failed at least once, and tries again.
func (a *restartingAgent) startRetrying(options ...QuotaOption) <-chan error {
	before := a.attempts.Load()
	result := start(func() error {
		_, err := a.client.Allow(ctx, "api", options...)
		return err
	})
	eventually(a.t, "a retry", func() bool { return a.attempts.Load() >= before+2 })
	return result
}

func TestTakeOutlastsEachRestartButNotALongerOutage(t *testing.T) {
	a := newRestartingAgent(t)
	for takes := 1; takes <= 2; takes++ {
		resume := a.stop()
		result := a.startRetrying()
		equal(t, mustAllow(t, a.client, OnUnavailable(FailOpen)).Counted, false)
		resume()
		must(t, receive(t, result))
		equal(t, a.count("allow"), takes)
		a.advance(time.Minute)
	}
	a.stop()
	// A call that has spent its timeout on retries does not make the next one fail at once.
	brief := a.startRetrying(Timeout(second))
	a.advance(second)
	failsWith(t, receive(t, brief), "UNAVAILABLE")
	result := a.startRetrying()
	a.advance(restartTime - second)
	failsWith(t, receive(t, result), "UNAVAILABLE")
	before := a.attempts.Load()
	failsWith(t, allow(ctx, a.client), "UNAVAILABLE")
	equal(t, a.attempts.Load(), before+1)
}

func TestKeepRetryingLastsForTheWholeTimeout(t *testing.T) {
	a := newRestartingAgent(t)
	resume := a.stop()
	brief := a.startRetrying(OnUnavailable(KeepRetrying))
	a.advance(a.client.timeout)
	failsWith(t, receive(t, brief), "UNAVAILABLE")
	result := a.startRetrying(OnUnavailable(KeepRetrying))
	resume()
	must(t, receive(t, result))
	equal(t, a.client.UncheckedRequests(), 0)
}

func TestTakeIsRetriedOnlyIfTheServiceSaysThatNothingWasDone(t *testing.T) {
	for _, policy := range []OutagePolicy{"", KeepRetrying} {
		for code, handler := range map[string]func(*exchange){
			"UNKNOWN_OUTCOME": (*exchange).drop, "UNAVAILABLE": failing(404, "<html>"),
		} {
			m := newMock(t)
			m.on("allow", admitting, unavailable, admitting, unavailable, handler)
			client := m.client(Config{})
			mustAllow(t, client)
			mustAllow(t, client, OnUnavailable(policy))
			_, err := client.Allow(ctx, "api", OnUnavailable(policy))
			failsWith(t, err, code)
			equal(t, m.count("allow"), 5)
		}
	}
}
