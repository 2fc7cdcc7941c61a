package holdfast

import (
	"context"
	"time"

	"example.com/holdfast/internal/wire"
)

// simulatedSleepStep is how often a call that sleeps until its turn looks at a simulated clock.
const simulatedSleepStep = 5 * time.Millisecond

// Allow asks a rate limit whether a request may pass. A refusal is a [Decision] and not an error.
//
// Allow never sends a request twice. After [ErrUnknownOutcome], the tokens may have been spent.
// Without [OnUnavailable], it retries a request that has had no effect during the first 2 seconds
// after a service that has responded to this client went away.
//
// An agent decides for the pools of its own namespace. If [Config.Namespace] names another one than
// that or "default", Allow fails with [ErrInvalidArgument].
func (c *Client) Allow(ctx context.Context, pool string, options ...QuotaOption) (Decision, error) {
	o := quotaOptions{call: quotaCallOptions{timeout: c.timeout}}.with(options)
	if err := o.check(); err != nil {
		return Decision{}, err
	}
	o.price.Pool = pool
	return c.allow(ctx, requestFor(o.price), o.call)
}

// AllowAll is like [Client.Allow], but pays all of the prices or none, in one request. An option such
// as [Key] applies to each price that does not have its own.
func (c *Client) AllowAll(ctx context.Context, prices []Price, options ...QuotaOption) (Decision, error) {
	if len(prices) == 0 {
		return Decision{}, invalidArgument("prices", "at least one price", "the list of prices is empty")
	}
	shared := quotaOptions{call: quotaCallOptions{timeout: c.timeout}}.with(options)
	var message wire.AllowRequest
	for _, price := range prices {
		o := shared.with(price.options)
		if o.call != shared.call {
			return Decision{}, invalidArgument("prices", "Key, HashKey, Cost, Action and Window",
				"the price in %s has an option that concerns the whole call", price.pool)
		}
		if err := o.check(); err != nil {
			return Decision{}, err
		}
		o.price.Pool = price.pool
		message.Prices = append(message.Prices, &o.price)
	}
	return c.allow(ctx, message, shared.call)
}

func requestFor(p wire.AllowPrice) wire.AllowRequest {
	return wire.AllowRequest{
		Pool: p.Pool, Key: p.Key, Cost: p.Cost, Action: p.Action, Window: p.Window, HashKey: p.HashKey,
	}
}

func pricesOf(m wire.AllowRequest) []*wire.AllowPrice {
	if m.Prices != nil {
		return m.Prices
	}
	return []*wire.AllowPrice{{Pool: m.Pool, Key: m.Key, Action: m.Action, HashKey: m.HashKey}}
}

func (c *Client) allow(ctx context.Context, message wire.AllowRequest, o quotaCallOptions) (Decision, error) {
	if deadline, ok := ctx.Deadline(); ok {
		o.wait = shorter(o.wait, time.Until(deadline))
	}
	message.Wait = wire.Duration(longer(o.wait, 0).Truncate(time.Millisecond))
	var decision Decision
	err := c.run(ctx, func(ctx context.Context) (err *Error) {
		if err = contextError(ctx); err != nil {
			return err
		}
		decision, err = c.decideUnlessSilent(ctx, message, o)
		policy, detail := o.onUnavailable, ""
		decides := policy == FailOpen || policy == FailClosed
		switch {
		case err != nil && !(decides && isOutage(ctx, err)):
			return err
		case err != nil:
			if !err.fromService { // The service's own text could quote a key.
				detail = " (" + err.Message + ")"
			}
			decision = applyPolicy(policy, message, outageReason(err))
		case decides && !decision.Counted && decision.Allowed != (policy == FailOpen):
			decision = applyPolicy(policy, message, decision.Reason)
		}
		if !decision.Counted && (decision.Allowed || decides && hasAction(message, Charge, Refund, Reset)) {
			c.unchecked.add(pricesOf(message), decision.Reason+detail)
		}
		c.unchecked.warn(c.now(), uncheckedLogInterval)
		if decision.Waited == 0 {
			return nil
		}
		return c.sleepUntilTurn(ctx, decision.Waited)
	})
	if err != nil {
		return Decision{}, err
	}
	return decision, nil
}

// isOutage reports whether a request has failed because of the service, and not of its caller.
func isOutage(ctx context.Context, err *Error) bool {
	return ctx.Err() != context.Canceled && (err.transient() || err.Code == codeDeadlineExceeded)
}

func outageReason(err *Error) string {
	if err.Code == codeOverloaded {
		return codeOverloaded
	}
	return codeUnavailable
}

// applyPolicy never lets a flood switch the limit off, or a lost refund look like a success.
func applyPolicy(policy OutagePolicy, message wire.AllowRequest, reason string) Decision {
	allowed := policy == FailOpen && reason != codeOverloaded && !hasAction(message, Refund, Reset)
	return decideWithoutService(allowed, reason)
}

func hasAction(message wire.AllowRequest, actions ...QuotaAction) bool {
	for _, price := range pricesOf(message) {
		for _, action := range actions {
			if QuotaAction(price.Action) == action {
				return true
			}
		}
	}
	return false
}

func (c *Client) sleepUntilTurn(ctx context.Context, delay time.Duration) *Error {
	for end := c.waitClock() + delay; delay > 0; delay = end - c.waitClock() {
		if c.simulation != nil {
			delay = shorter(delay, simulatedSleepStep)
		}
		if !sleep(ctx, delay) {
			return contextError(ctx)
		}
	}
	return nil
}

func (c *Client) decideUnlessSilent(
	ctx context.Context, message wire.AllowRequest, o quotaCallOptions,
) (Decision, *Error) {
	limit := o.timeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = shorter(limit, time.Until(deadline))
	}
	call := c.newQuotaCall(o.timeout, o.onUnavailable)
	call.quotaTimeout = shorter(call.quotaTimeout, longer(limit, 1))
	if err := c.outages.check(call.began, limit, len(c.endpoints.all)); err != nil && call.policy != KeepRetrying {
		return Decision{}, err
	}
	decision, err := c.decide(ctx, call, message)
	if err == nil {
		c.outages.recordDecision(c.now())
	} else if isOutage(ctx, err) && !call.excused {
		if outage := c.outages.recordFailure(call.began, c.now(), limit); outage != nil {
			go c.probeDuring(outage, *pricesOf(message)[0])
		}
	}
	return decision, err
}

// probeDuring reads a bucket until the outage is over. That takes the path of a real request, but
// spends nothing.
func (c *Client) probeDuring(outage *outage, price wire.AllowPrice) {
	defer c.outages.end(outage)
	price.Action, price.Cost, price.Window = wire.AllowRequestActionCheck, new(float64), nil
	c.run(context.Background(), func(ctx context.Context) *Error {
		for {
			timeout, isNeeded := c.outages.beginProbe(outage, c.now())
			if !isNeeded {
				return nil
			}
			// This policy gives each endpoint one attempt.
			call := c.newQuotaCall(timeout, FailClosed)
			if _, err := c.decide(ctx, call, requestFor(price)); err == nil || !isOutage(ctx, err) {
				return nil
			}
			c.outages.recordFailedProbe(outage, c.now())
			sleep(ctx, probePause)
		}
	})
}

func (c *Client) newQuotaCall(timeout time.Duration, policy OutagePolicy) *call {
	now, timeout := c.now(), shorter(timeout, never)
	// A request that has been written gets no second attempt, so each attempt has all of the time.
	return &call{
		operation: "allow", repetition: onlyOnce, policy: policy,
		began: now, until: now + timeout, timeout: timeout, quotaTimeout: timeout,
	}
}

func (c *Client) decide(ctx context.Context, call *call, message wire.AllowRequest) (Decision, *Error) {
	if c.namespace != "default" {
		message.Namespace = c.namespace
	}
	var decision Decision
	call.body = func() any { return message }
	call.read = func(r *response) (err *Error) {
		decision, err = readDecision(r)
		return err
	}
	if err := c.send(ctx, call); err != nil && !err.refusal {
		return Decision{}, err
	}
	return decision, nil
}
