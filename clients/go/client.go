package holdfast

import (
	"context"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Client is a connection to a Holdfast service. It is safe for concurrent use, and a program
// usually needs only one.
type Client struct {
	namespace string
	owner     string
	timeout   time.Duration
	now       func() time.Duration
	// clockWatch watches the clock that now reads.
	clockWatch *clockWatch

	endpoints *endpointRing
	transport *transport
	tokens    *tokenSource
	watermark *watermark
	hooks     hookQueue
	probes    probeCache
	outages   outageDetector
	restarts  restartWindow
	unchecked uncheckedLog
	// simulation is nil unless the client belongs to an in-memory service.
	simulation *simulation

	home    atomic.Pointer[string]
	waitMax atomic.Int64 // The longest wait that the namespace is believed to accept.

	// tasks counts what Close waits for: running calls, leases and sessions that have not been
	// released, and cleanups. A new task needs either an open client or another running task.
	tasks sync.WaitGroup
	// background is the context of cleanups. It ends when Close stops waiting for them.
	background     context.Context
	stopBackground context.CancelFunc
	finished       chan struct{}

	// mu guards the fields below, and the state of all locks and sessions. Unlock it with unlock.
	mu          sync.Mutex
	afterUnlock []func()
	closed      bool
	calls       contextSet
	schedule    schedule
	locks       map[*lockState]struct{} // The locks that are not on a session.
	sessions    map[*sessionState]struct{}
}

// New returns a client. It checks the settings and reads their files, but does not connect yet.
func New(config Config) (*Client, error) {
	client, err := newClient(config, os.Getenv, Now)
	if err != nil {
		return nil, err
	}
	client.clockWatch = systemClockWatch
	return client, nil
}

func newClient(config Config, getenv func(string) string, now func() time.Duration) (*Client, *Error) {
	config, err := config.withDefaults(getenv)
	if err != nil {
		return nil, err
	}
	endpoints, err := parseEndpoints(strings.Join(config.Endpoints, ","))
	if err != nil {
		return nil, err
	}
	if len(endpoints.all) == 0 {
		endpoints.all = []endpoint{"127.0.0.1:" + defaultPort}
	}
	tokens, err := newTokenSource(config)
	if err != nil {
		return nil, err
	}
	if _, err := loadTLS(config); err != nil {
		return nil, err
	}
	useTLS := endpoints.https || config.TLS != nil || config.CAFile != "" || config.CertFile != ""
	hasToken := config.Token != "" || config.TokenFile != "" || config.TokenFunc != nil
	tokens.staysLocal = hasToken && !useTLS && !endpoints.http && !config.hasProfileEndpoints
	if err := tokens.checkDestinations(endpoints.all...); err != nil {
		return nil, err
	}
	ring := newEndpointRing(endpoints, config.EndpointOrder)
	c := &Client{
		namespace: config.Namespace,
		owner:     config.Owner,
		timeout:   config.Timeout,
		now:       now,
		endpoints: ring,
		transport: newTransport(config, useTLS, len(ring.all)),
		tokens:    tokens,
		watermark: newWatermark(),
		hooks:     hookQueue{hooks: config.Hooks},
		probes:    probeCache{interval: probeInterval, resendInterval: resendInterval},
		finished:  make(chan struct{}),
		locks:     map[*lockState]struct{}{},
		sessions:  map[*sessionState]struct{}{},
	}
	c.clockWatch = newClockWatch(now)
	c.waitMax.Store(int64(defaultWaitMax))
	c.background, c.stopBackground = context.WithCancel(context.Background())
	return c, nil
}

// Home returns the domain and the region that served the latest request to name them, in the form
// DOMAIN@REGION. It returns "" for a service without regions.
func (c *Client) Home() string {
	if home := c.home.Load(); home != nil {
		return *home
	}
	return ""
}

// Close ends all calls and streams, releases all locks, and closes all sessions.
//
// It first tells the holders that their locks are lost. It releases a lock of [Client.WithLock],
// [Client.WithLocks] or [Client.Lead] only after the function has returned. It releases any other
// lock after the lock's [StopTime], so stop the work under such a lock before you call Close.
//
// Close waits for at most [Config.Timeout]. It then returns an error, and whatever has not been
// released by then expires. Close also waits for the hooks, so a hook or a function that runs under
// a lock should call it on a new goroutine.
func (c *Client) Close() error {
	c.mu.Lock()
	if !c.closed {
		c.beginClose()
	}
	c.unlock()

	timer := time.NewTimer(c.timeout)
	defer timer.Stop()
	defer c.stopBackground()
	defer func() { c.unchecked.warn(c.now(), 0) }()
	select {
	case <-c.finished:
		return nil
	case <-timer.C:
		return newError(codeDeadlineExceeded, "work or releases were still running %v after Close", c.timeout)
	}
}

func (c *Client) beginClose() {
	c.closed = true
	now := c.now()
	for lock := range c.locks {
		lock.lose(now, causeClientClosed)
		go func(lock *lockState) {
			lock.awaitWork(now)
			lock.release(c.background, never)
		}(lock)
	}
	for session := range c.sessions {
		session.lose(now, causeClientClosed)
		session.beginClose(now)
	}
	c.stopTimer()
	// The holders come first, so that context.Cause of a lock's context is always the loss.
	c.calls.cancelAll(c, errClientClosed())
	go func() {
		// Closing a connection to an agent releases locks, so this waits for the work however long
		// it takes (rule C11).
		c.tasks.Wait()
		c.transport.close()
		c.hooks.wait()
		close(c.finished)
	}()
}

func errClientClosed() *Error { return newError(codeClosed, "the client is closed") }

// unlock unlocks c.mu, and then cancels contexts. A cancellation can call the methods of a
// leaseContext, which lock c.mu.
func (c *Client) unlock() {
	pending := c.afterUnlock
	c.afterUnlock = nil
	c.mu.Unlock()
	for _, run := range pending {
		run()
	}
}

// untilClosed returns a child of ctx that also ends when the client is closed.
func (c *Client) untilClosed(ctx context.Context) (context.Context, context.CancelFunc, *Error) {
	ctx, cancel := withCancelCause(ctx)
	c.mu.Lock()
	if c.closed {
		c.unlock()
		cancel(nil)
		return nil, nil, errClientClosed()
	}
	c.calls.add(&cancel)
	c.unlock()
	return ctx, func() {
		c.mu.Lock()
		delete(c.calls, &cancel)
		c.unlock()
		cancel(nil)
	}, nil
}

// run runs the body of a public method as a task, with a context that Close cancels.
func (c *Client) run(ctx context.Context, body func(ctx context.Context) *Error) *Error {
	c.mu.Lock()
	if c.closed {
		c.unlock()
		return errClientClosed()
	}
	c.tasks.Add(1)
	c.unlock()
	defer c.tasks.Done()

	callCtx, cancel, err := c.untilClosed(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	err = body(callCtx)
	if err != nil && !err.refusal && err.Code == codeCancelled && callCtx.Err() != nil && ctx.Err() == nil {
		return errClientClosed()
	}
	return err
}
