package holdfast

import (
	"sync"
	"time"
)

const (
	// Timers do not count suspended time, so the clock is read at least this often (rule C2).
	clockCheckInterval = 250 * time.Millisecond
	// A clock and the timers are not read at the same instant, so a smaller jump means nothing.
	smallestJump = time.Millisecond
)

// clockWatch notices that a clock has jumped ahead of the timers, as it does in a suspension, and
// then makes the clients set their timers again. An idle holder thus wakes only to renew.
type clockWatch struct {
	now func() time.Duration

	mu sync.Mutex
	// leads has the clients whose timers are set, each with the clock's lead at that moment.
	leads   map[*Client]time.Duration
	running bool // The next check is scheduled.
}

// systemClockWatch serves all clients of the process that use [Now].
var systemClockWatch = newClockWatch(Now)

func newClockWatch(now func() time.Duration) *clockWatch {
	return &clockWatch{now: now, leads: map[*Client]time.Duration{}}
}

// leadOverTimers returns how far a fresh reading of a clock is ahead of the time that timers count.
func leadOverTimers(now time.Duration) time.Duration { return now - time.Since(processStart) }

// add records that a client sets its timer by this reading of the clock.
func (w *clockWatch) add(c *Client, now time.Duration) {
	lead := leadOverTimers(now)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leads[c] = lead
	if !w.running {
		w.running = true
		time.AfterFunc(clockCheckInterval, w.check)
	}
}

func (w *clockWatch) remove(c *Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.leads, c)
}

func (w *clockWatch) check() {
	lead := leadOverTimers(w.now())
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running = len(w.leads) > 0; w.running {
		time.AfterFunc(clockCheckInterval, w.check)
	}
	for c, earlier := range w.leads {
		if lead-earlier >= smallestJump {
			go c.runDueTicks()
		}
	}
}
