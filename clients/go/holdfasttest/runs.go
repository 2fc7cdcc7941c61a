package holdfasttest

import (
	"fmt"
	"time"

	"example.com/holdfast/internal/wire"
)

const (
	day         = 24 * time.Hour
	maxPeriod   = 366 * day
	maxRemember = 3650 * day
	// A period begins this much early, or half of its length if that is less.
	earlyStart = 30 * time.Second
)

// run is the record of a job's success.
type run struct {
	done      wire.CheckRunResponseDone
	forgetsAt time.Duration
}

func (s *MemoryService) checkRun(m wire.CheckRunRequest) any {
	problem := firstProblem(checkName(m.Resource), checkText("key", m.Key, len(m.Key), 0, 256),
		checkDuration("period", m.Period, maxPeriod), checkDuration("remember", m.Remember, maxRemember))
	if problem != nil {
		return problem
	}
	due := wire.CheckRunResponseDue{Key: m.Key, Remember: m.Remember}
	if m.Period != 0 {
		due.Key, due.Remember = periodKey(*wallTime(s.now()), time.Duration(m.Period)), 2*m.Period
	}
	for _, key := range []string{m.Key, due.Key} {
		if record := s.lock(m.Namespace, m.Resource).runs[key]; s.now() < record.forgetsAt {
			return wire.CheckRunResponse{Done: &record.done}
		}
	}
	return wire.CheckRunResponse{Due: &due}
}

func periodKey(now time.Time, period time.Duration) string {
	early, seconds := earlyStart, int64(period/time.Second)
	if period/2 < early {
		early = period / 2
	}
	start := time.Unix(now.Add(early).Unix()/seconds*seconds, 0)
	return fmt.Sprintf("%s/PT%dS", start.UTC().Format(time.RFC3339), seconds)
}

func (s *MemoryService) recordRun(m wire.RecordRunRequest) any {
	r, cause := s.lease(m.LeaseID)
	if r != nil {
		done := wire.CheckRunResponseDone{
			Key: m.Key, Owner: r.Owner, FencingToken: r.token, SucceededAt: wallTime(s.now()),
		}
		r.lock.runs[m.Key] = run{done: done, forgetsAt: s.now() + time.Duration(m.Remember)}
	}
	return wire.RecordRunResponse{Recorded: r != nil, Cause: cause}
}
