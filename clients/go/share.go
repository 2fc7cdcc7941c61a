package holdfast

import (
	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

const maxLimit = 1_000_000

// Shared lets other shared holders hold the lock at the same time. An exclusive request waits for
// all of them, and later shared requests wait behind it. Elections and [Client.RunOnce] are always
// exclusive.
func Shared() Option { return func(o *options) { o.mode.shared = true } }

// Limit makes the lock a semaphore: at most this many permits are in use while the caller holds it.
// The limit is from 1 to 1,000,000, and implies [Shared].
func Limit(limit int) Option {
	return func(o *options) { o.mode.shared, o.mode.limit = true, &limit }
}

// Permits sets how many permits of the [Limit] the caller uses. The default is 1.
func Permits(permits int) Option {
	return func(o *options) { o.mode.shared, o.mode.permits = true, &permits }
}

// LockItem is one lock of [Client.LockItems]. With only a name, it is exclusive.
type LockItem struct {
	// Name is the name of the lock.
	Name string
	// Shared has the meaning of the option [Shared].
	Shared bool
	// Limit and Permits have the meaning of those options. They are not set if they are 0.
	Limit, Permits int
}

// Share describes how one holder or waiter shares a lock.
type Share struct {
	// Limit is the most permits that may be in use while it holds the lock, or 0 for no limit.
	Limit int
	// Permits is the number of permits that it uses.
	Permits int
	// Generation is the token in a holder's fence. It is not set for a waiter or in an event.
	Generation uint64
	// Slot is the holder's slot, if HasSlot is true.
	Slot    int
	HasSlot bool
}

// Sharing is the state of a lock that has shared holders, or lock-delays after them.
type Sharing struct {
	// Holders is the number of current holders.
	Holders int
	// DelayedHolds have expired, and keep their permits and slots for the lock-delay.
	DelayedHolds int
	// PermitsInUse includes the permits of the delayed holds.
	PermitsInUse int
	// Limit is the lowest limit of all these holds, or 0 if none has a limit.
	Limit int
}

// Shared reports whether the lock was acquired with [Shared] or [Limit].
func (l *Lock) Shared() bool { return l.share != nil }

// Slot returns a number from 0 and below the [Limit], which no other holder has at the same time.
// Only a holder with a limit and one permit has a slot.
func (l *Lock) Slot() (slot int, ok bool) {
	if l.share == nil {
		return 0, false
	}
	return l.share.Slot, l.share.HasSlot
}

// SlotFence returns the holder's own token and its slot, such as "42@gpus/3", for a guard of the
// thing that the slot stands for. It returns "" without a slot.
func (l *Lock) SlotFence() string { return l.slotFence }

// SlotFences returns the fences of the slots 0 to count-1 with the token of this exclusive lock, such
// as "42@gpus/0". Guards compare names exactly, so to pause a semaphore whose resources are guarded
// by slot, present each fence to its guard before the work begins. The count is from 1 to 1,000,000.
func (l *Lock) SlotFences(count int) ([]string, error) {
	if count < 1 || count > maxLimit {
		return nil, invalidArgument("count", "1 to 1000000", "count is %d", count)
	}
	if l.Shared() {
		return nil, invalidArgument("shared", "an exclusive lock", "a shared holder cannot fence the slots of others")
	}
	fences := make([]string, count)
	for slot := range fences {
		fences[slot] = lockname.SlotFence(l.token, l.name, slot)
	}
	return fences, nil
}

// mode is how a lock is requested. The zero value is exclusive, and nil stands for an absent option.
type mode struct {
	shared         bool
	limit, permits *int
}

func (item LockItem) mode() mode {
	o := options{mode: mode{shared: item.Shared}}
	if item.Limit != 0 {
		Limit(item.Limit)(&o)
	}
	if item.Permits != 0 {
		Permits(item.Permits)(&o)
	}
	return o.mode
}

func (m mode) check() *Error {
	switch {
	case m.limit != nil && (*m.limit < 1 || *m.limit > maxLimit):
		return invalidArgument("limit", "1 to 1000000", "limit is %d", *m.limit)
	case m.permits == nil:
		return nil
	case m.limit == nil:
		return invalidArgument("permits", "absent without a limit", "permits needs a limit")
	case *m.permits < 1 || *m.permits > *m.limit:
		return invalidArgument("permits", "1 to the limit", "permits is %d, and the limit is %d", *m.permits, *m.limit)
	}
	return nil
}

// checkExclusive rejects the options of a shared lock for something that cannot be shared.
func (m mode) checkExclusive(what string) *Error {
	if !m.shared {
		return nil
	}
	return invalidArgument("options", "no Shared, Limit or Permits", "%s cannot be shared", what)
}

// stronger returns the mode that satisfies both. Its permits may exceed its limit.
func (m mode) stronger(other mode) mode {
	if !m.shared || !other.shared {
		return mode{}
	}
	if m.limit == nil || other.limit != nil && *other.limit < *m.limit {
		m.limit = other.limit
	}
	if m.permits == nil || other.permits != nil && *other.permits > *m.permits {
		m.permits = other.permits
	}
	return m
}

// sharedRequest returns the message that asks for a lock in this mode, which must be valid.
func (m mode) sharedRequest(r *wire.AcquireRequest) *wire.AcquireSharedRequest {
	optional := func(value *int) *uint32 {
		if value == nil {
			return nil
		}
		converted := uint32(*value)
		return &converted
	}
	return &wire.AcquireSharedRequest{
		Namespace: r.Namespace, Resource: r.Resource, RequestID: r.RequestID, Owner: r.Owner, TTL: r.TTL,
		SessionID: r.SessionID, Wait: r.Wait, Metadata: r.Metadata, Client: r.Client,
		Limit: optional(m.limit), Permits: optional(m.permits),
	}
}

func shareOf(s *wire.Share, slot *uint32) *Share {
	if s == nil {
		return nil
	}
	return &Share{
		Limit: int(s.Limit), Permits: int(s.Permits), Generation: s.Generation,
		Slot: int(valueOf(slot)), HasSlot: slot != nil,
	}
}

func sharingOf(s *wire.Sharing) *Sharing {
	if s == nil {
		return nil
	}
	return &Sharing{
		Holders: int(s.Holders), DelayedHolds: int(s.DelayedHolds), PermitsInUse: int(s.PermitsInUse), Limit: int(s.Limit),
	}
}
