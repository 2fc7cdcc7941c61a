package holdfasttest

import (
	"fmt"
	"math"
	"net/http"
	"time"

	"example.com/holdfast/internal/wire"
)

type pool struct {
	perSecond, burst float64
	buckets          map[bucketID]bucket
}

type bucketID struct{ namespace, key string }

// bucket says how many tokens were missing at a time, so that its zero value is full.
type bucket struct {
	missing float64
	at      time.Duration
}

// decision is the response to a rate limit request.
type decision struct {
	message   any
	remaining int64
}

// SetPool creates or replaces a rate limit in every namespace. Each key has a bucket that starts
// with burst tokens, and gains rate tokens in each period of the length per. A request needs a key,
// and the action Take or Check. SetPool panics unless all three numbers are positive and finite.
func (s *MemoryService) SetPool(name string, rate float64, per time.Duration, burst float64) {
	if !(rate > 0 && per > 0 && burst > 0) || math.IsInf(rate+burst, 0) {
		panic(fmt.Sprintf("holdfasttest: pool %q needs positive numbers, not %v per %v with a burst of %v",
			name, rate, per, burst))
	}
	s.enter()
	defer s.leave()
	s.pools[name] = &pool{perSecond: rate / per.Seconds(), burst: burst, buckets: map[bucketID]bucket{}}
}

func (s *MemoryService) allow(m wire.AllowRequest) any {
	p, cost := s.pools[m.Pool], 1.0
	if m.Cost != nil {
		cost = *m.Cost
	}
	switch {
	case p == nil:
		detail := fmt.Sprintf("there is no pool %q; create it with SetPool", m.Pool)
		return &wire.Problem{Status: http.StatusNotFound, Reason: "NOT_FOUND", Field: "pool", Detail: detail}
	case m.Action != "" && m.Action != wire.AllowRequestActionTake && m.Action != wire.AllowRequestActionCheck:
		return unsupported("the action " + string(m.Action))
	case m.Key == "":
		problem := invalid("key", "at least one byte", "is missing")
		problem.Detail = fmt.Sprintf("the pool %s is per key, but the request has no key", m.Pool)
		return problem
	case cost < 0 || cost > p.burst:
		return invalid("cost", "0 to the burst of the pool", "is %v", cost)
	}

	const roundingError = 1e-9
	id, now := bucketID{orDefault(m.Namespace), m.Key}, s.now()
	b := p.buckets[id]
	missing := math.Max(b.missing-(now-b.at).Seconds()*p.perSecond, 0)
	tokens := p.burst - missing + roundingError
	if tokens < cost {
		wait := time.Duration(math.Ceil((cost-tokens)/p.perSecond*1000)) * time.Millisecond
		refusal := &wire.Problem{Status: http.StatusTooManyRequests, Reason: "EMPTY", RetryAfter: wire.Duration(wait)}
		return decision{refusal, int64(tokens)}
	}
	if m.Action != wire.AllowRequestActionCheck {
		p.buckets[id] = bucket{missing: missing + cost, at: now}
		tokens -= cost
	}
	return decision{wire.AllowResponse{Allowed: true}, int64(tokens)}
}
