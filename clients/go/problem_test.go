package holdfast

import (
	"fmt"
	"strings"
	"testing"
)

type page struct {
	status int
	body   string
}

func (p page) serve(e *exchange) {
	e.writer.WriteHeader(p.status)
	e.reply(p.body)
}

var proxyPages = []page{
	{200, "<html>"}, {200, `{"status": "ok"}`}, {200, "data: 1\n\n"}, {204, ""}, {302, ""}, {400, "<html>"},
	{404, `{"reason": "NotFound"}`}, {409, ""}, {429, `{"type": "about:blank", "reason": "LIMIT"}`}, {502, "<html>"},
}

func TestPageOfAProxyIsAnOutage(t *testing.T) {
	for _, p := range proxyPages {
		m := newMock(t)
		m.on("allow", p.serve)
		m.on("locks/describe", p.serve)
		m.on("locks/watch", p.serve, streaming(started(1)), p.serve, streamingForever(started(1), change("a", 2, true)), p.serve)
		m.on("elections/campaign", p.serve, granting)
		m.on("elections/leader", p.serve, replying(`{"vacant": true}`))
		m.on("elections/proclaim", p.serve, replying(`{"proclaimed": true}`))
		m.on("elections/resign", p.serve, replying(`{"released": true}`))
		client := m.client(Config{})

		decision := mustAllow(t, client, OnUnavailable(FailOpen))
		equal(t, fmt.Sprint(decision.Allowed, decision.Counted, m.count("allow")), "true false 1")
		expectEvents(t, mustWatch(t, client, ""), "GRANTED a 2")
		term, err := client.Campaign(ctx, "job", "")
		must(t, err)
		must(t, term.Proclaim(ctx, "v"))
		must(t, term.Resign(ctx))
		leader, err := client.Leader(ctx, "job")
		must(t, err)
		equal(t, leader.Vacant, true)

		_, watchErr := m.impatientClient(Config{}).Watch(ctx, "")
		for _, err := range []error{describe(m.impatientClient(Config{})), watchErr} {
			equal(t, strings.Contains(failsWith(t, err, "UNAVAILABLE").Message, fmt.Sprint("status ", p.status)), true)
		}
	}
}

func TestUnrelatedJSONDoesNotEndASession(t *testing.T) {
	m := newMock(t)
	m.on("sessions/keep-alive", replying(`{"status": "ok"}`), replying(`{"alive": true, "remaining": "30s"}`))
	client := m.client(Config{})
	awaitRenewal(t, mustLock(t, client, "job", OnSession(mustOpen(t, client))), m.advance)
}

func TestRefusalOfCredentialsIsNeverAdmitted(t *testing.T) {
	for status, code := range map[int]string{401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED", 407: "UNAUTHENTICATED"} {
		refusal := page{status, "<html>"}.serve
		cutOff := func(e *exchange) { e.writer.Header().Set("Content-Length", "99"); refusal(e) }
		for _, handler := range []func(*exchange){refusal, cutOff} {
			m := newMock(t)
			m.on("allow", handler, unavailable)
			m.on("locks/acquire", handler)
			client := m.client(Config{Endpoints: []string{m.address, deadAddress(t)}})
			_, err := client.Allow(ctx, "api", OnUnavailable(FailOpen))
			failsWith(t, err, code)
			failsWith(t, receive(t, startLock(ctx, client)), code)
		}
	}
}
