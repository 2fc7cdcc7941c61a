package holdfasttest

import (
	"fmt"
	"time"

	"example.com/holdfast/internal/wire"
)

type session struct {
	fingerprint string
	ttl         time.Duration
	deadline    time.Duration
	ended       wire.Cause // It is set when the session has ended.
}

func (e *session) expire(s *MemoryService) { s.endSession(e, wire.CauseSessionExpired) }

// sessionConflict returns why a new request is refused because of its session, or "".
func (r *request) sessionConflict() wire.RefusalCode {
	switch {
	case r.session == nil:
		return ""
	case r.session.ended != "":
		return wire.RefusalCodeSessionEnded
	}
	// A session may have several claims on a lock only if all of them are shared (rule H9).
	conflicts := func(others []*request) bool {
		for _, other := range others {
			if other.session == r.session && (r.share == nil || other.share == nil) {
				return true
			}
		}
		return false
	}
	switch {
	case conflicts(r.lock.holders):
		return wire.RefusalCodeAlreadyHeld
	case conflicts(r.lock.queue):
		return wire.RefusalCodeAlreadyWaiting
	}
	return ""
}

func (s *MemoryService) openSession(m wire.OpenSessionRequest) any {
	if problem := firstProblem(checkOwner(m.Owner), checkDuration("ttl", m.TTL, maxTTL)); problem != nil {
		return problem
	}
	ttl, fingerprint := ttlOf(m.TTL), fmt.Sprintf("%012x", len(s.sessions)+1)
	s.sessions[m.RequestID] = &session{fingerprint: fingerprint, ttl: ttl, deadline: s.now() + ttl}
	return wire.OpenSessionResponse{Opened: &wire.OpenSessionResponseOpened{
		SessionID: m.RequestID, SessionFP: fingerprint, TTL: wire.Duration(ttl), Remaining: wire.Duration(ttl),
	}}
}

func (s *MemoryService) keepAlive(m wire.KeepAliveRequest) any {
	e := s.sessions[m.SessionID]
	if e.ended != "" {
		return wire.KeepAliveResponse{Cause: e.ended}
	}
	e.deadline = s.now() + e.ttl
	return wire.KeepAliveResponse{Alive: true, Remaining: wire.Duration(e.ttl)}
}

func (s *MemoryService) closeSession(m wire.CloseSessionRequest) any {
	e := s.sessions[m.SessionID]
	if e.ended == "" {
		s.endSession(e, wire.CauseSessionClosed)
	}
	return wire.CloseSessionResponse{Closed: e.ended == wire.CauseSessionClosed, Cause: e.ended}
}

func (s *MemoryService) endSession(e *session, cause wire.Cause) {
	e.ended = cause
	for _, l := range s.locks {
		for _, r := range l.requests() {
			switch {
			case r.session != e:
			case r.token != 0:
				s.endLease(r, cause)
			default:
				s.removeWaiter(r, wire.RefusalCodeSessionEnded, cause)
			}
		}
	}
}
