package holdfasttest

import (
	"testing"
	"time"

	"example.com/holdfast/internal/wire"
)

func TestCalendarPeriodsFollowTheClocksOfTheirZone(t *testing.T) {
	for _, c := range []struct {
		zone, at string
		calendar wire.CheckPeriodRequestCalendar
		key      string
		remember time.Duration
	}{
		{"Europe/London", "2030-03-30T12:00:00Z", "DAY", "2030-03-30", 47 * time.Hour},
		{"Europe/London", "2030-10-27T23:59:00Z", "WEEK", "2030-W43", 14*day + time.Hour},
		{"Asia/Tokyo", "2030-11-30T15:00:00Z", "MONTH", "2030-12", 62 * day},
		// Midnight is skipped on the first of these days, and repeated on the second.
		{"America/Havana", "2030-03-10T12:00:00Z", "DAY", "2030-03-10", 47 * time.Hour},
		{"America/Havana", "2030-11-03T12:00:00Z", "DAY", "2030-11-03", 49 * time.Hour},
	} {
		zone, err := time.LoadLocation(c.zone)
		expect(t, err, nil)
		at, err := time.Parse(time.RFC3339, c.at)
		expect(t, err, nil)
		if p := calendarPeriod(at.In(zone), c.calendar); p.key != c.key || p.endOfNext.Sub(p.start) != c.remember {
			t.Errorf("got %v for %v", p, c)
		}
	}
}

func TestPeriodThatIsTooLongAgoIsMissed(t *testing.T) {
	s := NewMemoryService(t)
	s.Advance(113*time.Minute + 30*time.Second) // This is two periods, less a twentieth of them and the lead.
	request := wire.CheckPeriodRequest{Resource: "job", Period: wire.Duration(time.Hour), Elapsed: wire.Duration(time.Hour)}
	if missed := s.checkPeriod(request).(wire.CheckRunResponse).Missed; missed == nil || missed.Key != "2030-01-01T00:00:00Z/PT3600S" {
		t.Errorf("got %v", missed)
	}
}
