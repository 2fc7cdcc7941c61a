package holdfast

import (
	"context"
	"runtime"
	"strings"
	"time"

	"example.com/holdfast/internal/wire"
)

// At most this many goroutines look for the lock that a session has lost.
const maxCheckers = 8

// Session is one lease that many locks share. One keepalive renews all of them, and they are all
// lost if the session is. Pass [OnSession] to acquire a lock on it. It is safe for concurrent use.
type Session struct {
	*sessionState
	name string // As in Lock, this copy serves the zero value.
}

// sessionState is what the client keeps of a session. It is separate for the same reason as lockState.
type sessionState struct {
	keeper
	id           string
	stopTime     time.Duration
	queueLocally bool

	// The client's mutex guards these fields.
	latest      promise // The promise of the latest keepalive.
	revocations uint64  // The counter of the latest keepalive.
	locks       map[*lockState]struct{}
	nextExpiry  time.Duration // No lock has an earlier deadline.
	unchecked   []*lockState  // These locks wait for a renewal of their own.
	checkers    int
	cleanups    map[string]cleanups
	turns       map[string][]*turn // The local queue of each lock that is in use.
	closed      chan struct{}      // It is nil until closing begins, and is closed after closeErr is set.
	closeErr    *Error
}

// OpenSession opens a session, and keeps it alive until [Session.Close] is called. The context
// governs only the opening. The options [TTL], [StopTime], [Owner] and [QueueLocally] apply.
func (c *Client) OpenSession(ctx context.Context, options ...Option) (*Session, error) {
	o := c.readOptions(options)
	if o.maxWait != never || o.maxHold != never || o.metadata != nil || o.session != nil || o.mode.shared {
		return nil, invalidArgument("options", "TTL, StopTime, Owner and QueueLocally",
			"an option does not apply to a session")
	}
	if err := o.check(c); err != nil {
		return nil, err
	}
	var session *Session
	err := c.run(ctx, func(ctx context.Context) (err *Error) {
		session, err = c.openSession(ctx, o)
		return err
	})
	return session, err.orNil()
}

func (c *Client) openSession(ctx context.Context, o options) (*Session, *Error) {
	opened, granted, err := c.requestSession(ctx, o)
	if err != nil {
		// If the session was opened after all, it has no locks and expires.
		return nil, err
	}
	s := &sessionState{
		keeper:       keeper{client: c, kind: kindSession, name: opened.SessionFP, done: make(chan struct{})},
		id:           opened.SessionID,
		stopTime:     o.stopTime,
		queueLocally: o.queueLocally,
		latest:       granted,
		locks:        map[*lockState]struct{}{},
		nextExpiry:   never,
		cleanups:     map[string]cleanups{},
		turns:        map[string][]*turn{},
	}
	s.send, s.onRenewal, s.onTick, s.onEnd = s.keepAlive, s.extendLocks, s.expireLocks, s.loseLocks
	err = checkStopTime(o.stopTime, granted.ttl)
	if err == nil && c.now() >= granted.deadline(o.stopTime) {
		var confirmed renewal
		confirmed, err = s.confirm(ctx, granted, o.stopTime)
		s.latest = confirmed.promise
	}
	if err == nil {
		err = s.start()
	}
	if err != nil {
		c.cleanUp(nil, claim{}, 0, func(send func(*call) *Error) { send(s.closeCall()) })
		return nil, err
	}
	session := &Session{sessionState: s, name: s.name}
	runtime.SetFinalizer(session, (*Session).warnIfDropped)
	return session, nil
}

func (c *Client) requestSession(ctx context.Context, o options) (*wire.OpenSessionResponseOpened, promise, *Error) {
	sequence := c.watermark.begin()
	defer c.watermark.finish(sequence)
	var result wire.OpenSessionResponse
	call := newCall(c, "sessions/open", wire.OpenSessionRequest{
		Namespace: c.namespace,
		RequestID: randomID(),
		Owner:     o.owner,
		TTL:       wire.Duration(o.ttl),
		Client:    c.watermark.context(sequence),
	}, &result)
	call.ownsLease = true
	call.read = func(r *response) *Error {
		if err := decode(r, &result); err != nil || result.Opened != nil {
			return err
		}
		code := strings.TrimPrefix(string(result.Refused.Reason), "OPEN_")
		return &Error{Code: code, Message: "the session was refused", Limit: result.Refused.Limit, refusal: true}
	}
	if err := c.send(ctx, call); err != nil {
		return nil, promise{}, err
	}
	opened := result.Opened
	return opened, promise{sent: call.sent, remaining: time.Duration(opened.Remaining), ttl: time.Duration(opened.TTL)}, nil
}

func (s *sessionState) start() *Error {
	c := s.client
	c.mu.Lock()
	defer c.unlock()
	if c.closed {
		return errClientClosed()
	}
	c.tasks.Add(1)
	c.sessions[s] = struct{}{}
	s.lease = newLease(s.latest, s.stopTime, jitter())
	s.tick(c.now())
	return nil
}

// String returns the session's fingerprint, as [Holder.Session] and the audit log show it.
func (s *Session) String() string { return s.name }

// Err returns nil if the session is alive at this moment. Otherwise the error matches [ErrLost] or
// [ErrClosed]. A lost session does not come back, so open a new one.
func (s *Session) Err() error { return s.check().orNil() }

// Done returns a channel that is closed when the session is lost or closed.
func (s *Session) Done() <-chan struct{} { return s.watch() }

// Close ends the session with all of its locks and waiters. Call it also for a lost session.
//
// Close releases the locks of [Client.Lock], [Client.LockAll] and [Client.Campaign], so stop their
// work first. A lock whose function is still running, as in [Client.WithLock], is lost instead.
// Close waits for the work under lost locks as [Client.Close] does. If ctx or [Config.Timeout] ends
// first, Close returns an error and continues in the background.
func (s *Session) Close(ctx context.Context) error {
	defer runtime.KeepAlive(s) // A session that is being closed has not been dropped.
	c := s.client
	c.mu.Lock()
	s.beginClose(c.now())
	closed := s.closed
	c.unlock()

	timer := time.NewTimer(c.timeout)
	defer timer.Stop()
	select {
	case <-closed:
		return s.closeErr.orNil()
	case <-ctx.Done():
		return contextError(ctx)
	case <-timer.C:
		return newError(codeUnknownOutcome, "the session was not closed within %v", c.timeout)
	}
}

func (s *sessionState) beginClose(now time.Duration) {
	if s.closed != nil {
		return
	}
	c := s.client
	s.closed = make(chan struct{})
	for lock := range s.locks {
		// This is a release, and a loss only for a lock whose function is still running (rule C12).
		if lock.refresh(now); !lock.scoped && !lock.lease.ended() && lock.endWork(now) {
			c.tasks.Done()
		}
	}
	s.lease.release(now)
	s.refresh(now)
	delete(c.sessions, s)
	s.turns = map[string][]*turn{}
	locks := make([]*lockState, 0, len(s.locks))
	for lock := range s.locks {
		locks = append(locks, lock)
	}
	go func() {
		defer c.tasks.Done()
		for _, lock := range locks {
			lock.awaitWork(now)
			c.mu.Lock()
			if lock.endWork(c.now()) {
				c.tasks.Done()
			}
			c.unlock()
		}
		s.closeErr = c.send(c.background, s.closeCall())
		close(s.closed)
	}()
}

func (s *sessionState) closeCall() *call {
	message := wire.CloseSessionRequest{Namespace: s.client.namespace, SessionID: s.id}
	return newCall(s.client, "sessions/close", message, new(wire.CloseSessionResponse))
}

func (s *sessionState) keepAlive(ctx context.Context, ttl, until time.Duration) (renewal, *Error) {
	var result wire.KeepAliveResponse
	message := wire.KeepAliveRequest{Namespace: s.client.namespace, SessionID: s.id}
	call := newCall(s.client, "sessions/keep-alive", message, &result)
	if err := s.sendRenewal(ctx, call, ttl, until); err != nil {
		return renewal{}, err
	}
	if !result.Alive {
		return renewal{refusal: causeOfEnd(result.Cause)}, nil
	}
	p := promise{sent: call.sent, remaining: time.Duration(result.Remaining), ttl: ttl}
	return renewal{promise: p, revocations: result.Revocations}, nil
}

// The methods below drive the session's locks (rule C10). Those that take the time expect the caller
// to hold the client's mutex.

func (s *sessionState) attach(now time.Duration, lock *lockState) *Error {
	s.refresh(now)
	if s.err != nil {
		return sessionEndedError(s.err)
	}
	s.locks[lock] = struct{}{}
	s.extendLock(now, lock)
	s.tick(now)
	return nil
}

func (s *sessionState) extendLocks(now time.Duration, r renewal) {
	s.latest, s.revocations, s.nextExpiry = r.promise, r.revocations, never
	for lock := range s.locks {
		s.extendLock(now, lock)
	}
}

// extendLock applies the latest keepalive to a lock. If the session has lost any lock since this one
// was known to be intact, it queues this one for a renewal instead.
func (s *sessionState) extendLock(now time.Duration, lock *lockState) {
	lock.refresh(now)
	switch {
	case lock.lease.ended():
		return
	case lock.lease.state == StateRevoking:
	case lock.revocations == s.revocations:
		lock.lease.extend(now, s.latest, 0)
		// A lock with a long stop time needs its keepalives sooner than the session does.
		s.lease.renewAt = shorter(s.lease.renewAt, lock.lease.renewAt)
	case !lock.renewing:
		lock.renewing = true
		s.unchecked = append(s.unchecked, lock)
		if s.checkers < maxCheckers {
			s.checkers++
			go s.checkLocks()
		}
	}
	s.nextExpiry = shorter(s.nextExpiry, lock.lease.deadline())
}

// checkLocks renews the queued locks one by one.
func (s *sessionState) checkLocks() {
	c := s.client
	for {
		c.mu.Lock()
		if len(s.unchecked) == 0 {
			s.unchecked = nil
			s.checkers--
			c.unlock()
			return
		}
		lock, revocations := s.unchecked[0], s.revocations
		s.unchecked = s.unchecked[1:]
		lock.onRenewal = func(time.Duration, renewal) { lock.revocations = revocations }
		c.unlock()
		lock.renew(func(now time.Duration) {
			s.extendLock(now, lock)
			s.tick(now)
		})
	}
}

// expireLocks ends the locks whose own deadline has passed, and returns the next such deadline.
func (s *sessionState) expireLocks(now time.Duration) time.Duration {
	if now >= s.nextExpiry {
		s.nextExpiry = never
		for lock := range s.locks {
			if lock.refresh(now); !lock.lease.ended() {
				s.nextExpiry = shorter(s.nextExpiry, lock.lease.deadline())
			}
		}
	}
	return s.nextExpiry
}

func (s *sessionState) loseLocks(now time.Duration) {
	for lock := range s.locks {
		if !lock.lease.ended() {
			lock.detail = s.detail
			lock.lease.lose(s.err.Cause)
			lock.refresh(now)
		}
	}
}
