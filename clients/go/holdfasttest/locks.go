package holdfasttest

import (
	"fmt"
	"time"

	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// A namespace has these settings unless they were changed.
const (
	defaultTTL = 30 * time.Second
	maxTTL     = 10 * time.Minute
)

// lockID holds the escaped form of a name.
type lockID struct{ namespace, name string }

func idOf(namespace, resource string) lockID {
	return lockID{orDefault(namespace), lockname.Escape(resource)}
}

func orDefault(namespace string) string {
	if namespace == "" {
		return "default"
	}
	return namespace
}

type lock struct {
	lockID
	holders []*request // The oldest is first.
	queue   []*request
	runs    map[string]run
}

// requests returns the waiters and the holders.
func (l *lock) requests() []*request {
	return append(append([]*request(nil), l.queue...), l.holders...)
}

func without(requests []*request, r *request) []*request {
	var rest []*request
	for _, other := range requests {
		if other != r {
			rest = append(rest, other)
		}
	}
	return rest
}

// request is an acquire or a campaign, from its arrival to the end of its lease.
type request struct {
	wire.AcquireRequest
	lock    *lock
	session *session // It is nil for a lease with a TTL of its own.
	ttl     time.Duration
	value   string
	share   *wire.Share // It is nil for an exclusive request.

	since       time.Duration // The start of the wait, and later of the lease.
	deadline    time.Duration // The end of the wait, and later of the lease.
	decided     chan struct{} // It is closed when token or refusal is set.
	token       uint64
	generation  uint64
	slot        *uint32
	refusal     *wire.Refusal
	provisional bool
	ended       wire.Cause // It is set when the lease has ended.
}

func (r *request) expire(s *MemoryService) {
	if r.token != 0 {
		s.endLease(r, wire.CauseExpired)
	} else {
		s.removeWaiter(r, wire.RefusalCodeWaitTimeout, wire.CauseWaitTimedOut)
	}
}

func (s *MemoryService) lock(namespace, resource string) *lock {
	id := idOf(namespace, resource)
	if s.byName[id] == nil {
		s.byName[id] = &lock{lockID: id, runs: map[string]run{}}
		s.locks = append(s.locks, s.byName[id])
	}
	return s.byName[id]
}

func (s *MemoryService) acquire(m wire.AcquireRequest) any {
	return s.submit(m, "", nil)
}

func (s *MemoryService) campaign(m wire.CampaignRequest) any {
	return s.submit(*m.Acquire, m.Value, nil)
}

func (s *MemoryService) submit(m wire.AcquireRequest, value string, share *wire.Share) any {
	problem := firstProblem(checkName(m.Resource), checkOwner(m.Owner), checkMetadata(m.Metadata), checkValue(value),
		checkDuration("ttl", m.TTL, maxTTL))
	if problem != nil {
		return problem
	}
	if repeated := s.requests[m.RequestID]; repeated != nil {
		return repeated
	}
	l := s.lock(m.Namespace, m.Resource)
	r := &request{
		AcquireRequest: m, lock: l, session: s.sessions[m.SessionID], ttl: ttlOf(m.TTL), value: value, share: share,
		since: s.now(), deadline: s.now() + time.Duration(m.Wait), decided: make(chan struct{}),
	}
	s.requests[m.RequestID] = r
	switch code := r.sessionConflict(); {
	case code != "":
		s.refuse(r, code, "")
	case len(l.queue) == 0 && r.fits():
		s.grant(r, wire.CauseAcquired)
	case m.Wait == 0:
		s.refuse(r, wire.RefusalCodeHeld, "")
	default:
		l.queue = append(l.queue, r)
		s.record(r, wire.WatchEventKindWaiting, "")
	}
	return r
}

func ttlOf(requested wire.Duration) time.Duration {
	if requested == 0 {
		return defaultTTL
	}
	return time.Duration(requested)
}

func (s *MemoryService) refuse(r *request, code wire.RefusalCode, cause wire.Cause) {
	r.refusal = &wire.Refusal{Code: code, Cause: cause, QueueLength: uint32(len(r.lock.queue))}
	if code == wire.RefusalCodeHeld || code == wire.RefusalCodeWaitTimeout || code == wire.RefusalCodeAlreadyHeld {
		r.refusal.Holder, r.refusal.Sharing = s.oldestHolder(r.lock), r.lock.sharing()
	}
	close(r.decided)
}

func (s *MemoryService) grant(r *request, cause wire.Cause) {
	s.token++
	r.token, r.since, r.deadline = s.token, s.now(), s.now()+r.ttl
	if r.share != nil {
		r.allot()
	}
	r.lock.holders = append(r.lock.holders, r)
	r.provisional = cause == wire.CauseHandedOver
	if r.session != nil {
		r.ttl, r.deadline = r.session.ttl, never
	}
	s.record(r, wire.WatchEventKindGranted, cause)
	close(r.decided)
}

// handOver serves the waiters up to the first that does not fit, or that is leaving with its session.
func (s *MemoryService) handOver(l *lock) {
	for len(l.queue) > 0 && !s.down {
		next := l.queue[0]
		if !next.fits() || next.session != nil && next.session.ended != "" {
			return
		}
		l.queue = l.queue[1:]
		s.grant(next, wire.CauseHandedOver)
	}
}

func (s *MemoryService) removeHolder(r *request, cause wire.Cause) {
	r.lock.holders, r.ended = without(r.lock.holders, r), cause
	s.record(r, wire.WatchEventKindEnded, cause)
}

func (s *MemoryService) endLease(r *request, cause wire.Cause) {
	s.removeHolder(r, cause)
	s.handOver(r.lock)
}

func (s *MemoryService) removeWaiter(r *request, code wire.RefusalCode, cause wire.Cause) {
	r.lock.queue = without(r.lock.queue, r)
	s.record(r, wire.WatchEventKindWaiterLeft, cause)
	s.refuse(r, code, cause)
	s.handOver(r.lock)
}

// outcome returns the response to a request that has been decided.
func (s *MemoryService) outcome(r *request) wire.AcquireResponse {
	s.enter()
	defer s.leave()
	name := r.lock.name
	response := wire.AcquireResponse{Resource: name, Name: lockname.Readable(name), RequestID: r.RequestID}
	switch {
	case r.refusal != nil:
		response.Refused = r.refusal
	case r.ended != "":
		response.Refused = &wire.Refusal{Code: wire.RefusalCodeEnded, Cause: r.ended}
	default:
		response.Granted = &wire.Grant{
			LeaseID: r.RequestID, FencingToken: r.token, Shared: r.heldShare(), Slot: r.slot,
			Fence: fmt.Sprintf("%d@%s", r.fenceToken(), lockname.InFence(name)), SlotFence: r.slotFence(),
			TTL: wire.Duration(r.ttl), Remaining: s.remaining(r), Provisional: r.provisional,
		}
	}
	return response
}

func (s *MemoryService) remaining(holder *request) wire.Duration {
	if holder.session != nil {
		return wire.Duration(holder.session.deadline - s.now())
	}
	return wire.Duration(holder.deadline - s.now())
}

// lease returns a lease that is held, or else nil and the cause of its end.
func (s *MemoryService) lease(id string) (*request, wire.Cause) {
	switch r := s.requests[id]; {
	case r == nil || r.token == 0:
		return nil, wire.CauseNeverHeld
	case r.ended != "":
		return nil, r.ended
	default:
		return r, ""
	}
}

func (s *MemoryService) renew(m wire.RenewRequest) any {
	r, cause := s.lease(m.LeaseID)
	if r == nil {
		return wire.RenewResponse{NotRenewed: &wire.RenewResponseNotRenewed{Cause: cause}}
	}
	if r.session == nil {
		r.deadline = s.now() + r.ttl
	}
	if r.provisional {
		r.provisional = false
		s.record(r, wire.WatchEventKindRenewedConfirmed, "")
	}
	return wire.RenewResponse{Renewed: &wire.RenewResponseRenewed{TTL: wire.Duration(r.ttl), Remaining: s.remaining(r)}}
}

func (s *MemoryService) release(m wire.ReleaseRequest) any {
	r, cause := s.lease(m.LeaseID)
	if r != nil {
		s.endLease(r, wire.CauseReleased)
	}
	return wire.ReleaseResponse{Released: r != nil || cause == wire.CauseReleased, Cause: cause}
}

// cancel also ends a confirmed grant, because a client cancels only what its caller has not got.
func (s *MemoryService) cancel(m wire.CancelRequest) any {
	switch r := s.requests[m.RequestID]; {
	case r == nil || r.refusal != nil || r.ended != "":
		return wire.CancelResponse{Outcome: wire.CancelResponseOutcomeAlreadyOver}
	case r.token != 0:
		s.endLease(r, wire.CauseCancelled)
		return wire.CancelResponse{Outcome: wire.CancelResponseOutcomeProvisionalReleased}
	default:
		s.removeWaiter(r, wire.RefusalCodeAcquireCancelled, wire.CauseCancelled)
		return wire.CancelResponse{Outcome: wire.CancelResponseOutcomeWaiterRemoved}
	}
}

func (s *MemoryService) proclaim(m wire.ProclaimRequest) any {
	if problem := checkValue(m.Value); problem != nil {
		return problem
	}
	r, cause := s.lease(m.LeaseID)
	if r != nil {
		r.value = m.Value
		s.record(r, wire.WatchEventKindProclaimed, "")
	}
	return wire.ProclaimResponse{Proclaimed: r != nil, Cause: cause}
}
