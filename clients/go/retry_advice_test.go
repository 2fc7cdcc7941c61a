package holdfast

import (
	"testing"
	"time"
)

// advising fails with the advice to retry at once, and with a Retry-After that no test could wait for.
func advising(status int, reason string) func(*exchange) {
	return func(e *exchange) {
		e.writer.Header().Set(retryHereHeader, "1")
		e.writer.Header().Set("Retry-After", "3600")
		e.fail(status, `{"reason": "`+reason+`"}`)
	}
}

// newAdvisingPair returns a node and a client for which it is the first of two endpoints.
func newAdvisingPair(t *testing.T) (node, other *mock, client *Client) {
	node, other = newMock(t), newMock(t)
	return node, other, node.client(Config{Endpoints: []string{node.address, other.address}})
}

func TestParseRetryAdvice(t *testing.T) {
	for text, pause := range map[string]time.Duration{
		"0": 0, "250": 250 * time.Millisecond, "5001": 5 * second, "99999999999999999999999": 5 * second,
	} {
		equal(t, parseRetryAdvice(text), retryAdvice{given: true, pause: pause})
	}
	for _, text := range []string{"", "-1", "+1", "1.5", "1s", "1 2", "1x1", "0x10"} {
		equal(t, parseRetryAdvice(text), retryAdvice{})
	}
}

func TestAdviceKeepsTheEndpointAndTheConnection(t *testing.T) {
	node, other, client := newAdvisingPair(t)
	node.on("locks/acquire",
		advising(503, "UNAVAILABLE"), advising(504, "UNKNOWN_OUTCOME"), advising(429, "OVERLOADED"), granting)
	node.on("locks/renew", advising(503, "UNAVAILABLE"), replying(renewedBody))
	awaitRenewal(t, mustLock(t, client, "job", NoWait()), node.advance)
	equal(t, node.opened.Load(), 1)
	equal(t, other.opened.Load(), 0)
}

func TestAdviceIsFollowedForAThirdOfTheTimeLeft(t *testing.T) {
	node, other, client := newAdvisingPair(t)
	node.on("locks/describe", func(e *exchange) { node.advance(second); advising(503, "UNAVAILABLE")(e) })
	// The first failure leaves 9 s. The fourth comes 3 s later, and the next endpoint is then tried
	// at once, because a pause would have to last for the Retry-After.
	must(t, describe(client))
	equal(t, node.count("locks/describe"), 4)
	equal(t, other.count("locks/describe"), 1)
}

func TestAdviceStartsAfreshAfterALongAttempt(t *testing.T) {
	advice := retryAdvice{given: true}
	var retries inPlaceRetries
	accepts := func(advice retryAdvice, sent, now time.Duration) bool {
		retries.consider(advice, sent, now, time.Hour)
		return retries.accepted
	}
	equal(t, accepts(advice, 0, second), true)
	equal(t, accepts(retryAdvice{}, second, 2*second), false)
	equal(t, accepts(advice, 5*second, 6*second-1), true)
	equal(t, accepts(advice, 5*second, 6*second), false)
	equal(t, accepts(advice, 6*second, 11*second), false)
	equal(t, accepts(advice, 11*second, time.Minute), true)
	equal(t, retries.failures, 1)
}

func TestPausesInPlace(t *testing.T) {
	const ms = time.Millisecond
	check := func(c call, advised, low, high time.Duration) {
		t.Helper()
		pausesBetween(t, low, high, func() time.Duration { return c.pauseInPlace(retryAdvice{true, advised}, 0) })
	}
	first := inPlaceRetries{failures: 1, until: 3 * second}
	check(call{inPlace: first}, 200*ms, 200*ms, 400*ms)
	check(call{inPlace: first}, 5*second, 3*second, 3*second)
	check(call{inPlace: inPlaceRetries{failures: 9, until: 3 * second}}, 200*ms, 500*ms, second)
	check(call{inPlace: first, renews: true, persistent: true, until: 8 * second}, 5*second, 2*second, 2*second)
}

func TestAdviceDoesNotResendATakeOrChangeItsError(t *testing.T) {
	node, other, client := newAdvisingPair(t)
	node.on("allow", advising(504, "UNKNOWN_OUTCOME"), advising(503, "UNAVAILABLE"), replying(`{"allowed": true}`))
	failsWith(t, allow(ctx, client), "UNKNOWN_OUTCOME")
	failsWith(t, allow(ctx, client), "UNAVAILABLE")
	must(t, allow(ctx, client))
	equal(t, node.count("allow"), 3)
	equal(t, node.opened.Load(), 1)
	equal(t, other.opened.Load(), 0)
}

func TestAdviceDoesNotRepeatAPermanentError(t *testing.T) {
	node, _, client := newAdvisingPair(t)
	node.on("locks/describe", advising(403, "PERMISSION_DENIED"))
	failsWith(t, describe(client), "PERMISSION_DENIED")
	equal(t, node.count("locks/describe"), 1)
}

func TestStreamFollowsAdvice(t *testing.T) {
	node, other, client := newAdvisingPair(t)
	node.on("elections/observe", advising(503, "UNAVAILABLE"), func(e *exchange) {
		e.stream("event: leader\ndata: {}")
		e.hang()
	})
	observer, err := client.Observe(ctx, "job")
	must(t, err)
	observer.Close()
	equal(t, node.opened.Load(), 1)
	equal(t, other.opened.Load(), 0)
}
