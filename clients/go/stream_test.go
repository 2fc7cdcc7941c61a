package holdfast

import (
	"context"
	"fmt"
	"io"
	"math/rand"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

func readEvents(r io.Reader) (events []serverEvent) {
	reader := newEventReader(r)
	for event, err := reader.next(); err == nil; event, err = reader.next() {
		events = append(events, event)
	}
	return events
}

func TestEventReader(t *testing.T) {
	text := ": comment\n\nevent: a\r\ndata: 1\r\ndata:2\r\nid: 7\r\n\r\nevent: empty\n\nretry: 1\ndata\n\nevent: cut\ndata: 3\n"
	equal(t, fmt.Sprintf("%q", readEvents(strings.NewReader(text))), `[{"a" "1\n2" "7"} {"" "" ""}]`)
	equal(t, len(readEvents(strings.NewReader("data: "+strings.Repeat("x", maxEventBytes)+"\n\n"))), 0)
}

// However the input is split or cut off, the result is a prefix of the same events.
func TestEventReaderWithRandomInput(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	pieces := []string{"data: ", "data", "event:", "id: ", ":", " ", "x", "é", "\xff", "\n", "\n\n", "\r\n", "\r\n\r\n"}
	total := 0
	for i := 0; i < 3000; i++ {
		var text string
		for n := random.Intn(30); n > 0; n-- {
			text += pieces[random.Intn(len(pieces))]
		}
		all := readEvents(strings.NewReader(text))
		total += len(all)
		equal(t, fmt.Sprint(readEvents(iotest.OneByteReader(strings.NewReader(text)))), fmt.Sprint(all))
		some := readEvents(strings.NewReader(text[:random.Intn(len(text)+1)]))
		equal(t, fmt.Sprint(some), fmt.Sprint(all[:len(some)]))
	}
	equal(t, total > 500, true)
}

func started(index int) string {
	return fmt.Sprintf("event: started\ndata: {\"started_at\": \"%d\"}\nid: %[1]d", index)
}

func change(name string, index int, isLast bool) string {
	event := fmt.Sprintf("event: change\ndata: {\"event\": {\"kind\": \"GRANTED\", \"name\": %q, \"index\": \"%d\"}}", name, index)
	if isLast {
		event += fmt.Sprint("\nid: ", index)
	}
	return event
}

func streaming(events ...string) func(*exchange) { return func(e *exchange) { e.stream(events...) } }

func streamingForever(events ...string) func(*exchange) {
	return func(e *exchange) { e.stream(events...); e.hang() }
}

func expectEvents(t *testing.T, watcher *Watcher, want ...string) {
	t.Helper()
	for _, text := range want {
		event, err := watcher.Next()
		must(t, err)
		equal(t, fmt.Sprintf("%s %s %d", event.Kind, event.Name, event.Index), text)
	}
}

func mustWatch(t *testing.T, client *Client, prefix string, options ...WatchOption) *Watcher {
	t.Helper()
	watcher, err := client.Watch(ctx, prefix, options...)
	must(t, err)
	t.Cleanup(watcher.Close)
	return watcher
}

func TestWatchResumesAfterItsLastCompletePosition(t *testing.T) {
	m := newMock(t)
	m.on("locks/watch",
		streaming(started(4), change("a", 5, true), change("b", 6, false)),
		unavailable,
		streamingForever(started(5), change("b", 6, false), change("c", 6, true), "event: future\ndata: ?",
			"event: gap\ndata: {\"gap\": {\"index\": \"9\"}}\nid: 9"))
	watcher := mustWatch(t, m.client(Config{Namespace: "shop"}), "a+b c", Exact(), AfterIndex(4))
	expectEvents(t, watcher, "GRANTED a 5", "GRANTED b 6", "GRANTED c 6", "GAP  9")
	equal(t, m.await("locks/watch", 1).URL.RawQuery, "after_index=4&exact=true&namespace=shop&prefix=a%2Bb%20c")
	equal(t, m.await("locks/watch", 3).URL.Query().Get("after_index"), "5")
}

func TestWatchOfAnEmptyLogReportsAGapAfterAReconnect(t *testing.T) {
	m := newMock(t)
	m.on("locks/watch", streaming(started(0)), streamingForever(started(3)))
	expectEvents(t, mustWatch(t, m.client(Config{}), ""), "GAP  3")
}

func TestWatchMovesToAnotherRegion(t *testing.T) {
	near, far := newMock(t), newMock(t)
	near.on("locks/watch", streaming(started(1),
		`event: problem`+"\n"+`data: {"status": 503, "reason": "UNAVAILABLE", "field": "endpoints", "limit": "`+far.address+`"}`))
	far.on("locks/watch", streamingForever(started(1), change("a", 2, true)))
	client := near.client(Config{})
	expectEvents(t, mustWatch(t, client, ""), "GRANTED a 2")
	must(t, describe(client))
	equal(t, far.count("locks/describe"), 0)
}

func TestWatchDoesNotTakeItsTokenToAnotherMachineWithoutTLS(t *testing.T) {
	near, far := newMock(t), newMock(t)
	address := strings.Replace(far.address, "127.0.0.1", "0.0.0.0", 1)
	near.on("locks/watch", streaming(started(1),
		`event: problem`+"\n"+`data: {"status": 503, "reason": "UNAVAILABLE", "field": "endpoints", "limit": "`+address+`"}`))
	_, err := mustWatch(t, near.client(Config{Token: "t"}), "").Next()
	failsWith(t, err, "INVALID_ARGUMENT")
	equal(t, far.count("locks/watch"), 0)
}

func TestSilentWatchReconnects(t *testing.T) {
	m := newMock(t)
	m.on("locks/watch", streamingForever(started(1)), streamingForever(started(1), change("a", 2, true)))
	watcher := mustWatch(t, m.client(Config{}), "")
	watcher.stream.silence = 20 * time.Millisecond
	expectEvents(t, watcher, "GRANTED a 2")
}

func TestWatchEnds(t *testing.T) {
	m := newMock(t)
	m.on("locks/watch", func(e *exchange) { e.fail(403, `{"reason": "PERMISSION_DENIED"}`) }, streamingForever(started(1)))
	client := m.client(Config{})
	_, err := client.Watch(ctx, "")
	failsWith(t, err, "PERMISSION_DENIED")
	_, err = m.impatientClient(Config{Endpoints: []string{deadAddress(t)}}).Watch(ctx, "")
	failsWith(t, err, "UNAVAILABLE")

	next := func(w *Watcher) <-chan error { return start(func() error { _, err := w.Next(); return err }) }
	watchCtx, cancel := context.WithCancel(ctx)
	cancelled, err := client.Watch(watchCtx, "")
	must(t, err)
	closed, abandoned := mustWatch(t, client, ""), mustWatch(t, client, "")
	results := []<-chan error{next(cancelled), next(closed), next(abandoned)}
	cancel()
	failsWith(t, receive(t, results[0]), "CANCELLED", context.Canceled)
	closed.Close()
	failsWith(t, receive(t, results[1]), "CLOSED", ErrClosed)
	must(t, client.Close())
	failsWith(t, receive(t, results[2]), "CLOSED", ErrClosed)
}

func TestObserverNeitherRepeatsNorGoesBack(t *testing.T) {
	leader := func(index, token int, value string) string {
		return fmt.Sprintf("event: leader\ndata: {\"index\": \"%d\", \"fencing_token\": \"%d\", \"value\": %q, \"vacant\": %t}",
			index, token, value, token == 0)
	}
	m := newMock(t)
	m.on("elections/observe",
		streaming(leader(1, 0, ""), leader(5, 2, "b")),
		streamingForever(leader(2, 1, "a"), leader(3, 0, ""), leader(5, 2, "b"), leader(6, 2, "c"), leader(7, 0, ""),
			leader(8, 0, ""), leader(9, 3, "d")))
	observer, err := m.client(Config{}).Observe(ctx, "primary")
	must(t, err)
	defer observer.Close()
	for _, want := range []Leader{{Vacant: true}, {Token: 2, Value: "b"}, {Token: 2, Value: "c"}, {Vacant: true}, {Token: 3, Value: "d"}} {
		got, err := observer.Next()
		must(t, err)
		equal(t, got, want)
	}
}
