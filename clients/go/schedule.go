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
	firesAt time.Time // It is zero while the timer is not running.
}

// scheduleTick replaces the keeper's next tick.
func (c *Client) scheduleTick(k *keeper, delay time.Duration) {
	c.cancelTick(k)
	k.tickAt = time.Now().Add(delay)
	heap.Push(&c.schedule.queue, k)
	c.setTimer()
}

func (c *Client) cancelTick(k *keeper) {
	if !k.tickAt.IsZero() {
		heap.Remove(&c.schedule.queue, k.tickIndex)
	}
}

// setTimer makes the timer fire no later than the first tick is due.
func (c *Client) setTimer() {
	s := &c.schedule
	if len(s.queue) == 0 || !s.firesAt.IsZero() && !s.firesAt.After(s.queue[0].tickAt) {
		return
	}
	s.firesAt = s.queue[0].tickAt
	if s.timer == nil {
		s.timer = time.AfterFunc(time.Until(s.firesAt), c.runDueTicks)
	} else {
		s.timer.Reset(time.Until(s.firesAt))
	}
}

func (c *Client) runDueTicks() {
	c.mu.Lock()
	defer c.unlock()
	s := &c.schedule
	var due []*keeper
	for now := time.Now(); len(s.queue) > 0 && !s.queue[0].tickAt.After(now); {
		due = append(due, heap.Pop(&s.queue).(*keeper))
	}
	for _, k := range due {
		k.tick(c.now())
	}
	s.firesAt = time.Time{}
	c.setTimer()
}

// tickQueue implements heap.Interface. A keeper's tickAt is zero unless it is in the queue.
type tickQueue []*keeper

func (q tickQueue) Len() int { return len(q) }

func (q tickQueue) Less(i, j int) bool { return q[i].tickAt.Before(q[j].tickAt) }

func (q tickQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].tickIndex, q[j].tickIndex = i, j
}

func (q *tickQueue) Push(element any) {
	k := element.(*keeper)
	k.tickIndex = len(*q)
	*q = append(*q, k)
}

func (q *tickQueue) Pop() any {
	last := len(*q) - 1
	k := (*q)[last]
	(*q)[last], *q = nil, (*q)[:last]
	k.tickAt = time.Time{}
	return k
}
