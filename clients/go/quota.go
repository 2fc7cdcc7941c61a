package holdfast

import (
	"context"
	"strings"
	"time"

	"example.com/holdfast/internal/wire"
)

// simulatedSleepStep is how often a call that sleeps until its turn looks at a simulated clock.
const simulatedSleepStep = 5 * time.Millisecond

// Allow asks a rate limit whether a request may pass. A refusal is a [Decision] and not an error.
//
// Allow never sends a request twice. After [ErrUnknownOutcome], the tokens may have been spent.
//
// An agent decides for the pools of its own namespace. If [Config.Namespace] names another one than
// that or "default", Allow fails with [ErrInvalidArgument]. Agents of earlier releases do not check.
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
		decision, err = c.decideUnlessSilent(ctx, message, o.timeout)
		switch policy := o.onUnavailable; {
		case policy == "":
		case err != nil && isOutage(ctx, err):
			decision, err = applyPolicy(policy, message, outageReason(err)), nil
		case err == nil && !decision.Counted && decision.Allowed != (policy == FailOpen):
			decision = applyPolicy(policy, message, decision.Reason)
		}
		if err != nil || decision.Waited == 0 {
			return err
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
	allowed := policy == FailOpen && reason != codeOverloaded
	for _, price := range pricesOf(message) {
		allowed = allowed && QuotaAction(price.Action) != Refund && QuotaAction(price.Action) != Reset
	}
	return decideWithoutService(allowed, reason)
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
	ctx context.Context, message wire.AllowRequest, timeout time.Duration,
) (Decision, *Error) {
	started, limit := c.now(), timeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = shorter(limit, time.Until(deadline))
	}
	if err := c.outages.check(started, limit, len(c.endpoints.all)); err != nil {
		return Decision{}, err
	}
	decision, err := c.decide(ctx, message, timeout)
	if err == nil {
		c.outages.recordDecision(c.now())
	} else if isOutage(ctx, err) {
		if outage := c.outages.recordFailure(started, c.now(), limit); outage != nil {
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
			if _, err := c.decide(ctx, requestFor(price), timeout); err == nil || !isOutage(ctx, err) {
				return nil
			}
			c.outages.recordFailedProbe(outage, c.now())
			sleep(ctx, probePause)
		}
	})
}

func (c *Client) decide(ctx context.Context, message wire.AllowRequest, timeout time.Duration) (Decision, *Error) {
	if c.namespace != "default" && !c.omitQuotaNamespace.Load() {
		message.Namespace = c.namespace
	}
	var decision Decision
	// There is no second attempt, so the first one gets all of the time.
	timeout = shorter(timeout, never)
	call := &call{operation: "allow", repetition: onlyOnce, until: c.now() + timeout, timeout: timeout}
	call.body = func() any { return message }
	call.read = func(r *response) (err *Error) {
		decision, err = readDecision(r)
		return err
	}
	err := c.send(ctx, call)
	if err == nil || err.refusal {
		return decision, nil
	}
	// An earlier release rejects a field that it does not know before it takes anything, so a second
	// request is safe.
	_, unknown, found := strings.Cut(err.Message, "unknown field: ")
	switch {
	case !found || err.Code != codeInvalidArgument || err.Field != "body":
		return Decision{}, err
	case unknown != "namespace" || message.Namespace == "":
		return Decision{}, newError(codeUnsupported, "%s needs a server or agent newer than 0.2.0", unknown)
	}
	c.omitQuotaNamespace.Store(true)
	message.Namespace = ""
	return c.decide(ctx, message, call.until-c.now())
}
