package holdfast

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// testDeadline limits every wait. No test takes this long unless it fails.
const testDeadline = 30 * time.Second

var ctx = context.Background()

// TestMain fails if any test leaves a goroutine of the library behind.
func TestMain(m *testing.M) {
	code := m.Run()
	for end := time.Now().Add(testDeadline); code == 0; time.Sleep(time.Millisecond) {
		stacks := allStacks()
		if !strings.Contains(stacks, "holdfast.(*") {
			break
		}
		if time.Now().After(end) {
			fmt.Fprintf(os.Stderr, "goroutines have leaked:\n%s", stacks)
			code = 1
		}
	}
	os.Exit(code)
}

func allStacks() string {
	buffer := make([]byte, 8<<20)
	return string(buffer[:runtime.Stack(buffer, true)])
}

// exchange is a request that the mock has received.
type exchange struct {
	*http.Request
	writer http.ResponseWriter
	fields map[string]any
	number int // It counts the requests of this operation from 1.
}

func (e *exchange) reply(body string) { io.WriteString(e.writer, body) }

// fail sends an error of Holdfast's own if the body has a reason, and otherwise the page of a proxy.
func (e *exchange) fail(status int, body string) {
	if strings.Contains(body, `"reason"`) && !strings.Contains(body, `"type"`) {
		body = `{"type": "urn:problem-type:holdfast:x", ` + body[1:]
	}
	e.writer.WriteHeader(status)
	e.reply(body)
}

// drop closes the connection without a complete response.
func (e *exchange) drop() { panic(http.ErrAbortHandler) }

func (e *exchange) hang() { <-e.Context().Done() }

func (e *exchange) stream(events ...string) {
	for _, event := range events {
		e.reply(event + "\n\n")
	}
	e.writer.(http.Flusher).Flush()
}

func (e *exchange) grant(provisional bool) {
	e.reply(fmt.Sprintf(`{"resource": %[1]q, "name": %[1]q, "added_later": 1, "granted": {"lease_id": "secret-lease",
		"fencing_token": "%[2]d", "fence": "%[2]d@%[1]s", "ttl": "30s", "remaining": "30s", "provisional": %[3]t}}`,
		e.resource(), e.number, provisional))
}

func (e *exchange) resource() any {
	if acquire, ok := e.fields["acquire"].(map[string]any); ok {
		return acquire["resource"]
	}
	return e.fields["resource"]
}

func replying(body string) func(*exchange) { return func(e *exchange) { e.reply(body) } }

func refusing(code string) func(*exchange) { return replying(`{"refused": {"code": "` + code + `"}}`) }

var free = replying(`{"resource": "job", "state": "FREE"}`)

func granting(e *exchange) { e.grant(false) }

func unavailable(e *exchange) { e.fail(503, `{"reason": "UNAVAILABLE", "detail": "stopping"}`) }

// inTurn uses one handler for each request, and the last one for all further requests.
func inTurn(handlers ...func(*exchange)) func(*exchange) {
	return func(e *exchange) {
		if e.number <= len(handlers) {
			handlers[e.number-1](e)
		} else {
			handlers[len(handlers)-1](e)
		}
	}
}

// mock is a service that grants everything, unless a test replaces a handler. It also owns the
// clock of its clients, which stands still until the test advances it.
type mock struct {
	t       *testing.T
	server  *httptest.Server
	address string
	clock   atomic.Int64
	opened  atomic.Int32 // It counts connections.
	closed  atomic.Int32

	mu       sync.Mutex
	handlers map[string]func(*exchange)
	received map[string][]*exchange
}

const renewedBody = `{"renewed": {"ttl": "30s", "remaining": "30s"}}`

func newUnstartedMock(t *testing.T) *mock {
	m := &mock{t: t, received: map[string][]*exchange{}, handlers: map[string]func(*exchange){
		"locks/acquire":       granting,
		"locks/renew":         replying(renewedBody),
		"locks/release":       replying(`{"released": true}`),
		"locks/cancel":        replying(`{"outcome": "WAITER_REMOVED"}`),
		"locks/describe":      free,
		"locks/check-period":  replying(`{"due": {"key": "k", "remember": "7200s", "time_left": "5000s"}}`),
		"locks/check-run":     replying(`{"due": {"key": "k", "remember": "60s"}}`),
		"locks/record-run":    replying(`{"recorded": true}`),
		"elections/campaign":  granting,
		"elections/resign":    replying(`{"released": true}`),
		"sessions/open":       replying(`{"opened": {"session_id": "secret-session", "ttl": "30s", "remaining": "30s"}}`),
		"sessions/keep-alive": replying(`{"alive": true, "remaining": "30s"}`),
		"sessions/close":      replying(`{"closed": true}`),
		"/healthz":            replying("ok"),
		"allow":               replying(`{"allowed": true}`),
	}}
	m.server = httptest.NewUnstartedServer(m)
	m.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	m.server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			m.opened.Add(1)
		} else if state == http.StateClosed {
			m.closed.Add(1)
		}
	}
	m.address = m.server.Listener.Addr().String()
	t.Cleanup(m.server.Close)
	return m
}

func newMock(t *testing.T) *mock {
	m := newUnstartedMock(t)
	m.server.Start()
	return m
}

func newAgentMock(t *testing.T) *mock {
	// The folder of t.TempDir can be too long for the path of a socket.
	folder, err := os.MkdirTemp("", "holdfast")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(folder) })
	m := newUnstartedMock(t)
	m.server.Listener.Close()
	m.server.Listener, err = net.Listen("unix", filepath.Join(folder, "agent"))
	must(t, err)
	m.address = "unix:" + filepath.Join(folder, "agent")
	m.server.Start()
	return m
}

// deadAddress returns an endpoint at which nothing listens.
func deadAddress(t *testing.T) string { return "unix:" + filepath.Join(t.TempDir(), "none") }

func (m *mock) ServeHTTP(writer http.ResponseWriter, request *http.Request) {
	operation := strings.TrimPrefix(request.URL.Path, "/v1/")
	e := &exchange{Request: request, writer: writer}
	body, _ := io.ReadAll(request.Body)
	json.Unmarshal(body, &e.fields)
	m.mu.Lock()
	m.received[operation] = append(m.received[operation], e)
	e.number = len(m.received[operation])
	handler := m.handlers[operation]
	m.mu.Unlock()
	if handler == nil {
		m.t.Errorf("unexpected request %s", operation)
		return
	}
	handler(e)
}

func (m *mock) on(operation string, handlers ...func(*exchange)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handlers[operation] = inTurn(handlers...)
}

func (m *mock) requests(operation string) []*exchange {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]*exchange(nil), m.received[operation]...)
}

func (m *mock) count(operation string) int { return len(m.requests(operation)) }

// await waits for the request with this number.
func (m *mock) await(operation string, number int) *exchange {
	m.t.Helper()
	eventually(m.t, fmt.Sprintf("request %d of %s", number, operation), func() bool { return m.count(operation) >= number })
	return m.requests(operation)[number-1]
}

func (m *mock) now() time.Duration { return time.Duration(m.clock.Load()) }

func (m *mock) advance(d time.Duration) { m.clock.Add(int64(d)) }

func (m *mock) client(config Config) *Client {
	m.t.Helper()
	if config.Endpoints == nil {
		config.Endpoints = []string{m.address}
	}
	if config.EndpointOrder == "" {
		config.EndpointOrder = ListedOrder
	}
	client, err := newClient(config, func(string) string { return "" }, m.now)
	must(m.t, err.orNil())
	m.t.Cleanup(func() {
		// This ends the retries of a test that leaves the mock failing.
		client.stopBackground()
		client.Close()
	})
	return client
}

// impatientClient returns a client whose calls run out of time at their first transient failure.
func (m *mock) impatientClient(config Config) *Client {
	client := m.client(config)
	client.timeout = 5 * time.Second
	client.now = func() time.Duration {
		if len(client.failedEndpoints()) > 0 {
			return m.now() + time.Minute
		}
		return m.now()
	}
	return client
}

func (c *Client) failedEndpoints() []endpoint {
	c.endpoints.mu.Lock()
	defer c.endpoints.mu.Unlock()
	var failed []endpoint
	for e := range c.endpoints.failedAt {
		failed = append(failed, e)
	}
	return failed
}

// logLines collects what is written to the standard logger.
type logLines struct {
	mu   sync.Mutex
	text string
}

func captureLog(t *testing.T) *logLines {
	lines := &logLines{}
	log.SetOutput(lines)
	t.Cleanup(func() { log.SetOutput(os.Stderr) })
	return lines
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text += string(line)
	return len(line), nil
}

func (l *logLines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text, text)
}

func mustLock(t *testing.T, client *Client, name string, options ...Option) *Lock {
	t.Helper()
	lock, err := client.Lock(ctx, name, options...)
	must(t, err)
	return lock
}

func awaitRenewal(t *testing.T, lock *Lock, advance func(time.Duration)) {
	t.Helper()
	advance(10 * second)
	eventually(t, "a renewal", func() bool { return lock.Remaining() == 28500*time.Millisecond })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// failsWith checks the code of an error and the values that it matches, and returns its details.
func failsWith(t *testing.T, err error, code string, matches ...error) *Error {
	t.Helper()
	var failure *Error
	if !errors.As(err, &failure) || failure.Code != code {
		t.Fatalf("got the error %v, want the code %s", err, code)
	}
	for _, target := range matches {
		if !errors.Is(err, target) {
			t.Errorf("%v does not match %v", err, target)
		}
	}
	if strings.Contains(err.Error(), "secret") {
		t.Errorf("%v reveals a secret", err)
	}
	return failure
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(testDeadline); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out while waiting for %s", what)
		}
	}
}

func receive[T any](t *testing.T, channel <-chan T) T {
	t.Helper()
	select {
	case value := <-channel:
		return value
	case <-time.After(testDeadline):
		t.Fatal("timed out while waiting for a channel")
		panic("unreachable")
	}
}

func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

func startLock(ctx context.Context, client *Client, options ...Option) <-chan error {
	return start(func() error {
		_, err := client.Lock(ctx, "job", options...)
		return err
	})
}
