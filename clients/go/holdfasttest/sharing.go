package holdfasttest

import (
	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// acquireShared does not check the limit and the permits, because every client has done so.
func (s *MemoryService) acquireShared(m wire.AcquireSharedRequest) any {
	share := &wire.Share{Permits: 1}
	if m.Limit != nil {
		share.Limit = *m.Limit
	}
	if m.Permits != nil {
		share.Permits = *m.Permits
	}
	return s.submit(wire.AcquireRequest{
		Namespace: m.Namespace, Resource: m.Resource, RequestID: m.RequestID, Owner: m.Owner, TTL: m.TTL,
		SessionID: m.SessionID, Wait: m.Wait, Metadata: m.Metadata,
	}, "", share)
}

// sharing returns nil unless the lock has shared holders.
func (l *lock) sharing() *wire.Sharing {
	if len(l.holders) == 0 || l.holders[0].share == nil {
		return nil
	}
	sharing := &wire.Sharing{Holders: uint32(len(l.holders))}
	for _, holder := range l.holders {
		sharing.PermitsInUse += holder.share.Permits
		if limit := holder.share.Limit; limit != 0 && (sharing.Limit == 0 || limit < sharing.Limit) {
			sharing.Limit = limit
		}
	}
	return sharing
}

// fits reports whether a request can hold its lock beside the current holders (rules H1 and H2).
func (r *request) fits() bool {
	sharing := r.lock.sharing()
	if r.share == nil || sharing == nil {
		return len(r.lock.holders) == 0
	}
	isWithin := func(limit uint32) bool { return limit == 0 || sharing.PermitsInUse+r.share.Permits <= limit }
	return isWithin(r.share.Limit) && isWithin(sharing.Limit)
}

// allot gives a shared request that is about to hold its lock a generation and a slot (rules H7 and H8).
func (r *request) allot() {
	r.generation = r.token
	taken := map[uint32]bool{}
	for _, holder := range r.lock.holders {
		r.generation = holder.generation
		if holder.slot != nil {
			taken[*holder.slot] = true
		}
	}
	if r.share.Limit != 0 && r.share.Permits == 1 {
		r.slot = new(uint32)
		for taken[*r.slot] {
			*r.slot++
		}
	}
}

// fenceToken returns the token that guards see.
func (r *request) fenceToken() uint64 {
	if r.share != nil {
		return r.generation
	}
	return r.token
}

// heldShare returns the share of a holder with its generation, or nil for an exclusive holder.
func (r *request) heldShare() *wire.Share {
	if r.share == nil {
		return nil
	}
	return &wire.Share{Limit: r.share.Limit, Permits: r.share.Permits, Generation: r.generation}
}

func (r *request) slotFence() *string {
	if r.slot == nil {
		return nil
	}
	fence := lockname.SlotFence(r.token, r.lock.name, int(*r.slot))
	return &fence
}
