package holdfasttest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// entry is one change of a lock. Its position in the log is its index, counted from 1.
type entry struct {
	wire.WatchEvent
	lock   *lock
	leader *wire.LeaderResponse // The leader after the change, or nil in the middle of a hand-over.
}

func (s *MemoryService) index() uint64 { return uint64(len(s.log)) }

func (s *MemoryService) record(r *request, kind wire.WatchEventKind, cause wire.Cause) {
	l := r.lock
	e := entry{lock: l, WatchEvent: wire.WatchEvent{
		Index: s.index() + 1, Kind: kind, Resource: l.name, Name: lockname.Readable(l.name),
		FencingToken: r.token, Owner: r.Owner, Cause: cause, Value: r.value, At: wallTime(s.now()),
		Shared: r.share, Slot: r.slot,
	}}
	if sharing := l.sharing(); r.share != nil && sharing != nil {
		e.Holders = &sharing.Holders
	}
	if len(l.holders) > 0 || len(l.queue) == 0 {
		leader := s.leaderOf(l)
		e.leader = &leader
	}
	s.log = append(s.log, e)
	s.wakeStreams()
}

func (s *MemoryService) wakeStreams() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// stream is the body of a response with server-sent events. It is silent during an outage.
type stream struct {
	service  *MemoryService
	ctx      context.Context
	position uint64      // The log has been read up to this index.
	deliver  func(entry) // It calls send if the stream reports the entry.
	pending  bytes.Buffer
}

func (t *stream) send(name string, message any) {
	data, _ := json.Marshal(message) // The messages of package wire can always be encoded.
	fmt.Fprintf(&t.pending, "event: %s\ndata: %s\nid: %d\n\n", name, data, t.position)
}

func (t *stream) Read(buffer []byte) (int, error) {
	for t.pending.Len() == 0 {
		if changed := t.readLog(); t.pending.Len() == 0 {
			select {
			case <-changed:
			case <-t.ctx.Done():
				return 0, t.ctx.Err()
			}
		}
	}
	return t.pending.Read(buffer)
}

func (t *stream) readLog() (changed <-chan struct{}) {
	s := t.service
	s.enter()
	defer s.leave()
	for !s.down && t.position < s.index() {
		t.position++
		if e := s.log[t.position-1]; e.lock != nil {
			t.deliver(e)
		}
	}
	return s.changed
}

func (s *MemoryService) watch(r *http.Request) any {
	query := r.URL.Query()
	prefix, exact := query.Get("prefix"), query.Has("exact")
	if problem := checkText("prefix", prefix, len(lockname.Decode(prefix)), 0, 1024); problem != nil {
		return problem
	}
	id, escapedPrefix := idOf(query.Get("namespace"), prefix), lockname.EscapePrefix(prefix)
	t := &stream{service: s, ctx: r.Context(), position: s.index()}
	if after, err := strconv.ParseUint(query.Get("after_index"), 10, 64); err == nil {
		t.position = after
	}
	t.deliver = func(e entry) {
		isUnderPrefix := e.lock.namespace == id.namespace && strings.HasPrefix(e.lock.name, escapedPrefix)
		if exact && e.lock.lockID == id || !exact && isUnderPrefix {
			t.send("change", wire.WatchResponse{Event: &e.WatchEvent})
		}
	}
	t.send("started", wire.WatchResponse{StartedAt: &t.position})
	return t
}

func (s *MemoryService) observe(r *http.Request) any {
	query := r.URL.Query()
	if problem := checkName(query.Get("resource")); problem != nil {
		return problem
	}
	l := s.lock(query.Get("namespace"), query.Get("resource"))
	t := &stream{service: s, ctx: r.Context(), position: s.index()}
	t.deliver = func(e entry) {
		if e.lock == l && e.leader != nil {
			t.send("leader", e.leader)
		}
	}
	t.send("leader", s.leaderOf(l))
	return t
}
