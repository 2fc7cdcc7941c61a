package holdfast

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"example.com/holdfast/internal/wire"
)

// EventKind says what has happened to a lock. Later servers may add kinds.
type EventKind string

const (
	// EventGranted means that the lock has a new holder.
	EventGranted EventKind = "GRANTED"
	// EventConfirmed means that the holder has confirmed a grant from the queue.
	EventConfirmed EventKind = "RENEWED_CONFIRMED"
	// EventEnded means that a lease has ended.
	EventEnded EventKind = "ENDED"
	// EventRevoked means that an administrator is breaking the lock.
	EventRevoked EventKind = "REVOKED"
	// EventWaiting means that a client has joined the queue.
	EventWaiting EventKind = "WAITING"
	// EventWaiterLeft means that a client has left the queue without the lock.
	EventWaiterLeft EventKind = "WAITER_LEFT"
	// EventProclaimed means that the value of an election has changed.
	EventProclaimed EventKind = "PROCLAIMED"
	// EventGap means that changes up to Index may be missing. Read the current state again.
	EventGap EventKind = "GAP"
)

// Event is a change of a lock, or a gap. A gap has only Kind and Index.
type Event struct {
	// Kind says what has happened.
	Kind EventKind
	// Index is the position in the service's log. Several events can share one.
	Index uint64
	// Name is the lock's name in its readable spelling.
	Name string
	// Token is the fencing token of the lease, or 0 for a waiter.
	Token uint64
	// Owner is the owner of the lease or the waiter.
	Owner string
	// Cause says why a lease began or ended, or why a waiter left.
	Cause string
	// Value is the value of an election.
	Value string
	// Reason is what an administrator gave as the reason for breaking the lock.
	Reason string
	// At is the server's wall-clock time.
	At time.Time
	// Share is nil if the lease or the waiter is exclusive.
	Share *Share
	// Holders is the number of shared holders after this event. It is set only with Share.
	Holders int
}

// WatchOption changes what a watch reports.
type WatchOption func(*Watcher)

// Exact watches only the lock whose name is the prefix.
func Exact() WatchOption { return func(w *Watcher) { w.exact = true } }

// AfterIndex starts a watch after a log position, such as [Description.Index].
func AfterIndex(index uint64) WatchOption { return func(w *Watcher) { w.position = index } }

// Watcher reports changes of locks. It reconnects by itself, and delivers no event twice.
type Watcher struct {
	stream   *stream
	prefix   string
	exact    bool
	position uint64  // All events up to this log position are in ready, or were delivered.
	partial  []Event // The events of a position whose last event has not arrived yet.
	ready    []Event
}

// Watch watches the locks whose names begin with prefix, until ctx ends or the watcher is closed.
// The watcher sees every change that happens after Watch has returned.
func (c *Client) Watch(ctx context.Context, prefix string, options ...WatchOption) (*Watcher, error) {
	w := &Watcher{prefix: prefix}
	for _, apply := range options {
		apply(w)
	}
	stream, first, err := c.openStream(ctx, "locks/watch", w.query)
	if err != nil {
		return nil, err
	}
	w.stream = stream
	if err := w.handle(first, true); err != nil {
		return nil, err
	}
	return w, nil
}

// Next waits for the next event. An error ends the watch. Do not call Next concurrently.
func (w *Watcher) Next() (Event, error) {
	for len(w.ready) == 0 {
		event, err := w.stream.next(never)
		if err == nil {
			err = w.handle(event, false)
		}
		if err != nil {
			return Event{}, err
		}
	}
	event := w.ready[0]
	w.ready = w.ready[1:]
	return event, nil
}

// Close ends the watch. A waiting call of Next then returns [ErrClosed].
func (w *Watcher) Close() { w.stream.close() }

func (w *Watcher) query() url.Values {
	query := url.Values{"prefix": {w.prefix}}
	if w.exact {
		query.Set("exact", "true")
	}
	if w.position != 0 {
		query.Set("after_index", strconv.FormatUint(w.position, 10))
	}
	return query
}

// handle holds back the events of a log position until all of them have arrived. A new connection
// can then repeat an incomplete position without duplicates.
func (w *Watcher) handle(event serverEvent, isFirst bool) *Error {
	if event.name != "started" && event.name != "change" && event.name != "gap" {
		return nil
	}
	var item wire.WatchResponse
	if err := w.stream.decodeEvent(event, &item); err != nil {
		return err
	}
	switch {
	case item.StartedAt != nil:
		w.partial = nil
		// Position 0 means "from now on", so a watch of an empty log cannot resume.
		if !isFirst && w.position == 0 && *item.StartedAt != 0 {
			w.ready = append(w.ready, Event{Kind: EventGap, Index: *item.StartedAt})
		}
		w.position = *item.StartedAt
	case item.Gap != nil:
		w.complete(Event{Kind: EventGap, Index: item.Gap.Index})
	case item.Event != nil && event.id != "":
		w.complete(eventOf(item.Event))
	case item.Event != nil:
		w.partial = append(w.partial, eventOf(item.Event))
	}
	return nil
}

func (w *Watcher) complete(last Event) {
	w.ready = append(append(w.ready, w.partial...), last)
	w.partial, w.position = nil, last.Index
}

func eventOf(e *wire.WatchEvent) Event {
	return Event{
		Kind:    EventKind(e.Kind),
		Index:   e.Index,
		Name:    e.Name,
		Token:   e.FencingToken,
		Owner:   e.Owner,
		Cause:   optionalCause(e.Cause),
		Value:   e.Value,
		Reason:  e.Reason,
		At:      valueOf(e.At),
		Share:   shareOf(e.Shared, e.Slot),
		Holders: int(valueOf(e.Holders)),
	}
}
