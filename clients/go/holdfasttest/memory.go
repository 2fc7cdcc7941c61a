// Package holdfasttest helps to test programs that use Holdfast. [MemoryService] needs no server, and
// lets a test control time and failures. [StartServer] runs a real one.
//
//	service := holdfasttest.NewMemoryService(t)
//	client := service.Client(holdfast.Config{})
package holdfasttest

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"example.com/holdfast"
	"example.com/holdfast/internal/bridge"
	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// never is a time that the service's clock does not reach.
const never time.Duration = math.MaxInt64

// epoch is the wall-clock time at which every service starts.
var epoch = time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)

// MemoryService is a small model of the service. Its clients are ordinary clients that reach it
// without a socket, and they compete with each other. It is safe for concurrent use.
//
// It has locks, sessions, elections, watches, jobs that run once, and the pools of
// [MemoryService.SetPool]. Every namespace exists, and has neither a lock-delay nor limits on its
// size. What the model lacks fails with [holdfast.ErrUnsupported]. Its wall clock starts at
// 2030-01-01T00:00:00Z, and then runs normally.
type MemoryService struct {
	t       testing.TB
	started time.Time

	// mu guards the fields below. Use enter and leave.
	mu       sync.Mutex
	skipped  time.Duration
	down     bool
	timer    *time.Timer // It fires at the next deadline.
	controls []bridge.Control

	token    uint64
	locks    []*lock
	byName   map[lockID]*lock
	requests map[string]*request // The ID of a request is also that of its lease.
	sessions map[string]*session
	pools    map[string]*pool
	log      []entry
	changed  chan struct{} // It is closed and replaced when streams may have something to deliver.
}

// NewMemoryService returns an empty service that lives as long as a test.
func NewMemoryService(t testing.TB) *MemoryService {
	return &MemoryService{
		t:        t,
		started:  time.Now(),
		byName:   map[lockID]*lock{},
		requests: map[string]*request{},
		sessions: map[string]*session{},
		pools:    map[string]*pool{},
		log:      make([]entry, 1), // Streams cannot resume at position 0.
		changed:  make(chan struct{}),
	}
}

// Client returns a new client of the service, which is closed at the end of the test. It uses Namespace,
// Owner, Timeout and Hooks of the configuration, and ignores the other fields and the environment.
func (s *MemoryService) Client(config holdfast.Config) *holdfast.Client {
	s.t.Helper()
	created, control, err := bridge.NewMemoryClient(holdfast.Config{
		Endpoints: []string{"memory:7420"},
		Namespace: config.Namespace,
		Owner:     config.Owner,
		Timeout:   config.Timeout,
		Hooks:     config.Hooks,
	}, transport{s, config.Namespace})
	client := adoptClient(s.t, created, err)
	s.enter()
	defer s.leave()
	s.controls = append(s.controls, control)
	return client
}

// Lose ends the leases of a lock or a leadership, in every namespace. When it returns, each holder has
// been told of the loss, whose cause is BROKEN. The next waiter gets the lock only after that.
// It fails if nobody holds the lock.
func (s *MemoryService) Lose(name string) error {
	s.enter()
	defer s.leave()
	err := fmt.Errorf("holdfasttest: nobody holds lock %q", name)
	for _, l := range s.locks {
		if l.name != lockname.Escape(name) {
			continue
		}
		for _, holder := range l.holders {
			for _, control := range s.controls {
				control.Break(holder.RequestID)
			}
			s.removeHolder(holder, wire.CauseBroken)
			err = nil
		}
		s.handOver(l)
	}
	return err
}

// Advance moves the time of the service and its clients forward at once. Buckets refill, turns come,
// periods pass, waits time out, and maximum holds end. A holder keeps its lock unless the service is
// unavailable. Contexts and timers of the program do not notice. It panics if d is negative.
func (s *MemoryService) Advance(d time.Duration) {
	if d < 0 {
		panic(fmt.Sprintf("holdfasttest: cannot advance by %v, because time does not go back", d))
	}
	s.enter()
	defer s.leave()
	if s.down {
		for _, control := range s.controls {
			control.SkipOutage(d)
		}
	} else {
		s.renewDuring(d)
	}
	s.skipped += d
}

// SetAvailable begins or ends an outage. During an outage, a call fails with [holdfast.ErrUnavailable]
// as soon as it has no wait left, so pass [holdfast.NoWait] to see a lock fail at once. Waiters keep
// their places, and leases are lost when their time has passed.
func (s *MemoryService) SetAvailable(available bool) {
	s.enter()
	defer s.leave()
	wasDown := s.down
	if s.down = !available; wasDown && available {
		s.renewDuring(0)
		for _, l := range s.locks {
			s.handOver(l)
		}
		s.wakeStreams()
	}
}

// renewDuring stands for all the renewals that the clients send within the next d.
func (s *MemoryService) renewDuring(d time.Duration) {
	stopped := map[string]time.Duration{}
	for _, control := range s.controls {
		for id, renewedFor := range control.Skip(d) {
			stopped[id] = renewedFor
		}
	}
	extend := func(id string, deadline *time.Duration, ttl time.Duration) {
		if renewedFor, stops := stopped[id]; !stops {
			*deadline = s.now() + d + ttl
		} else if renewedFor > 0 {
			// The last renewal is up to a third of the TTL before the client stops.
			*deadline = s.now() + renewedFor + ttl*2/3
		}
	}
	for _, l := range s.locks {
		for _, r := range l.holders {
			if r.session == nil {
				extend(r.RequestID, &r.deadline, r.ttl)
			}
		}
	}
	for id, session := range s.sessions {
		extend(id, &session.deadline, session.ttl)
	}
}

func (s *MemoryService) now() time.Duration { return time.Since(s.started) + s.skipped }

func wallTime(at time.Duration) *time.Time {
	t := epoch.Add(at)
	return &t
}

// enter locks the service, and brings it up to date.
func (s *MemoryService) enter() {
	s.mu.Lock()
	s.processDeadlines()
}

// leave sets the timer, and unlocks the service.
func (s *MemoryService) leave() {
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
	if next := s.processDeadlines(); next != never {
		s.timer = time.AfterFunc(next-s.now(), func() {
			s.enter()
			s.leave()
		})
	}
}

// processDeadlines ends the overdue leases, sessions and waits, in the order in which a service
// would have ended them in real time. It returns the next deadline.
func (s *MemoryService) processDeadlines() time.Duration {
	for {
		next := never
		var first interface{ expire(*MemoryService) }
		for _, l := range s.locks {
			for _, r := range l.requests() {
				if r.deadline < next {
					next, first = r.deadline, r
				}
			}
		}
		for _, session := range s.sessions {
			if session.ended == "" && session.deadline < next {
				next, first = session.deadline, session
			}
		}
		if next > s.now() {
			return next
		}
		first.expire(s)
	}
}
