package holdfast

import (
	"sync"

	"example.com/holdfast/internal/wire"
)

// watermark numbers the requests that have an ID, and tells the server which of them will never be
// sent again (rule C5).
type watermark struct {
	clientID string

	mu     sync.Mutex
	next   uint64
	lowest uint64 // The lowest open sequence number, or next if none is open.
	open   map[uint64]bool
}

func newWatermark() *watermark {
	return &watermark{clientID: randomID(), next: 1, lowest: 1, open: map[uint64]bool{}}
}

func (w *watermark) begin() (sequence uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open[w.next] = true
	w.next++
	return w.next - 1
}

func (w *watermark) finish(sequence uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.open, sequence)
	for w.lowest < w.next && !w.open[w.lowest] {
		w.lowest++
	}
}

func (w *watermark) context(sequence uint64) *wire.ClientContext {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &wire.ClientContext{ClientID: w.clientID, Sequence: sequence, AnsweredBelow: w.lowest}
}
