package holdfasttest

import (
	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// A description lists at most this many waiters and transitions.
const maxWaiters, maxTransitions = 100, 16

func (s *MemoryService) describe(m wire.DescribeRequest) any {
	if problem := checkName(m.Resource); problem != nil {
		return problem
	}
	l := s.lock(m.Namespace, m.Resource)
	response := wire.DescribeResponse{
		Resource: l.name, Name: lockname.Readable(l.name), Holder: s.holderOf(l),
		QueueLength: uint32(len(l.queue)), Value: s.leaderOf(l).Value, Index: s.index(),
	}
	for i := 0; i < len(l.queue) && i < maxWaiters; i++ {
		waiter := &wire.Waiter{Owner: l.queue[i].Owner, WaitingFor: wire.Duration(s.now() - l.queue[i].since)}
		response.Queue = append(response.Queue, waiter)
	}
	for i := len(s.log) - 1; i >= 0 && len(response.Transitions) < maxTransitions; i-- {
		e := s.log[i]
		if e.lock == l && (e.Kind == wire.WatchEventKindGranted || e.Kind == wire.WatchEventKindEnded) {
			transition := &wire.Transition{At: e.At, Cause: e.Cause, FencingToken: e.FencingToken, Owner: e.Owner}
			response.Transitions = append(response.Transitions, transition)
		}
	}
	return response
}

func (s *MemoryService) holderOf(l *lock) *wire.Holder {
	r := l.holder
	if r == nil {
		return nil
	}
	holder := &wire.Holder{
		Owner: r.Owner, FencingToken: r.token, Provisional: r.provisional, Metadata: r.Metadata,
		HeldFor: wire.Duration(s.now() - r.since), LeaseLeft: s.remaining(r),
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
	r := l.holder
	if r == nil {
		return wire.LeaderResponse{Vacant: true, Index: s.index()}
	}
	return wire.LeaderResponse{
		Value: r.value, FencingToken: r.token, Owner: r.Owner, Since: wallTime(r.since), Index: s.index(),
	}
}
