package holdfasttest

import (
	"fmt"
	"regexp"
	"time"
	_ "time/tzdata" // A test may run in a container without zone files.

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

// checkRun takes only a key, because the client sends a period only to checkPeriod.
func (s *MemoryService) checkRun(m wire.CheckRunRequest) any {
	problem := firstProblem(checkName(m.Resource), checkText("key", m.Key, len(m.Key), 1, 256),
		checkDuration("remember", m.Remember, maxRemember))
	if problem != nil {
		return problem
	}
	return s.findRun(m.Namespace, m.Resource, wire.CheckRunResponseDue{Key: m.Key, Remember: m.Remember})
}

func (s *MemoryService) findRun(namespace, resource string, due wire.CheckRunResponseDue) wire.CheckRunResponse {
	if record := s.lock(namespace, resource).runs[due.Key]; s.now() < record.forgetsAt {
		return wire.CheckRunResponse{Done: &record.done}
	}
	return wire.CheckRunResponse{Due: &due}
}

func (s *MemoryService) checkPeriod(m wire.CheckPeriodRequest) any {
	if problem := firstProblem(checkName(m.Resource), checkDuration("period", m.Period, maxPeriod)); problem != nil {
		return problem
	}
	now, length, lead := *wallTime(s.now()), time.Duration(m.Period), earlyStart
	if m.Calendar == "" && length/2 < lead {
		lead = length / 2
	}
	at := now.Add(lead - time.Duration(m.Elapsed))
	var p period
	if m.Calendar == "" {
		p = fixedPeriod(at, length)
	} else if zone, err := time.LoadLocation(m.TimeZone); err == nil && isZoneName(m.TimeZone) {
		p = calendarPeriod(at.In(zone), m.Calendar)
	} else {
		return invalid("time_zone", "a name such as Europe/London", "%q is unknown", m.TimeZone)
	}
	remember := p.endOfNext.Sub(p.start)
	timeLeft := p.endOfNext.Sub(now) - lead - remember/20
	response := s.findRun(m.Namespace, m.Resource,
		wire.CheckRunResponseDue{Key: p.key, Remember: wire.Duration(remember), TimeLeft: wire.Duration(timeLeft)})
	if response.Done == nil && timeLeft <= 0 {
		return wire.CheckRunResponse{Missed: &wire.CheckRunResponseMissed{Key: p.key}}
	}
	return response
}

var zonePattern = regexp.MustCompile(`^[A-Z][^/]*(/[A-Z][^/]*)*$`)

// isZoneName excludes the names that Go accepts, but whose meaning differs between machines.
func isZoneName(name string) bool { return name != "Local" && zonePattern.MatchString(name) }

type period struct {
	key              string
	start, endOfNext time.Time
}

func fixedPeriod(at time.Time, length time.Duration) period {
	seconds := int64(length / time.Second)
	start := time.Unix(at.Unix()/seconds*seconds, 0).UTC()
	return period{fmt.Sprintf("%s/PT%dS", start.Format(time.RFC3339), seconds), start, start.Add(2 * length)}
}

func calendarPeriod(at time.Time, calendar wire.CheckPeriodRequestCalendar) period {
	year, month, date := at.Date()
	startOf := func(month time.Month, date int) time.Time {
		start := time.Date(year, month, date, 0, 0, 0, 0, at.Location())
		if start.Hour() == 23 {
			// Summer time has skipped midnight, so the day begins at that change.
			_, start = start.ZoneBounds()
		}
		return start
	}
	switch calendar {
	case wire.CheckPeriodRequestCalendarWeek:
		isoYear, week := at.ISOWeek()
		monday := date - (int(at.Weekday())+6)%7
		return period{fmt.Sprintf("%d-W%02d", isoYear, week), startOf(month, monday), startOf(month, monday+14)}
	case wire.CheckPeriodRequestCalendarMonth:
		return period{at.Format("2006-01"), startOf(month, 1), startOf(month+2, 1)}
	}
	return period{at.Format("2006-01-02"), startOf(month, date), startOf(month, date+2)}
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
