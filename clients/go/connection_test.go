package holdfast

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// writing answers with these bytes, and leaves the connection open until the client closes it.
func writing(text string) func(*exchange) {
	return func(e *exchange) {
		conn, _, _ := e.writer.(http.Hijacker).Hijack()
		defer conn.Close()
		io.WriteString(conn, text)
		io.Copy(io.Discard, conn)
	}
}

func allow(ctx context.Context, client *Client) error {
	_, err := client.Allow(ctx, "api")
	return err
}

const allowedResponse = "HTTP/1.1 200 OK\r\nContent-Length: 17\r\n\r\n" + `{"allowed": true}`

func (p *pool) idleSockets() (sockets []net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, idle := range p.idle {
		for _, conn := range idle {
			sockets = append(sockets, conn.socket)
		}
	}
	return sockets
}

func TestRequestsShareAConnectionUntilItHasBeenIdleForTooLong(t *testing.T) {
	m := newMock(t)
	m.on("locks/describe", func(e *exchange) { e.stream(); free(e) }) // The body comes in chunks.
	client := m.client(Config{})
	begin := time.Now()
	must(t, describe(client))
	client.transport.pool.closeIdle(begin)
	must(t, mustLock(t, client, "job").Release(ctx))
	equal(t, m.opened.Load(), 1)
	client.transport.pool.closeIdle(time.Now())
	eventually(t, "the end of the connection", func() bool { return m.closed.Load() == 1 })
}

func TestConnectionThatTheServerHasClosedIsNotUsed(t *testing.T) {
	for _, m := range []*mock{newMock(t), newAgentMock(t)} {
		client := m.client(Config{})
		must(t, allow(ctx, client))
		must(t, mustLock(t, client, "job").Release(ctx))
		m.server.CloseClientConnections()
		for _, socket := range client.transport.pool.idleSockets() {
			eventually(t, "the end of the connection", func() bool {
				_, hasEnded := pollIdleSocket(socket, time.Time{})
				return hasEnded
			})
		}
		must(t, allow(ctx, client))
		mustLock(t, client, "job")
		equal(t, len(client.failedEndpoints()), 0)
	}
}

func TestIdleConnectionToAnAgentIsClosedOnlyAfterTheAgentHasClosedIt(t *testing.T) {
	m := newAgentMock(t)
	client := m.client(Config{})
	pool := client.transport.pool
	mustLock(t, client, "job")
	pool.closeIdle(time.Now())
	equal(t, len(pool.idleSockets()), 1)
	m.server.CloseClientConnections()
	eventually(t, "the end of the connection", func() bool {
		pool.closeIdle(time.Now())
		return len(pool.owning) == 0
	})
}

func TestConnectionIsNotUsedAgainAfterTheseResponses(t *testing.T) {
	for _, text := range []string{
		allowedResponse + allowedResponse,
		strings.Replace(allowedResponse, "OK\r\n", "OK\r\nConnection: close\r\n", 1),
		"HTTP/1.1 103 Early Hints\r\n\r\n" + strings.Replace(allowedResponse, "1.1", "1.0", 1),
	} {
		m := newMock(t)
		m.on("allow", writing(text))
		client := m.client(Config{})
		must(t, allow(ctx, client))
		equal(t, len(client.transport.pool.idleSockets()), 0)
	}
}

func TestSurplusResponseThatTLSHasBufferedIsNotUsed(t *testing.T) {
	m := newUnstartedMock(t)
	m.server.TLS = &tls.Config{DynamicRecordSizingDisabled: true}
	m.server.StartTLS()
	// The first response fills the read buffer exactly, so the second one stays inside TLS.
	padding := strings.Repeat("x", 4096-len(allowedResponse)-len("X: \r\n"))
	first := strings.Replace(allowedResponse, "OK\r\n", "OK\r\nX: "+padding+"\r\n", 1)
	m.on("allow", writing(first+allowedResponse))
	client := m.client(Config{TLS: m.server.Client().Transport.(*http.Transport).TLSClientConfig})
	must(t, allow(ctx, client))
	must(t, allow(ctx, client))
	equal(t, m.opened.Load(), 2)
}

func TestHealthCheckFailsIfItsHandshakeTimesOut(t *testing.T) {
	m := newUnstartedMock(t)
	m.server.StartTLS()
	for failure, responds := range map[error]bool{context.DeadlineExceeded: false, io.EOF: true} {
		failure := failure
		settings := m.server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
		settings.VerifyConnection = func(tls.ConnectionState) error { return failure }
		client := m.client(Config{TLS: settings})
		equal(t, client.responds(client.endpoints.current()), responds)
	}
}

func TestOversizedResponseIsRejected(t *testing.T) {
	for _, text := range []string{
		"HTTP/1.1 200 OK\r\nPadding: " + strings.Repeat("x", 2*maxHeadBytes),
		"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n" + strings.Repeat("x", maxResponseBytes),
	} {
		m := newMock(t)
		m.on("allow", writing(text))
		client := m.client(Config{Timeout: time.Hour})
		failsWith(t, receive(t, start(func() error { return allow(ctx, client) })), "UNKNOWN_OUTCOME")
		equal(t, len(client.transport.pool.idleSockets()), 0)
	}
}

func TestCancellationEndsARequestAtAnyPointOfItsResponse(t *testing.T) {
	for _, length := range []int{0, 5, 20, len(allowedResponse) - 1} {
		m := newMock(t)
		m.on("allow", writing(allowedResponse[:length]))
		client := m.client(Config{Timeout: time.Hour})
		callCtx, cancel := context.WithCancel(ctx)
		result := start(func() error { return allow(callCtx, client) })
		m.await("allow", 1)
		cancel()
		failsWith(t, receive(t, result), "UNKNOWN_OUTCOME", context.Canceled)
	}
}

func TestLateResponseKeepsItsConnection(t *testing.T) {
	m := newUnstartedMock(t)
	m.server.StartTLS()
	m.on("allow", func(e *exchange) {
		eventually(t, "a watcher", func() bool { return strings.Contains(allStacks(), "(*connection).watch") })
		e.reply(`{"allowed": true}`)
	})
	client := m.client(Config{TLS: m.server.Client().Transport.(*http.Transport).TLSClientConfig})
	must(t, allow(ctx, client))
	must(t, describe(client))
	equal(t, m.opened.Load(), 1)
}

func TestRequestIsNotWrittenAfterItsContextHasEnded(t *testing.T) {
	m := newMock(t)
	callCtx, cancel := context.WithCancel(ctx)
	client := m.client(Config{TokenFunc: func(context.Context) (string, error) {
		if m.count("allow") > 0 {
			cancel()
		}
		return "token", nil
	}})
	must(t, allow(callCtx, client))
	equal(t, errors.Is(allow(callCtx, client), ErrUnknownOutcome), false)
	equal(t, m.count("allow"), 1)
}

func TestHostHeader(t *testing.T) {
	for e, host := range map[endpoint]string{
		"node:1": "node:1", "[::1]:1": "[::1]:1", "[fe80::1%eth0]:1": "[fe80::1]:1", "unix:/run/a%b]": "localhost",
	} {
		equal(t, e.host(), host)
	}
}
