package holdfast

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/holdfast/internal/wire"
)

// ordersOf returns the number of different orders among many clients with these settings.
func ordersOf(t *testing.T, config Config, env map[string]string) int {
	t.Helper()
	orders := map[string]bool{}
	// The chance that one of six orders is missing after this many clients is below 1e-20.
	for i := 0; i < 300; i++ {
		client, err := newClient(config, func(name string) string { return env[name] }, Now)
		must(t, err.orNil())
		orders[fmt.Sprint(client.endpoints.all)] = true
		must(t, client.Close())
	}
	return len(orders)
}

func TestEachClientHasItsOwnOrderOfEndpoints(t *testing.T) {
	three, listed := []string{"a", "b", "c"}, map[string]string{"HOLDFAST_ENDPOINT_ORDER": "listed"}
	equal(t, ordersOf(t, Config{Endpoints: three}, nil), 6)
	equal(t, ordersOf(t, Config{Endpoints: three, EndpointOrder: RandomOrder}, listed), 6)
	equal(t, ordersOf(t, Config{Endpoints: three, EndpointOrder: ListedOrder}, nil), 1)
	equal(t, ordersOf(t, Config{Endpoints: three}, listed), 1)
	equal(t, ordersOf(t, Config{Endpoints: []string{"a", "unix:b", "c"}}, nil), 1)
	equal(t, fmt.Sprint(three), "[a b c]")

	profile := t.TempDir()
	writeFile(t, filepath.Join(profile, "endpoints"), "a b c")
	writeFile(t, filepath.Join(profile, "tls"), "off")
	equal(t, ordersOf(t, Config{Profile: profile}, nil), 6)
	equal(t, ordersOf(t, Config{Profile: profile}, listed), 1)
}

func TestInvalidEndpointOrderNamesTheAllowedOnes(t *testing.T) {
	env := map[string]string{"HOLDFAST_ENDPOINT_ORDER": "Listed"}
	_, err := newClient(Config{}, func(name string) string { return env[name] }, Now)
	equal(t, strings.Contains(failsWith(t, err.orNil(), "INVALID_ARGUMENT").Message, `"random" or "listed"`), true)
}

func TestOnlyABusyClientFollowsTheLeader(t *testing.T) {
	ring := newEndpointRing(endpointList{all: []endpoint{"standby:1", "leader:1"}}, ListedOrder)
	hint := func(count int, at time.Duration) endpoint {
		for i := 0; i < count; i++ {
			ring.prefer("leader:1", at)
		}
		return ring.current()
	}
	equal(t, hint(15, time.Hour), "standby:1")
	equal(t, hint(15, time.Hour+second), "standby:1")
	equal(t, hint(1, time.Hour+2*second-1), "leader:1")
	equal(t, ring.beginReturn(time.Hour+150*second), false)
	equal(t, ring.beginReturn(time.Hour+302*second), true)
}

func TestReturnsBecomeRarerWhileTheFirstEndpointIsDown(t *testing.T) {
	ring := newEndpointRing(endpointList{all: []endpoint{"a:1", "b:1", "c:1"}}, ListedOrder)
	equal(t, ring.beginReturn(time.Hour), false)
	ring.markFailed("a:1", 0)
	ring.markFailed("b:1", 14*second) // A second move does not put the return off.
	var tries []time.Duration
	for now := time.Duration(0); now < time.Hour; now += second {
		if ring.beginReturn(now) {
			tries = append(tries, now)
		}
	}
	equal(t, tries[0] >= 15*second && tries[0] <= 30*second, true)
	equal(t, tries[1]-tries[0] >= 2*tries[0]-2*second, true)
	equal(t, tries[len(tries)-1]-tries[len(tries)-2], 5*time.Minute)

	ring = newEndpointRing(endpointList{all: []endpoint{"a:1", "unix:agent"}}, ListedOrder)
	ring.markFailed("a:1", 0)
	equal(t, ring.beginReturn(time.Hour), false)
}

func TestOnlyASuccessfulRenewalReturnsToTheFirstEndpoint(t *testing.T) {
	first, other := newMock(t), newMock(t)
	first.on("locks/describe", unavailable, free)
	postpone := func(e *exchange) { e.fail(503, `{"reason": "UNAVAILABLE", "retry_after": "3600s"}`) }
	first.on("locks/renew", postpone, replying(renewedBody))
	other.on("locks/describe", free)
	other.on("locks/renew", replying(renewedBody))
	client := first.client(Config{Endpoints: []string{first.address, other.address}})
	// This returns the number of renewals and other calls that the first endpoint has had.
	renewAfterAnHour := func(timeLeft time.Duration) string {
		first.advance(time.Hour)
		var result wire.RenewResponse
		renewal := newCall(client, "locks/renew", wire.RenewRequest{}, &result)
		renewal.mayReturn, renewal.until = true, first.now()+timeLeft
		must(t, client.send(context.Background(), renewal).orNil())
		must(t, describe(client))
		return fmt.Sprint(first.count("locks/renew"), first.count("locks/describe"))
	}
	must(t, describe(client))
	equal(t, renewAfterAnHour(3*attemptTimeout-1), "0 1")
	equal(t, renewAfterAnHour(3*attemptTimeout), "1 1")
	equal(t, renewAfterAnHour(3*attemptTimeout), "2 2")
}

func TestFailureLeavesTheConnectionsToOtherEndpoints(t *testing.T) {
	first, other := newMock(t), newMock(t)
	first.on("locks/describe", func(e *exchange) { e.fail(429, `{"reason": "OVERLOADED"}`) }, free)
	other.on("locks/describe", free, unavailable)
	client := first.client(Config{Endpoints: []string{first.address, other.address}})
	must(t, describe(client))
	must(t, describe(client))
	equal(t, first.count("locks/describe"), 2)
	equal(t, first.opened.Load(), 1)
	eventually(t, "the end of the connection that failed", func() bool { return other.closed.Load() == 1 })
}

// pausesBetween checks that a pause with jitter stays within its bounds.
func pausesBetween(t *testing.T, low, high time.Duration, pause func() time.Duration) {
	t.Helper()
	for i := 0; i < 100; i++ {
		if got := pause(); got < low || got > high {
			t.Fatalf("got a pause of %v, want %v to %v", got, low, high)
		}
	}
}

func TestRenewalBacksOffInProportionToItsLease(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		ttl, left time.Duration
		failures  int
		low, high time.Duration
	}{
		{30 * second, time.Hour, 0, 0, 0},
		{30 * second, time.Hour, 1, 100 * ms, 200 * ms},
		{30 * second, time.Hour, 99, second, 2 * second},
		{30 * second, 2 * second, 99, 500 * ms, 500 * ms},
		{6 * second, time.Hour, 2, 60 * ms, 120 * ms},
		{6 * second, time.Hour, 99, 250 * ms, 500 * ms},
		{100 * ms, time.Hour, 1, 5 * ms / 2, 5 * ms},
		{100 * ms, time.Hour, 99, 10 * ms, 20 * ms},
	} {
		renewal := &call{renews: true, persistent: true, ttl: c.ttl}
		pausesBetween(t, c.low, c.high, func() time.Duration { return renewal.pause(c.failures, 0, c.left) })
	}
}
