package holdfast

import (
	"context"
	"net/url"

	"example.com/holdfast/internal/wire"
)

// Observer reports the leaders of an election. It reconnects by itself.
type Observer struct {
	stream *stream
	first  *serverEvent // It is nil once Next has used it.
	filter leaderFilter
}

// Observe follows an election until ctx ends or the observer is closed.
func (c *Client) Observe(ctx context.Context, name string) (*Observer, error) {
	stream, first, err := c.openStream(ctx, "elections/observe", func() url.Values { return url.Values{"resource": {name}} })
	if err != nil {
		return nil, err
	}
	return &Observer{stream: stream, first: &first}, nil
}

// Next first returns the current leader or the vacancy, and then waits for each change. It may skip
// a leader, but never goes back to an earlier one. An error ends the observer. Do not call Next
// concurrently.
func (o *Observer) Next() (Leader, error) {
	for {
		event, err := o.nextEvent()
		if err != nil {
			return Leader{}, err
		}
		if event.name != "leader" {
			continue
		}
		var leader wire.LeaderResponse
		if err := o.stream.decodeEvent(event, &leader); err != nil {
			return Leader{}, err
		}
		if o.filter.accept(leader) {
			return leaderOf(leader), nil
		}
	}
}

// Close ends the observer. A waiting call of Next then returns [ErrClosed].
func (o *Observer) Close() { o.stream.close() }

func (o *Observer) nextEvent() (serverEvent, *Error) {
	if first := o.first; first != nil {
		o.first = nil
		return *first, nil
	}
	return o.stream.next(never)
}

// leaderFilter drops what a new connection repeats, and what a node that lags behind reports.
type leaderFilter struct {
	last         *wire.LeaderResponse
	highestToken uint64
}

func (f *leaderFilter) accept(next wire.LeaderResponse) bool {
	if last := f.last; last != nil {
		var isNews bool
		switch {
		case next.Vacant:
			isNews = !last.Vacant && next.Index >= last.Index
		case next.FencingToken == f.highestToken:
			isNews = !last.Vacant && next.Index >= last.Index && next.Value != last.Value
		default:
			isNews = next.FencingToken > f.highestToken
		}
		if !isNews {
			return false
		}
	}
	f.last = &next
	if !next.Vacant {
		f.highestToken = next.FencingToken
	}
	return true
}
