package holdfast

import (
	"context"
	"encoding/json"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"example.com/holdfast/internal/wire"
)

// Decision is the result of [Client.Allow].
type Decision struct {
	// Allowed is true if the request is admitted.
	Allowed bool
	// Reason says why the request was refused, such as "EMPTY" or "NO_LEASE".
	Reason string
	// RetryAfter is the time until a refused request can pass.
	RetryAfter time.Duration
	// Remaining is the number of whole tokens that are left, or -1 if that is unknown.
	Remaining int64
}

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

// QuotaOption changes a rate limit request.
type QuotaOption func(*quotaOptions)

type quotaOptions struct{ message wire.AllowRequest }

// Key selects the bucket of a pool that has one for each key.
func Key(key string) QuotaOption { return func(o *quotaOptions) { o.message.Key = key } }

// Cost sets the number of tokens, with up to three decimals. The default is 1.
func Cost(tokens float64) QuotaOption { return func(o *quotaOptions) { o.message.Cost = &tokens } }

// Action sets what the request does with its cost.
func Action(action QuotaAction) QuotaOption {
	return func(o *quotaOptions) { o.message.Action = wire.AllowRequestAction(action) }
}

// Allow asks a rate limit whether a request may pass. A refusal is a [Decision] and not an error.
//
// Allow never sends a request twice. After [ErrUnknownOutcome], the tokens may have been spent.
//
// An agent decides for the pools of its own namespace. If [Config.Namespace] names another one than
// that or "default", Allow fails with [ErrInvalidArgument]. Agents of earlier releases do not check.
func (c *Client) Allow(ctx context.Context, pool string, options ...QuotaOption) (Decision, error) {
	o := quotaOptions{message: wire.AllowRequest{Pool: pool}}
	for _, apply := range options {
		apply(&o)
	}
	if cost := o.message.Cost; cost != nil && (math.IsNaN(*cost) || math.IsInf(*cost, 0)) {
		return Decision{}, invalidArgument("cost", "a finite number", "the cost is %v", *cost)
	}
	if err := checkUTF8("key", o.message.Key); err != nil {
		return Decision{}, err
	}
	if c.namespace != "default" && !c.omitQuotaNamespace.Load() {
		o.message.Namespace = c.namespace
	}
	var decision Decision
	err := c.run(ctx, func(ctx context.Context) (err *Error) {
		decision, err = c.decide(ctx, o.message)
		// An agent of an earlier release does not know the field. It rejects the request before it
		// takes anything, so a second request is safe.
		if err != nil && o.message.Namespace != "" && err.Code == codeInvalidArgument &&
			err.Field == "body" && strings.HasSuffix(err.Message, "namespace") {
			c.omitQuotaNamespace.Store(true)
			o.message.Namespace = ""
			decision, err = c.decide(ctx, o.message)
		}
		return err
	})
	return decision, err.orNil()
}

func (c *Client) decide(ctx context.Context, message wire.AllowRequest) (Decision, *Error) {
	var decision Decision
	var result wire.AllowResponse
	call := newCall(c, "allow", message, &result)
	// There is no second attempt, so the first one gets all of the time.
	call.repetition, call.timeout = onlyOnce, c.timeout
	call.read = func(r *response) *Error {
		err := decode(r, &result)
		if err == nil && !result.Allowed {
			return errInvalidResponse()
		}
		reason := refusalReason(r)
		if err != nil && reason == "" {
			return err
		}
		decision = Decision{Allowed: err == nil, Reason: reason, Remaining: remainingTokens(r.header)}
		if err != nil {
			decision.RetryAfter, err.Code, err.refusal = err.RetryAfter, reason, true
		}
		return err
	}
	if err := c.send(ctx, call); err != nil && !err.refusal {
		return Decision{}, err
	}
	return decision, nil
}

// refusalReason returns "" unless the response is a refusal. A 503 can also be an error.
func refusalReason(r *response) string {
	var problem wire.Problem
	if r.status == http.StatusOK || json.Unmarshal(r.body, &problem) != nil {
		return ""
	}
	if r.status == http.StatusTooManyRequests || strings.HasSuffix(problem.Type, "#temporary-reduced-capacity") {
		return problem.Reason
	}
	return ""
}

// remainingTokens reads a header such as `RateLimit: "rate";r=4;t=10`.
func remainingTokens(header http.Header) int64 {
	for _, parameter := range strings.Split(header.Get("RateLimit"), ";") {
		if text, ok := cutPrefix(strings.TrimSpace(parameter), "r="); ok {
			if remaining, err := strconv.ParseInt(text, 10, 64); err == nil {
				return remaining
			}
		}
	}
	return -1
}
