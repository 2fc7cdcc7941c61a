package holdfast

import (
	"strconv"
	"strings"
	"time"
)

const (
	retryHereHeader = "Holdfast-Retry-Here"
	// maxTimeInPlace limits both the advised pause and the time for which a call follows the advice.
	maxTimeInPlace = 5 * time.Second
)

// retryAdvice is a node's statement that another node would do no better, because the cluster is
// electing a leader or is overloaded. A client that moved would only add a handshake to that load.
type retryAdvice struct {
	given bool
	pause time.Duration
}

// parseRetryAdvice reads the value of retryHereHeader, and ignores all but a number of milliseconds.
func parseRetryAdvice(text string) retryAdvice {
	if text == "" || strings.Trim(text, "0123456789") != "" {
		return retryAdvice{}
	}
	// The only possible error is an overflow, and the result is then the largest number.
	milliseconds, _ := strconv.ParseUint(text, 10, 32)
	return retryAdvice{given: true, pause: shorter(time.Duration(milliseconds)*time.Millisecond, maxTimeInPlace)}
}

// inPlaceRetries decides for how long a call or a stream follows such advice. The limit leaves it
// time for the other endpoints, in case the node is wrong (rule C13).
type inPlaceRetries struct {
	accepted bool          // The latest attempt has failed with advice that is being followed.
	failures int           // The number of failures with advice.
	until    time.Duration // Advice is ignored from this time on.
}

// consider is told of each attempt that fails with a transient error. The call ends at limit.
func (r *inPlaceRetries) consider(advice retryAdvice, sent, now, limit time.Duration) {
	if now-sent > maxTimeInPlace {
		// The attempt has waited at a working node, so this is another outage.
		r.failures = 0
	}
	if advice.given {
		if r.failures++; r.failures == 1 {
			r.until = now + shorter(maxTimeInPlace, (limit-now)/3)
		}
	}
	r.accepted = advice.given && now < r.until
}

// pause returns the time until the next attempt, given the caller's ordinary backoff.
func (r *inPlaceRetries) pause(advice retryAdvice, backoff, now time.Duration) time.Duration {
	advised := advice.pause + time.Duration(jitter()*float64(advice.pause))
	return shorter(longer(advised, backoff), r.until-now)
}
