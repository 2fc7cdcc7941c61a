package holdfast

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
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
	renews    bool // It is a renewal or a keepalive.
	waits     bool // It may occupy its connection for a long time.
	// newConnection asks for a TCP connection of its own, which a load balancer routes again.
	newConnection bool

	pools     *pools      // The pools that were current when the request was sent.
	conn      net.Conn    // Only the goroutine that sends the request may use this field.
	connected atomic.Bool // The request has a connection, and may have been written to it.
	abandoned bool        // The caller has stopped waiting, but the request goes on.
}

func (r *request) mayHaveArrived() bool { return r.abandoned || r.connected.Load() }

// response is a complete HTTP response.
type response struct {
	status int
	header http.Header
	body   []byte
	conn   net.Conn // It is nil in memory.
}

// closeConnection keeps further requests off the connection that has delivered the response.
func (r *response) closeConnection() {
	if r.conn != nil {
		r.conn.Close()
	}
}

// poolKind selects one of the pools.
type poolKind int

const (
	// ordinaryPool leaves the last file descriptors of the process alone.
	ordinaryPool poolKind = iota
	// reservedPool may use any descriptor. It serves the requests for which the ordinary pool has
	// none, but never a waiter or a stream (rule C23).
	reservedPool
)

type pools [2]*http.Transport

func (p *pools) closeIdleConnections() {
	for _, pool := range p {
		pool.CloseIdleConnections()
	}
}

// transport owns the connections of a client. It uses http.Transport without http.Client, so it
// never follows a redirect, and it has neither a proxy nor HTTP/2.
//
// An agent releases a lease when the connection that last obtained or extended it closes. Such
// requests therefore have pools of their own, whose connections stay open (rule C17).
type transport struct {
	config Config
	useTLS bool
	pools  atomic.Pointer[pools]
	single *http.Transport // It uses each connection for one request.
	owning pools
	memory http.RoundTripper // If it is set, it takes the place of all pools.

	spare   spareDescriptor
	borrows chan struct{} // It counts the requests other than renewals that use the reserved pool.

	mu          sync.Mutex
	owningConns map[*owningConn]struct{}
	closed      bool
}

func newTransport(config Config, useTLS bool) *transport {
	t := &transport{
		config: config, useTLS: useTLS,
		borrows: make(chan struct{}, maxBorrows), owningConns: map[*owningConn]struct{}{},
	}
	t.pools.Store(t.newPools())
	t.single = t.newPool(ordinaryPool, 0)
	t.single.DisableKeepAlives = true
	for _, kind := range []poolKind{ordinaryPool, reservedPool} {
		t.owning[kind] = &http.Transport{
			DialContext:         t.dialOwning(kind),
			DisableCompression:  true,
			MaxIdleConnsPerHost: math.MaxInt32,
		}
	}
	return t
}

func (t *transport) newPools() *pools {
	return &pools{t.newPool(ordinaryPool, 64), t.newPool(reservedPool, 8)}
}

func (t *transport) newPool(kind poolKind, maxIdle int) *http.Transport {
	return &http.Transport{
		DialContext:         kind.dial,
		DialTLSContext:      t.dialTLS(kind),
		TLSNextProto:        map[string]func(string, *tls.Conn) http.RoundTripper{},
		DisableCompression:  true,
		MaxIdleConnsPerHost: maxIdle,
		IdleConnTimeout:     45 * time.Second, // The server closes idle connections after 60 s.
	}
}

// retire replaces the pools that a failed TCP request has used, because behind a load balancer all of
// their connections may lead to the same node. Those that are in use close after their responses.
func (t *transport) retire(r *request) {
	if r.pools != nil && t.pools.Load() == r.pools && t.pools.CompareAndSwap(r.pools, t.newPools()) {
		r.pools.closeIdleConnections()
	}
}

// exchange sends a request and reads its whole response.
func (t *transport) exchange(ctx context.Context, r *request) (*response, error) {
	if r.ownsLease {
		t.spare.keep()
	}
	response, err := t.exchangeOn(ctx, r, ordinaryPool)
	if r.waits || !lacksDescriptor(err) {
		return response, err
	}
	if r.renews {
		if response, err = t.exchangeOn(ctx, r, reservedPool); lacksDescriptor(err) && t.spare.release() {
			return t.exchangeOn(ctx, r, reservedPool)
		}
		return response, err
	}
	// The waiters may depend on this request, which can be the release of their lock.
	select {
	case t.borrows <- struct{}{}:
		defer func() { <-t.borrows }()
		return t.exchangeOn(ctx, r, reservedPool)
	case <-ctx.Done():
		return nil, err
	}
}

func (t *transport) exchangeOn(ctx context.Context, r *request, kind poolKind) (*response, error) {
	if !r.ownsLease || !r.endpoint.isSocket() {
		return r.readResponse(t.open(ctx, r, kind))
	}
	// net/http closes the connection of a cancelled request. This request therefore runs without
	// ctx, and returns its connection to the pool whenever the agent responds.
	type result struct {
		response *response
		err      error
	}
	done := make(chan result, 1)
	go func() {
		response, err := r.readResponse(t.open(context.Background(), r, kind))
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
func (t *transport) open(ctx context.Context, r *request, kind poolKind) (*http.Response, error) {
	// net/http asks for a second connection for a POST only if it wrote nothing to the first. It
	// never sends a POST twice unless it has an Idempotency-Key header (rule C15).
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { r.connected.Store(false) },
		GotConn: func(info httptrace.GotConnInfo) {
			r.conn = info.Conn
			r.connected.Store(true)
		},
	})
	target := url.URL{Scheme: "http", Host: string(r.endpoint), Path: r.path}
	// Not every server reads a plus sign as a space.
	target.RawQuery = strings.ReplaceAll(r.query.Encode(), "+", "%20")
	current, host := t.pools.Load(), target.Host
	pool := current[kind]
	header := http.Header{"User-Agent": {"holdfast-go/" + Version}}
	if path, ok := r.endpoint.socketPath(); ok {
		target.Host, host = hex.EncodeToString([]byte(path))+socketHostSuffix, "localhost"
		if r.ownsLease {
			pool = t.owning[kind]
			header.Set("Holdfast-Linger", "0")
		}
	} else {
		r.pools = current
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
	if t.memory != nil {
		return t.memory.RoundTrip(message)
	}
	return pool.RoundTrip(message)
}

func (r *request) readResponse(message *http.Response, err error) (*response, error) {
	if err != nil {
		return nil, err
	}
	defer message.Body.Close()
	body, err := io.ReadAll(io.LimitReader(message.Body, maxResponseBytes))
	if err != nil {
		return nil, err
	}
	return &response{status: message.StatusCode, header: message.Header, body: body, conn: r.conn}, nil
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
	t.pools.Load().closeIdleConnections()
	t.spare.close()
}
