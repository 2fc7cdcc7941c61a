package holdfast

import (
	"time"
	"unicode/utf8"
)

// Option changes how a lock, a leadership or a session is acquired.
type Option func(*options)

type options struct {
	ttl          time.Duration
	stopTime     time.Duration
	maxWait      time.Duration
	maxHold      time.Duration
	owner        string
	metadata     map[string]string
	session      *sessionState
	queueLocally bool
	mode         mode

	// The method sets these fields, and no Option does.
	scoped   bool        // The library knows when the work ends.
	campaign *string     // The value to proclaim, or nil for a plain lock.
	budget   *waitBudget // It is nil until the call has begun to wait.
}

// TTL sets how long a lease lasts without a renewal, and so how long a holder that has died blocks
// others. The default is the namespace's, which is 30 seconds unless it was changed.
func TTL(ttl time.Duration) Option { return func(o *options) { o.ttl = ttl } }

// StopTime sets how long the work needs to stop. The loss of the lease is reported that much
// earlier. The default is 0.
func StopTime(stopTime time.Duration) Option { return func(o *options) { o.stopTime = stopTime } }

// MaxWait limits the wait for a lock, and for the service during an outage. It counts from the start
// of the call. After that time, the call fails with [ErrHeld], or with the error of the outage. By
// default, a call waits for as long as its context allows.
//
// Unlike a deadline of the context, MaxWait does not limit the work under the lock.
func MaxWait(wait time.Duration) Option {
	return func(o *options) { o.maxWait = clamp(wait, 0, never) }
}

// NoWait makes a call fail with [ErrHeld] if the lock is not free.
func NoWait() Option { return MaxWait(0) }

// MaxHold limits how long a lock or a leadership is held, counted from when the caller gets it. The
// lock is then lost with the cause HOLD_LIMIT. It is not renewed again, so it expires even if the
// work hangs. A lock on a session cannot have this limit.
func MaxHold(limit time.Duration) Option {
	return func(o *options) { o.maxHold = shorter(limit, never) }
}

// Owner replaces [Config.Owner] for one lease.
func Owner(owner string) Option { return func(o *options) { o.owner = owner } }

// Metadata attaches up to 16 entries to a lock, which [Client.Describe] shows.
func Metadata(entries map[string]string) Option {
	copied := make(map[string]string, len(entries))
	for key, value := range entries {
		copied[key] = value
	}
	return func(o *options) { o.metadata = copied }
}

// OnSession makes a lock live as long as a session, instead of having a TTL and renewals of its own.
func OnSession(session *Session) Option {
	return func(o *options) {
		o.session = nil
		if session != nil {
			o.session = session.sessionState
		}
	}
}

// QueueLocally is an option of [Client.OpenSession]. It makes calls that want the same lock on the
// session wait for each other within the process, in order of arrival. Without it, and for a call
// with [NoWait], the service refuses the second call with ALREADY_HELD or ALREADY_WAITING. Calls
// with [Shared] overlap in both cases.
func QueueLocally() Option { return func(o *options) { o.queueLocally = true } }

func (c *Client) readOptions(list []Option) options {
	o := options{maxWait: never, maxHold: never, owner: c.owner}
	for _, apply := range list {
		apply(&o)
	}
	if o.session != nil {
		o.stopTime = longer(o.stopTime, o.session.stopTime)
	}
	return o
}

// check finds the mistakes that need no request. The service checks the rest.
func (o options) check(c *Client) *Error {
	switch {
	case o.ttl != 0 && o.ttl < time.Millisecond:
		return errTooShort("ttl", o.ttl)
	case o.stopTime != 0 && o.stopTime < time.Millisecond:
		return errTooShort("stop_time", o.stopTime)
	case o.maxHold < time.Millisecond:
		return errTooShort("max_hold", o.maxHold)
	case o.session != nil && o.maxHold != never:
		return invalidArgument("max_hold", "none on a session", "a lock on a session lasts as long as the session")
	case o.session != nil && o.session.client != c:
		return invalidArgument("session", "a session of this client", "the session belongs to another client")
	case o.session != nil && o.ttl != 0:
		return invalidArgument("ttl", "none on a session", "a lock on a session has the session's TTL")
	case o.ttl != 0:
		return checkStopTime(o.stopTime, o.ttl)
	}
	return nil
}

// checkLock is check for a lock or a leadership.
func (o options) checkLock(c *Client, name string) *Error {
	if o.queueLocally {
		return invalidArgument("queue_locally", "only for a session", "QueueLocally is an option of OpenSession")
	}
	if err := checkUTF8("resource", name); err != nil {
		return err
	}
	if o.campaign != nil {
		if err := checkUTF8("value", *o.campaign); err != nil {
			return err
		}
		if err := o.mode.checkExclusive("a leadership"); err != nil {
			return err
		}
	}
	if err := o.mode.check(); err != nil {
		return err
	}
	return o.check(c)
}

// errTooShort explains the usual cause, which is a number without a unit.
func errTooShort(field string, d time.Duration) *Error {
	return invalidArgument(field, "at least 1ms", "%s is %v, which is too short; write a duration such as 5*time.Second", field, d)
}

func checkStopTime(stopTime, ttl time.Duration) *Error {
	if stopTime < usableTime(ttl) {
		return nil
	}
	return invalidArgument("stop_time", "below "+usableTime(ttl).String(),
		"a stop time of %v leaves no time for work within a TTL of %v", stopTime, ttl)
}

// checkUTF8 is needed because encoding/json replaces invalid bytes, which would make different
// names or keys equal.
func checkUTF8(field, text string) *Error {
	if utf8.ValidString(text) {
		return nil
	}
	return invalidArgument(field, "UTF-8", "the %s is not valid UTF-8", field)
}
