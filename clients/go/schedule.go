package holdfast

import (
	"container/heap"
	"time"
)

// schedule calls the tick of each keeper of a client when it is due. The client's mutex guards it.
//
// All keepers share one timer, which keeps running when a lease ends. Starting a timer wakes another
// thread, and most locks are released before their first tick.
type schedule struct {
	queue   tickQueue
	timer   *time.Timer
	running bool          // The timer is set.
	firesAt time.Duration // The reading of the client's clock for which it is set.
}

// scheduleTick replaces the keeper's next tick.
func (c *Client) scheduleTick(k *keeper, at time.Duration) {
	c.cancelTick(k)
	k.tickAt = at
	heap.Push(&c.schedule.queue, k)
	if s := &c.schedule; !s.running || at < s.firesAt {
		c.setTimer()
	}
}

func (c *Client) cancelTick(k *keeper) {
	if k.hasTick {
		heap.Remove(&c.schedule.queue, k.tickIndex)
	}
}

// setTimer makes the timer fire when the first tick is due.
func (c *Client) setTimer() {
	s, now := &c.schedule, c.now()
	s.running, s.firesAt = true, s.queue[0].tickAt
	c.clockWatch.add(c, now)
	if s.timer == nil {
		s.timer = time.AfterFunc(s.firesAt-now, c.runDueTicks)
	} else {
		s.timer.Reset(s.firesAt - now)
	}
}

func (c *Client) stopTimer() {
	if s := &c.schedule; s.running {
		s.running = false
		s.timer.Stop()
		c.clockWatch.remove(c)
	}
}

// runDueTicks also sets the timer again, so it may be called at any time.
func (c *Client) runDueTicks() {
	c.mu.Lock()
	defer c.unlock()
	s := &c.schedule
	var due []*keeper
	for now := c.now(); len(s.queue) > 0 && s.queue[0].tickAt <= now; {
		due = append(due, heap.Pop(&s.queue).(*keeper))
	}
	for _, k := range due {
		k.tick(c.now())
	}
	if len(s.queue) > 0 {
		c.setTimer()
	} else {
		c.stopTimer()
	}
}

// tickQueue implements heap.Interface.
type tickQueue []*keeper

func (q tickQueue) Len() int { return len(q) }

func (q tickQueue) Less(i, j int) bool { return q[i].tickAt < q[j].tickAt }

func (q tickQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].tickIndex, q[j].tickIndex = i, j
}

func (q *tickQueue) Push(element any) {
	k := element.(*keeper)
	k.hasTick, k.tickIndex = true, len(*q)
	*q = append(*q, k)
}

func (q *tickQueue) Pop() any {
	last := len(*q) - 1
	k := (*q)[last]
	(*q)[last], *q = nil, (*q)[:last]
	k.hasTick = false
	return k
}
