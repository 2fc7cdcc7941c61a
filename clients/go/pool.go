package holdfast

import (
	"context"
	"net"
	"sync"
	"time"
)

const (
	// The server closes idle connections after 60 s.
	idleTimeout = 45 * time.Second
	// These limits apply to each endpoint.
	maxIdle         = 64
	maxIdleReserved = 8
)

// route says which connections a request may use.
type route struct {
	endpoint endpoint
	// reserved connections may use the last file descriptors of the process. They serve the requests
	// that get no other connection, but never a waiter or a stream (rule C23).
	reserved bool
	// owning connections carry the requests that obtain or extend a lease at an agent. The agent
	// releases the lease when that connection closes, so they stay open until the pool closes (rule C17).
	owning bool
}

// pool keeps connections between their requests.
type pool struct {
	dialer dialer

	mu     sync.Mutex
	idle   map[route][]*connection // The most recently used connection is the last.
	owning map[*connection]struct{}
	// generation counts the calls of retire. Only connections of the current one are used again.
	generation uint64
	expiry     *time.Timer // It runs while any connection is idle.
	closed     bool
}

func newPool(dialer dialer) *pool {
	return &pool{dialer: dialer, idle: map[route][]*connection{}, owning: map[*connection]struct{}{}}
}

func (p *pool) currentGeneration() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.generation
}

// get returns an idle connection or a new one. The caller passes it to put or drop afterwards.
func (p *pool) get(ctx context.Context, route route) (*connection, error) {
	for conn := p.popIdle(route); conn != nil; conn = p.popIdle(route) {
		if conn.isUsable() {
			return conn, nil
		}
		p.drop(conn)
	}
	return p.dial(ctx, route)
}

func (p *pool) popIdle(route route) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[route]
	last := len(idle) - 1
	if last < 0 {
		return nil
	}
	conn := idle[last]
	idle[last], p.idle[route] = nil, idle[:last]
	return conn
}

// dial is like get, but always returns a new connection.
func (p *pool) dial(ctx context.Context, route route) (*connection, error) {
	generation := p.currentGeneration()
	conn, err := p.dialer.dial(ctx, route)
	if err != nil {
		return nil, err
	}
	conn.generation = generation
	if !route.owning {
		return conn, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		conn.socket.Close()
		return nil, net.ErrClosed
	}
	p.owning[conn] = struct{}{}
	return conn, nil
}

// put keeps a connection for another request, or closes it if it is not wanted.
func (p *pool) put(conn *connection) {
	limit := maxIdle
	if conn.route.reserved {
		limit = maxIdleReserved
	}
	conn.idleSince = time.Now()
	p.mu.Lock()
	idle := p.idle[conn.route]
	isWanted := !p.closed && (conn.route.owning || conn.generation == p.generation && len(idle) < limit)
	if isWanted {
		p.idle[conn.route] = append(idle, conn)
		if p.expiry == nil {
			p.expiry = time.AfterFunc(idleTimeout, func() { p.closeIdle(time.Now().Add(-idleTimeout)) })
		}
	}
	p.mu.Unlock()
	if !isWanted {
		conn.stream.Close()
	}
}

// drop gives up a connection that cannot carry another request.
func (p *pool) drop(conn *connection) {
	if conn.route.owning && !conn.ended {
		return
	}
	p.mu.Lock()
	delete(p.owning, conn)
	p.mu.Unlock()
	conn.socket.Close()
}

// retire replaces all connections of a generation, apart from the owning ones. Those that are in use
// close after their responses.
func (p *pool) retire(generation uint64) {
	p.mu.Lock()
	var retired []*connection
	if generation == p.generation {
		p.generation++
		retired = p.removeIdle(time.Now())
	}
	p.mu.Unlock()
	closeAll(retired)
}

// closeIdle closes the connections that have not been used after the given time. Of the owning ones,
// it closes those that the agent has closed.
func (p *pool) closeIdle(usedBy time.Time) {
	p.mu.Lock()
	expired := p.removeIdle(usedBy)
	p.mu.Unlock()
	closeAll(expired)
}

// removeIdle returns the connections that closeIdle has to close, and sets the timer for those that
// remain. The caller holds p.mu.
func (p *pool) removeIdle(usedBy time.Time) (removed []*connection) {
	next := never
	for route, idle := range p.idle {
		var kept []*connection
		for _, conn := range idle {
			switch {
			case !route.owning && conn.idleSince.After(usedBy):
				kept, next = append(kept, conn), shorter(next, idleTimeout-time.Since(conn.idleSince))
			case route.owning && !p.closed && conn.isUsable():
				kept, next = append(kept, conn), shorter(next, idleTimeout)
			case !route.owning || conn.ended:
				delete(p.owning, conn)
				removed = append(removed, conn)
			}
		}
		if p.idle[route] = kept; kept == nil {
			delete(p.idle, route)
		}
	}
	if next != never {
		p.expiry.Reset(next)
	} else if p.expiry != nil {
		p.expiry.Stop()
		p.expiry = nil
	}
	return removed
}

// close closes the idle connections, and all connections that may own a lease.
func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	conns := p.removeIdle(time.Now())
	for conn := range p.owning {
		conns = append(conns, conn)
	}
	p.owning = nil
	p.mu.Unlock()
	closeAll(conns)
}

func closeAll(conns []*connection) {
	for _, conn := range conns {
		conn.stream.Close()
	}
}
