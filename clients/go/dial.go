package holdfast

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"time"
)

// net/http passes only a URL's host and port to its dialer, so the path of a Unix socket travels
// as a host name in hexadecimal. The top-level domain "invalid" is never a real host.
const socketHostSuffix = ".socket.invalid:80"

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func (kind poolKind) dialer() *net.Dialer {
	// Go sets TCP_NODELAY by default. The timeout includes the TLS handshake.
	dialer := &net.Dialer{Timeout: attemptTimeout, KeepAlive: 5 * time.Second}
	if kind == ordinaryPool {
		dialer.Control = rejectReservedDescriptor
	}
	return dialer
}

func (kind poolKind) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if strings.HasSuffix(address, socketHostSuffix) {
		path, err := hex.DecodeString(strings.TrimSuffix(address, socketHostSuffix))
		if err != nil {
			return nil, err
		}
		network, address = "unix", string(path)
	}
	return kind.dialer().DialContext(ctx, network, address)
}

func (t *transport) dialTLS(kind poolKind) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		settings, invalid := loadTLS(t.config)
		if invalid != nil {
			// The files may be in the middle of a rotation, so this counts as a failure to connect.
			return nil, errors.New(invalid.Message)
		}
		return (&tls.Dialer{NetDialer: kind.dialer(), Config: settings}).DialContext(ctx, network, address)
	}
}

func (t *transport) dialOwning(kind poolKind) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		raw, err := kind.dial(ctx, network, address)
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
}

// owningConn is a connection that only the agent or transport.close can end. net/http sometimes
// discards a healthy connection, for example if its writing goroutine is not scheduled for 50 ms.
type owningConn struct {
	net.Conn
	transport *transport
	retired   atomic.Bool
}

func (c *owningConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if err != nil {
		c.discard()
	}
	return n, err
}

func (c *owningConn) Write(buffer []byte) (int, error) {
	if c.retired.Load() {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Write(buffer)
	if err != nil {
		c.discard()
	}
	return n, err
}

// Close leaves the connection open, but it carries no further request.
func (c *owningConn) Close() error {
	c.retired.Store(true)
	return nil
}

func (c *owningConn) discard() {
	c.transport.mu.Lock()
	delete(c.transport.owningConns, c)
	c.transport.mu.Unlock()
	c.Conn.Close()
}
