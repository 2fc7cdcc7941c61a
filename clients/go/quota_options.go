package holdfast

import (
	"math"
	"time"

	"example.com/holdfast/internal/wire"
)

// QuotaAction is what a rate limit request does with its cost.
type QuotaAction string

const (
	// Take takes the cost, or is refused. It is the default.
	Take QuotaAction = "take"
	// Check is refused like Take, but takes nothing.
	Check QuotaAction = "check"
	// Charge takes the cost even if that leaves a debt.
	Charge QuotaAction = "charge"
	// Refund returns the cost to a pool that allows refunds.
	Refund QuotaAction = "refund"
	// Reset fills the bucket of a pool that allows refunds.
	Reset QuotaAction = "reset"
)

// OutagePolicy says what a rate limit request returns if the service is away.
type OutagePolicy string

const (
	// FailOpen admits the request, unless it is a refund or a reset.
	FailOpen OutagePolicy = "allow"
	// FailClosed refuses the request.
	FailClosed OutagePolicy = "deny"
	// KeepRetrying repeats a request that has certainly had no effect until its timeout, and then fails.
	KeepRetrying OutagePolicy = "retry"
)

// QuotaOption changes a rate limit request.
type QuotaOption func(*quotaOptions)

type quotaOptions struct {
	price wire.AllowPrice
	call  quotaCallOptions
}

// quotaCallOptions concern all prices of a request.
type quotaCallOptions struct {
	wait          time.Duration
	timeout       time.Duration
	onUnavailable OutagePolicy
}

// Key selects the bucket of a pool that has one for each key.
func Key(key string) QuotaOption { return func(o *quotaOptions) { o.price.Key = key } }

// HashKey makes the service store only a hash of the key, as it should of an API key.
func HashKey() QuotaOption { return func(o *quotaOptions) { o.price.HashKey = true } }

// Cost sets the number of tokens, which is rounded to thousandths. The default is 1.
func Cost(tokens float64) QuotaOption {
	rounded := roundCost(tokens)
	return func(o *quotaOptions) { o.price.Cost = &rounded }
}

// Action sets what the request does with its cost.
func Action(action QuotaAction) QuotaOption {
	return func(o *quotaOptions) { o.price.Action = wire.AllowRequestAction(action) }
}

// Window makes a [Refund] go to the window that has counted the cost, which is [Decision.Window].
// With 0, it goes to the current one.
func Window(window int64) QuotaOption {
	return func(o *quotaOptions) {
		if o.price.Window = nil; window != 0 {
			o.price.Window = &window
		}
	}
}

// WaitForTurn makes a call reserve a turn and sleep until it, if its token buckets can pay within
// this time and before the deadline of the context. The turn stays spent if the context is cancelled.
func WaitForTurn(longest time.Duration) QuotaOption {
	return func(o *quotaOptions) { o.call.wait = longest }
}

// Timeout limits the time for the decision, without the sleep of [WaitForTurn]. The default is
// [Config.Timeout].
func Timeout(timeout time.Duration) QuotaOption {
	return func(o *quotaOptions) { o.call.timeout = timeout }
}

// OnUnavailable makes a call return a decision instead of an error if the service is away, or has
// not responded by the deadline of the context. With [KeepRetrying], the call waits for the service.
func OnUnavailable(policy OutagePolicy) QuotaOption {
	return func(o *quotaOptions) { o.call.onUnavailable = policy }
}

// Price is what a request of [Client.AllowAll] costs in one pool.
type Price struct {
	pool    string
	options []QuotaOption
}

// PriceIn returns a price with any of the options [Key], [HashKey], [Cost], [Action] and [Window].
func PriceIn(pool string, options ...QuotaOption) Price { return Price{pool, options} }

// with returns a copy that has these options too.
func (o quotaOptions) with(options []QuotaOption) quotaOptions {
	for _, apply := range options {
		apply(&o)
	}
	return o
}

func (o quotaOptions) check() *Error {
	switch cost, policy := o.price.Cost, o.call.onUnavailable; {
	case cost != nil && (math.IsNaN(*cost) || math.IsInf(*cost, 0)):
		return invalidArgument("cost", "a finite number", "the cost is %v", *cost)
	case o.call.timeout <= 0:
		return invalidArgument("timeout", "more than 0", "the timeout is %v", o.call.timeout)
	case policy != "" && policy != FailOpen && policy != FailClosed && policy != KeepRetrying:
		return invalidArgument("on_unavailable", "FailOpen, FailClosed or KeepRetrying", "the policy is %q", policy)
	}
	return checkUTF8("key", o.price.Key)
}

// roundCost rounds to thousandths, but never down to 0. The in-memory service relies on this.
func roundCost(cost float64) float64 {
	if !(cost > 0 && cost < 1e12) {
		return cost
	}
	return math.Max(math.Round(cost*1000), 1) / 1000
}
