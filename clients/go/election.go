package holdfast

import (
	"context"
	"time"

	"example.com/holdfast/internal/wire"
)

// Leadership is one term as the leader of an election. It is a lock with a value that everybody
// can read.
type Leadership struct{ *Lock }

// Leader describes the leader of an election, or a vacancy.
type Leader struct {
	// Vacant is true if there is no leader. The other fields are then empty.
	Vacant bool
	// Value is what the leader has proclaimed, such as its address.
	Value string
	// Token is the fencing token of the term.
	Token uint64
	// Owner tells people who the leader is.
	Owner string
	// Since is the server's wall-clock time at the start of the term.
	Since time.Time
}

// Lead campaigns, and calls work for each term that it wins. The context of work ends when ctx does,
// and when the leadership is lost. Lead resigns only after work has returned or panicked.
//
// After a lost term, Lead discards the error of work and campaigns again. If work returns while it
// is still the leader, Lead resigns and returns the result of work. Lead also returns if a campaign
// fails, for example because ctx has ended.
func (c *Client) Lead(ctx context.Context, name, value string, work func(ctx context.Context, term *Leadership) error, options ...Option) error {
	o := c.readOptions(options)
	o.scoped, o.campaign = true, &value
	for {
		lock, err := c.acquire(ctx, name, o)
		if err != nil {
			return err
		}
		err, workErr := runWork(ctx, []*Lock{lock}, func(ctx context.Context) error { return work(ctx, &Leadership{lock}) })
		if err == nil || err.Code != codeLost {
			return workErr
		}
	}
}

// Campaign waits until it is the leader, and then publishes value. The leadership is renewed until
// [Leadership.Resign] is called. Prefer [Client.Lead], which also campaigns again after a loss.
//
// Without [MaxWait] or [NoWait], Campaign outlasts every outage, and fails only if ctx ends or the
// request can never succeed.
func (c *Client) Campaign(ctx context.Context, name, value string, options ...Option) (*Leadership, error) {
	o := c.readOptions(options)
	o.campaign = &value
	lock, err := c.acquire(ctx, name, o)
	if err != nil {
		return nil, err
	}
	return &Leadership{lock}, nil
}

// Proclaim replaces the value of the election. The error matches [ErrLost] if the term has ended.
func (l *Leadership) Proclaim(ctx context.Context, value string) error {
	if err := l.check(); err != nil {
		return err
	}
	if err := checkUTF8("value", value); err != nil {
		return err
	}
	c := l.client
	var result wire.ProclaimResponse
	message := wire.ProclaimRequest{Namespace: c.namespace, Resource: l.resource, LeaseID: l.leaseID, Value: value}
	err := c.run(ctx, func(ctx context.Context) *Error {
		return c.send(ctx, newCall(c, "elections/proclaim", message, &result))
	})
	if err != nil || result.Proclaimed {
		return err.orNil()
	}
	c.mu.Lock()
	defer c.unlock()
	l.lose(c.now(), causeOfEnd(result.Cause))
	return l.err
}

// Resign ends the term. It is the same as [Lock.Release].
func (l *Leadership) Resign(ctx context.Context) error { return l.Release(ctx) }

// Leader returns the current leader of an election.
func (c *Client) Leader(ctx context.Context, name string) (Leader, error) {
	var result wire.LeaderResponse
	err := query(ctx, c, "elections/leader", name, wire.LeaderRequest{Namespace: c.namespace, Resource: name}, &result)
	if err != nil {
		return Leader{}, err
	}
	return leaderOf(result), nil
}

func leaderOf(r wire.LeaderResponse) Leader {
	return Leader{Vacant: r.Vacant, Value: r.Value, Token: r.FencingToken, Owner: r.Owner, Since: valueOf(r.Since)}
}
