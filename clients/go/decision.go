package holdfast

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"example.com/holdfast/internal/wire"
)

// Decision is the result of [Client.Allow] and [Client.AllowAll]. Of several pools, it describes the
// one that refuses for longest, or else the one that has the fewest requests left. Its times count
// from the service's response.
type Decision struct {
	// Allowed is true if the request is admitted.
	Allowed bool
	// Reason says why the request was refused or not counted, such as "EMPTY" or "NO_LEASE".
	Reason string
	// RetryAfter is the time until a refused request can pass.
	RetryAfter time.Duration
	// Remaining is the number of whole tokens that are left, or -1 if that is unknown.
	Remaining int64
	// Limit is the number of tokens that a full bucket holds, or -1 if that is unknown.
	Limit float64
	// Used is the number of tokens that were spent in this window, or that a token bucket has not
	// regained yet. It is -1 if that is unknown.
	Used float64
	// Capped is the number of tokens of a charge that exceeded the pool's maximum debt, and delay no
	// later request.
	Capped float64
	// ResetAfter is the time until the window ends or the token bucket is full, or 0 if that is unknown.
	ResetAfter time.Duration
	// Window is the window that has counted the cost, or 0 without one. Pass it to a refund.
	Window int64
	// Waited is the time for which the call has slept until its turn.
	Waited time.Duration
	// Counted is false if the service was away, so that a choice for that case has decided.
	Counted bool

	// A slice or a map would keep programs from comparing decisions.
	headers [len(decisionHeaders)]string
	results *[]PoolResult
}

// PoolResult is what one price has met in its pool. [Decision] explains the fields.
type PoolResult struct {
	Pool       string
	Reason     string // It is empty unless this pool has refused.
	RetryAfter time.Duration
	Remaining  int64
	Limit      float64
	Used       float64
	Capped     float64
	ResetAfter time.Duration
	Window     int64
}

var decisionHeaders = [...]string{"RateLimit", "RateLimit-Policy", "Retry-After"}

// Headers returns RateLimit, RateLimit-Policy and Retry-After, as far as they apply, for the response
// to your own client.
func (d Decision) Headers() http.Header {
	header := http.Header{}
	for i, name := range decisionHeaders {
		if d.headers[i] != "" {
			header.Set(name, d.headers[i])
		}
	}
	return header
}

// Results returns the result of each price of [Client.AllowAll].
func (d Decision) Results() []PoolResult {
	if d.results == nil {
		return nil
	}
	return *d.results
}

func decideWithoutService(allowed bool, reason string) Decision {
	d := Decision{Allowed: allowed, Reason: reason, Remaining: -1, Limit: -1, Used: -1}
	if !allowed {
		d.RetryAfter, d.headers = time.Second, [...]string{"", "", "1"}
	}
	return d
}

// readDecision returns a refusal both as a decision and as an error.
func readDecision(r *response) (Decision, *Error) {
	var body wire.AllowResponse
	err := decode(r, &body)
	if err != nil {
		reason := refusalReason(r)
		if reason == "" || json.Unmarshal(r.body, &body) != nil {
			return Decision{}, err
		}
		err.Code, err.refusal = reason, true
	}
	d := Decision{
		Allowed: err == nil, Reason: body.Reason, RetryAfter: milliseconds(body.RetryAfterMs),
		Remaining: int64(valueOr(body.Remaining, -1)), Limit: valueOr(body.Capacity, -1), Used: valueOr(body.Used, -1),
		ResetAfter: milliseconds(body.ResetAfterMs), Window: valueOr(body.Window, 0), Waited: milliseconds(body.WaitMs),
		Counted: r.status != http.StatusServiceUnavailable && valueOr(body.Counted, true), Capped: valueOr(body.Capped, 0),
	}
	for i, name := range decisionHeaders {
		d.headers[i] = r.header.Get(name)
	}
	if err != nil && d.RetryAfter == 0 {
		d.RetryAfter = err.RetryAfter
	}
	if body.Results != nil {
		d.results = readResults(body.Results)
	}
	return d, err
}

func readResults(messages []*wire.AllowResult) *[]PoolResult {
	results := make([]PoolResult, len(messages))
	for i, message := range messages {
		m := valueOr(message, wire.AllowResult{})
		results[i] = PoolResult{
			Pool: m.Pool, Reason: m.Reason, RetryAfter: milliseconds(m.RetryAfterMs),
			Remaining: int64(valueOr(m.Remaining, -1)), Limit: valueOr(m.Capacity, -1), Used: valueOr(m.Used, -1),
			ResetAfter: milliseconds(m.ResetAfterMs), Window: valueOr(m.Window, 0), Capped: valueOr(m.Capped, 0),
		}
	}
	return &results
}

// refusalReason returns "" unless the response is a refusal. A 503 can also be an error.
func refusalReason(r *response) string {
	problem, ok := problemOf(r)
	if !ok {
		return ""
	}
	if r.status == http.StatusTooManyRequests || strings.HasSuffix(problem.Type, "#temporary-reduced-capacity") {
		return problem.Reason
	}
	return ""
}

func milliseconds(count *int64) time.Duration {
	return shorter(time.Duration(valueOr(count, 0)), never/time.Millisecond) * time.Millisecond
}

func valueOr[T any](value *T, fallback T) T {
	if value == nil {
		return fallback
	}
	return *value
}
