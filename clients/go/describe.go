package holdfast

import (
	"context"
	"time"

	"example.com/holdfast/internal/wire"
)

// Description is the state of a lock. It may be out of date when it arrives, so it never proves
// that a lock is held.
type Description struct {
	// Name is the lock's name in its readable spelling.
	Name string
	// Holder is nil if the lock is not held. Of a shared lock, it is the oldest holder.
	Holder *Holder
	// Holders lists the oldest 100 holders of a shared lock. It is empty for any other lock.
	Holders []Holder
	// Sharing is nil unless the lock is shared.
	Sharing *Sharing
	// DelayLeft is the rest of the lock-delay, during which the lock is neither held nor granted.
	DelayLeft time.Duration
	// Queue lists the first 100 waiters in order.
	Queue []Waiter
	// QueueLength is the number of all waiters.
	QueueLength int
	// Transitions lists the last 16 grants and ends of leases, with the newest first.
	Transitions []Transition
	// Value is the value of an election.
	Value string
	// Fenced is true if the namespace declares that its resources check fencing tokens.
	Fenced bool
	// Index is the log position of this state. Pass it to [AfterIndex] to watch all later changes.
	Index uint64
}

// Holder describes who holds a lock.
type Holder struct {
	// Owner is the holder's own description of itself.
	Owner string
	// Principal is the identity with which the holder authenticated.
	Principal string
	// Token is the holder's fencing token.
	Token uint64
	// HeldFor is the time since the grant.
	HeldFor time.Duration
	// LeaseLeft is the time until the lease ends unless it is renewed.
	LeaseLeft time.Duration
	// Provisional is true if the holder has not confirmed its grant yet.
	Provisional bool
	// Revoking is true if an administrator is breaking the lock.
	Revoking bool
	// Session is the fingerprint of the holder's session, or "" if it has none.
	Session string
	// Metadata is what the holder attached with [Metadata].
	Metadata map[string]string
	// Share is nil for an exclusive holder.
	Share *Share
}

// Waiter describes a client in a lock's queue.
type Waiter struct {
	// Owner and Principal have the same meaning as in [Holder].
	Owner, Principal string
	// WaitingFor is the time since the waiter joined the queue.
	WaitingFor time.Duration
	// Detached is true if the waiter has lost its connection.
	Detached bool
	// Share is nil for an exclusive waiter.
	Share *Share
	// BlocksQueue is true for the first attached waiter. Nobody behind it is served before it.
	BlocksQueue bool
}

// Transition is the grant or the end of a lease.
type Transition struct {
	// Cause says what happened, such as "ACQUIRED" or "EXPIRED".
	Cause string
	// Token is the fencing token of the lease.
	Token uint64
	// Owner is the owner of the lease.
	Owner string
	// Reason is what an administrator gave as the reason for breaking the lock.
	Reason string
	// At is the server's wall-clock time.
	At time.Time
	// Holders is the number of shared holders after the grant or the end of a shared lease.
	Holders int
}

// Describe returns the holders, the queue and the recent history of a lock.
func (c *Client) Describe(ctx context.Context, name string) (Description, error) {
	var r wire.DescribeResponse
	if err := query(ctx, c, "locks/describe", name, wire.DescribeRequest{Namespace: c.namespace, Resource: name}, &r); err != nil {
		return Description{}, err
	}
	d := Description{
		Name:        r.Name,
		Holder:      holderOf(r.Holder),
		Sharing:     sharingOf(r.Sharing),
		DelayLeft:   time.Duration(r.DelayLeft),
		QueueLength: int(r.QueueLength),
		Value:       r.Value,
		Fenced:      r.Guarantee == wire.GuaranteeFenced,
		Index:       r.Index,
	}
	for _, h := range r.Holders {
		d.Holders = append(d.Holders, valueOf(holderOf(h)))
	}
	for _, w := range r.Queue {
		d.Queue = append(d.Queue, Waiter{
			Owner: w.Owner, Principal: w.Principal, WaitingFor: time.Duration(w.WaitingFor), Detached: w.Detached,
			Share: shareOf(w.Shared, nil), BlocksQueue: w.BlocksQueue,
		})
	}
	for _, t := range r.Transitions {
		d.Transitions = append(d.Transitions, Transition{
			Cause: string(t.Cause), Token: t.FencingToken, Owner: t.Owner, Reason: t.Reason, At: valueOf(t.At),
			Holders: int(valueOf(t.Holders)),
		})
	}
	return d, nil
}

// query sends a request that only reads the state of a lock.
func query[T any](ctx context.Context, c *Client, operation, name string, message any, result *T) *Error {
	if err := checkUTF8("resource", name); err != nil {
		return err
	}
	return c.run(ctx, func(ctx context.Context) *Error {
		call := newCall(c, operation, message, result)
		call.repetition = readOnly
		return c.send(ctx, call)
	})
}

func holderOf(h *wire.Holder) *Holder {
	if h == nil {
		return nil
	}
	return &Holder{
		Owner:       h.Owner,
		Principal:   h.Principal,
		Token:       h.FencingToken,
		HeldFor:     time.Duration(h.HeldFor),
		LeaseLeft:   time.Duration(h.LeaseLeft),
		Provisional: h.Provisional,
		Revoking:    h.Revoking,
		Session:     h.OnSessionFP,
		Metadata:    h.Metadata,
		Share:       shareOf(h.Shared, h.Slot),
	}
}

func optionalCause(cause wire.Cause) string {
	if cause == wire.CauseUnspecified {
		return ""
	}
	return string(cause)
}

// valueOf returns an optional field of a message, or the zero value if it is absent.
func valueOf[T any](field *T) (value T) {
	if field != nil {
		value = *field
	}
	return value
}
