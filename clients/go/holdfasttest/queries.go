package holdfasttest

import (
	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// A description lists at most this many holders, waiters and transitions.
const maxHolders, maxWaiters, maxTransitions = 100, 100, 16

func (s *MemoryService) describe(m wire.DescribeRequest) any {
	if problem := checkName(m.Resource); problem != nil {
		return problem
	}
	l := s.lock(m.Namespace, m.Resource)
	response := wire.DescribeResponse{
		Resource: l.name, Name: lockname.Readable(l.name), Holder: s.oldestHolder(l), Sharing: l.sharing(),
		QueueLength: uint32(len(l.queue)), Value: s.leaderOf(l).Value, Index: s.index(),
		State: wire.DescribeResponseStateFree,
	}
	if response.Holder != nil {
		response.State = wire.DescribeResponseStateTaken
	}
	for i := 0; response.Sharing != nil && i < len(l.holders) && i < maxHolders; i++ {
		response.Holders = append(response.Holders, s.holderOf(l.holders[i]))
	}
	for i := 0; i < len(l.queue) && i < maxWaiters; i++ {
		waiter := &wire.Waiter{
			Owner: l.queue[i].Owner, WaitingFor: wire.Duration(s.now() - l.queue[i].since),
			Shared: l.queue[i].share, BlocksQueue: i == 0,
		}
		response.Queue = append(response.Queue, waiter)
	}
	for i := len(s.log) - 1; i >= 0 && len(response.Transitions) < maxTransitions; i-- {
		e := s.log[i]
		if e.lock == l && (e.Kind == wire.WatchEventKindGranted || e.Kind == wire.WatchEventKindEnded) {
			transition := &wire.Transition{
				At: e.At, Cause: e.Cause, FencingToken: e.FencingToken, Owner: e.Owner, Holders: e.Holders,
			}
			response.Transitions = append(response.Transitions, transition)
		}
	}
	return response
}

func (s *MemoryService) oldestHolder(l *lock) *wire.Holder {
	if len(l.holders) == 0 {
		return nil
	}
	return s.holderOf(l.holders[0])
}

func (s *MemoryService) holderOf(r *request) *wire.Holder {
	holder := &wire.Holder{
		Owner: r.Owner, FencingToken: r.token, Provisional: r.provisional, Metadata: r.Metadata,
		HeldFor: wire.Duration(s.now() - r.since), LeaseLeft: s.remaining(r), Shared: r.heldShare(), Slot: r.slot,
	}
	if r.session != nil {
		holder.OnSessionFP = r.session.fingerprint
	}
	return holder
}

func (s *MemoryService) leader(m wire.LeaderRequest) any {
	if problem := checkName(m.Resource); problem != nil {
		return problem
	}
	return s.leaderOf(s.lock(m.Namespace, m.Resource))
}

func (s *MemoryService) leaderOf(l *lock) wire.LeaderResponse {
	if len(l.holders) == 0 || l.holders[0].share != nil {
		return wire.LeaderResponse{Vacant: true, Index: s.index()}
	}
	r := l.holders[0]
	return wire.LeaderResponse{
		Value: r.value, FencingToken: r.token, Owner: r.Owner, Since: wallTime(r.since), Index: s.index(),
	}
}
