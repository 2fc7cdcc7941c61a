package holdfast

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const maxResponseBytes = 4 << 20

// request is one HTTP request. It is a POST if it has a body, and otherwise a GET.
type request struct {
	endpoint endpoint
	path     string
	query    url.Values
	body     []byte
	token    string
	// ownsLease is set if the request obtains or extends a lease or a session.
	ownsLease bool
	// newConnection asks for a TCP connection of its own, which a load balancer routes again.
	newConnection bool

	pool      *http.Transport // The pool that was current when the request was sent.
	connected atomic.Bool     // The request has a connection, and may have been written to it.
	abandoned bool            // The caller has stopped waiting, but the request goes on.
}

func (r *request) mayHaveArrived() bool { return r.abandoned || r.connected.Load() }

// response is a complete HTTP response.
type response struct {
	status int
	header http.Header
	body   []byte
}

// transport owns the connections of a client. It uses http.Transport without http.Client, so it
// never follows a redirect, and it has neither a proxy nor HTTP/2.
//
// An agent releases a lease when the connection that last obtained or extended it closes. Such
// requests therefore have a pool of their own, whose connections stay open (rule C17).
type transport struct {
	config Config
	useTLS bool
	pool   atomic.Pointer[http.Transport]
	single *http.Transport // It uses each connection for one request.
	owning *http.Transport

	mu          sync.Mutex
	owningConns map[*owningConn]struct{}
	closed      bool
}

func newTransport(config Config, useTLS bool) *transport {
	t := &transport{config: config, useTLS: useTLS, owningConns: map[*owningConn]struct{}{}}
	t.pool.Store(t.newPool())
	t.single = t.newPool()
	t.single.DisableKeepAlives = true
	t.owning = &http.Transport{
		DialContext:         t.dialOwning,
		DisableCompression:  true,
		MaxIdleConnsPerHost: math.MaxInt32,
	}
	return t
}

func (t *transport) newPool() *http.Transport {
	return &http.Transport{
		DialContext:         dial,
		DialTLSContext:      t.dialTLS,
		TLSNextProto:        map[string]func(string, *tls.Conn) http.RoundTripper{},
		DisableCompression:  true,
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     45 * time.Second, // The server closes idle connections after 60 s.
	}
}

// retire replaces the pool that a failed TCP request has used, because behind a load balancer all of
// its connections may lead to the same node. Those that are in use close after their responses.
func (t *transport) retire(r *request) {
	if r.pool != nil && t.pool.Load() == r.pool && t.pool.CompareAndSwap(r.pool, t.newPool()) {
		r.pool.CloseIdleConnections()
	}
}

// exchange sends a request and reads its whole response.
func (t *transport) exchange(ctx context.Context, r *request) (*response, error) {
	if !r.ownsLease || !r.endpoint.isSocket() {
		return readResponse(t.open(ctx, r))
	}
	// net/http closes the connection of a cancelled request. This request therefore runs without
	// ctx, and returns its connection to the pool whenever the agent responds.
	type result struct {
		response *response
		err      error
	}
	done := make(chan result, 1)
	go func() {
		response, err := readResponse(t.open(context.Background(), r))
		done <- result{response, err}
	}()
	select {
	case result := <-done:
		return result.response, result.err
	case <-ctx.Done():
		r.abandoned = true
		return nil, ctx.Err()
	}
}

// open sends a request and returns when the response's headers have arrived.
func (t *transport) open(ctx context.Context, r *request) (*http.Response, error) {
	// net/http asks for a second connection for a POST only if it wrote nothing to the first. It
	// never sends a POST twice unless it has an Idempotency-Key header (rule C15).
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { r.connected.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { r.connected.Store(true) },
	})
	target := url.URL{Scheme: "http", Host: string(r.endpoint), Path: r.path}
	// Not every server reads a plus sign as a space.
	target.RawQuery = strings.ReplaceAll(r.query.Encode(), "+", "%20")
	pool, host := t.pool.Load(), target.Host
	header := http.Header{"User-Agent": {"holdfast-go/" + Version}}
	if path, ok := r.endpoint.socketPath(); ok {
		target.Host, host = hex.EncodeToString([]byte(path))+socketHostSuffix, "localhost"
		if r.ownsLease {
			pool = t.owning
			header.Set("Holdfast-Linger", "0")
		}
	} else {
		r.pool = pool
		if r.newConnection {
			pool = t.single
		}
		if t.useTLS {
			target.Scheme = "https"
		}
	}
	method, body := http.MethodGet, io.Reader(nil)
	if r.body != nil {
		method, body = http.MethodPost, bytes.NewReader(r.body)
		header.Set("Content-Type", "application/json")
	}
	if r.token != "" {
		header.Set("Authorization", "Bearer "+r.token)
	}
	message, err := http.NewRequestWithContext(ctx, method, target.String(), body)
	if err != nil {
		return nil, err
	}
	message.Header, message.Host = header, host
	return pool.RoundTrip(message)
}

func readResponse(message *http.Response, err error) (*response, error) {
	if err != nil {
		return nil, err
	}
	defer message.Body.Close()
	body, err := io.ReadAll(io.LimitReader(message.Body, maxResponseBytes))
	if err != nil {
		return nil, err
	}
	return &response{status: message.StatusCode, header: message.Header, body: body}, nil
}

// close closes the idle connections, and all connections that may own a lease.
func (t *transport) close() {
	t.mu.Lock()
	conns := t.owningConns
	t.owningConns, t.closed = nil, true
	t.mu.Unlock()
	for conn := range conns {
		conn.Conn.Close()
	}
	t.pool.Load().CloseIdleConnections()
}

// net/http passes only a URL's host and port to its dialer, so the path of a Unix socket travels
// as a host name in hexadecimal. The top-level domain "invalid" is never a real host.
const socketHostSuffix = ".socket.invalid:80"

// Go sets TCP_NODELAY by default. The timeout includes the TLS handshake.
var dialer = &net.Dialer{Timeout: attemptTimeout, KeepAlive: 5 * time.Second}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	if strings.HasSuffix(address, socketHostSuffix) {
		path, err := hex.DecodeString(strings.TrimSuffix(address, socketHostSuffix))
		if err != nil {
			return nil, err
		}
		network, address = "unix", string(path)
	}
	return dialer.DialContext(ctx, network, address)
}

func (t *transport) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	settings, invalid := loadTLS(t.config)
	if invalid != nil {
		// The files may be in the middle of a rotation, so this counts as a failure to connect.
		return nil, errors.New(invalid.Message)
	}
	return (&tls.Dialer{NetDialer: dialer, Config: settings}).DialContext(ctx, network, address)
}

func (t *transport) dialOwning(ctx context.Context, network, address string) (net.Conn, error) {
	raw, err := dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		raw.Close()
		return nil, net.ErrClosed
	}
	conn := &owningConn{Conn: raw, transport: t}
	t.owningConns[conn] = struct{}{}
	return conn, nil
}

// owningConn is a connection that only the agent or transport.close can end. net/http sometimes
// discards a healthy connection, for example if its writing goroutine is not scheduled for 50 ms.
type owningConn struct {
	net.Conn
	transport *transport
}

func (c *owningConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if err != nil {
		c.discard()
	}
	return n, err
}

func (c *owningConn) Write(buffer []byte) (int, error) {
	n, err := c.Conn.Write(buffer)
	if err != nil {
		c.discard()
	}
	return n, err
}

func (c *owningConn) Close() error { return nil }

func (c *owningConn) discard() {
	c.transport.mu.Lock()
	delete(c.transport.owningConns, c)
	c.transport.mu.Unlock()
	c.Conn.Close()
}
