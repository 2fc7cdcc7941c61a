package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/holdfast/internal/wire"
)

// recordTimeout limits the attempts to record a success.
const recordTimeout = time.Minute

// Calendar is a kind of period that follows the clocks of a time zone.
type Calendar string

const (
	// Day has keys such as "2030-01-31".
	Day Calendar = "DAY"
	// Week begins on Monday, and has keys such as "2030-W05".
	Week Calendar = "WEEK"
	// Month has keys such as "2030-01".
	Month Calendar = "MONTH"
)

// calendarLengths limit a call's wait until the service has said how much time it has.
var calendarLengths = map[Calendar]time.Duration{
	Day: 24 * time.Hour, Week: 7 * 24 * time.Hour, Month: 31 * 24 * time.Hour,
}

// Once says how often [Client.RunOnce] runs a job. Use [OncePer], [OncePerCalendar] or [OnceFor].
type Once struct {
	period   time.Duration // For a calendar, this is its usual length.
	calendar Calendar
	timeZone string
	key      string
	remember time.Duration
}

// OncePer runs a job once in each period, which is a whole number of seconds up to 366 days. The
// service's clock decides which period it is.
func OncePer(period time.Duration) Once { return Once{period: period} }

// OncePerCalendar runs a job once in each day, week or month of an IANA time zone, such as
// "Europe/London". The service's clock decides which period it is.
func OncePerCalendar(calendar Calendar, timeZone string) Once {
	return Once{period: calendarLengths[calendar], calendar: calendar, timeZone: timeZone}
}

// OnceFor runs a job once for a key, such as a date or the name of a migration. The service
// remembers the success for the given time.
func OnceFor(key string, remember time.Duration) Once { return Once{key: key, remember: remember} }

func (o Once) check() *Error {
	switch {
	case o.calendar != "" && o.period == 0:
		return invalidArgument("calendar", "Day, Week or Month", "the calendar period is %q", o.calendar)
	case (o.calendar == "") != (o.timeZone == ""):
		return invalidArgument("time_zone", "a name such as Europe/London",
			"a calendar period needs a time zone, and a time zone needs a calendar period")
	case o.period != 0 && (o.period < time.Second || o.period%time.Second != 0):
		return invalidArgument("period", "whole seconds",
			"the period is %v; write a duration such as time.Hour", o.period)
	case o.period == 0 && o.key == "":
		return invalidArgument("key", "a key or a period", "the job has neither a key nor a period")
	case o.period == 0 && o.remember < time.Second:
		return invalidArgument("remember", "at least 1s",
			"remember is %v; write a duration such as time.Hour", o.remember)
	}
	return checkUTF8("key", o.key)
}

// Run describes the successful run of a job.
type Run struct {
	// Ran is true if this call ran the job, and false if it was done already.
	Ran bool
	// Key is the key of [OnceFor], or names the period, as in "2027-01-31T12:00:00Z/PT3600S" or
	// "2027-01-31".
	Key string
	// Owner is the owner of the lock under which the job succeeded.
	Owner string
	// Token is the fencing token of that lock.
	Token uint64
	// SucceededAt is the server's wall-clock time of the success. It is zero if Ran is true.
	SucceededAt time.Time
}

// Job is the work of [Client.RunOnce]. It gets the key that [Run.Key] describes.
type Job func(ctx context.Context, lock *Lock, key string) error

// RunOnce runs a job under a lock, unless it has already succeeded in this period or for this key,
// in any process. The job has succeeded if it returns nil before its context has ended.
//
// While another process runs the job, RunOnce waits. It takes over if that run fails, and otherwise
// returns a [Run] whose Ran is false. A call belongs to the period in which it began, even if its
// turn comes in the next one. Shortly before that one ends, it gives up with [ErrRunMissed].
//
// The options, the job's context and the other errors are those of [Client.WithLock]. In addition,
// the error matches [ErrRunNotRecorded] if the job has returned nil but may run again.
func (c *Client) RunOnce(ctx context.Context, name string, once Once, job Job, options ...Option) (Run, error) {
	o := c.readOptions(options)
	o.scoped = true
	if err := o.checkLock(c, name); err != nil {
		return Run{}, err
	}
	if err := o.mode.checkExclusive("the lock of a job"); err != nil {
		return Run{}, err
	}
	if err := once.check(); err != nil {
		return Run{}, err
	}
	if job == nil {
		return Run{}, invalidArgument("job", "a function", "the job is nil")
	}
	o.budget = c.beginWait(o.maxWait)
	r := &runner{client: c, name: name, options: o, once: once, job: job}
	err := r.checkFirst(ctx)
	if err != nil && err.Code != codeRunMissed && o.budget.endedAtDeadline(err) {
		err = r.missed()
	}
	for err == nil && r.result.Key == "" {
		var lock *Lock
		if lock, err = c.obtain(ctx, name, o); err != nil {
			err = r.checkAfterFailure(ctx, err)
		} else if again, workErr := r.runUnder(ctx, lock); !again {
			return r.result, workErr
		}
	}
	return r.result, err.orNil()
}

// runner is one call of RunOnce (rule C25).
type runner struct {
	client  *Client
	name    string
	options options
	once    Once // The first response fixes its key and remember.
	job     Job
	result  Run // It has a key when the job is done, or has returned nil in this call.
}

// checkFirst finds the call's key and start deadline, unless the job is done.
func (r *runner) checkFirst(ctx context.Context) *Error {
	c, budget, once := r.client, r.options.budget, r.once
	if once.period == 0 {
		return r.checkKey(ctx, budget.retryTime(budget.start))
	}
	budget.deadline = budget.start + once.period
	message := wire.CheckPeriodRequest{
		Namespace: c.namespace, Resource: r.name,
		Calendar: wire.CheckPeriodRequestCalendar(once.calendar), TimeZone: once.timeZone,
	}
	if once.calendar == "" {
		message.Period = wire.Duration(once.period)
	}
	due, err := r.check(ctx, "locks/check-period", budget.retryTime(budget.start), func() any {
		message.Elapsed = wire.Duration(budget.elapsed())
		return message
	})
	if due == nil {
		return err
	}
	r.once.key, r.once.remember = due.Key, time.Duration(due.Remember)
	budget.deadline = budget.start + time.Duration(message.Elapsed+due.TimeLeft)
	return nil
}

// checkKey looks for a success under the call's key, and under no other.
func (r *runner) checkKey(ctx context.Context, retryTime time.Duration) *Error {
	message := wire.CheckRunRequest{
		Namespace: r.client.namespace, Resource: r.name, Key: r.once.key, Remember: wire.Duration(r.once.remember),
	}
	_, err := r.check(ctx, "locks/check-run", retryTime, func() any { return message })
	return err
}

// check returns what is due or an error, or else stores an earlier success in r.result.
func (r *runner) check(
	ctx context.Context, operation string, retryTime time.Duration, body func() any,
) (*wire.CheckRunResponseDue, *Error) {
	c := r.client
	var response wire.CheckRunResponse
	call := newCall(c, operation, nil, &response)
	call.body, call.repetition = body, readOnly
	r.options.budget.govern(call, retryTime)
	err := c.run(ctx, func(ctx context.Context) *Error { return c.send(ctx, call) })
	switch done := response.Done; {
	case err != nil:
		return nil, err
	case done != nil:
		r.result = Run{Key: done.Key, Owner: done.Owner, Token: done.FencingToken, SucceededAt: valueOf(done.SucceededAt)}
	case response.Missed != nil:
		r.once.key = response.Missed.Key
		return nil, r.missed()
	case response.Refused != nil:
		return nil, refusalError(r.name, response.Refused)
	}
	return response.Due, nil
}

// checkAfterFailure returns the error of a call that did not get the lock, or nil if the job is done.
func (r *runner) checkAfterFailure(ctx context.Context, err *Error) *Error {
	budget := r.options.budget
	switch {
	case budget.endedAtDeadline(err):
		_ = r.checkKey(ctx, 0)
		err = r.missed()
	case err.refusal:
		_ = r.checkKey(ctx, shorter(r.client.timeout, budget.untilDeadline()))
	}
	if r.result.Key != "" {
		return nil
	}
	return err
}

// runUnder runs the job if it is still due, and releases the lock. If an outage has outlasted the lock
// before the job could start, it says that the call should wait for the lock again.
func (r *runner) runUnder(ctx context.Context, lock *Lock) (again bool, err error) {
	budget, started := r.options.budget, false
	releaseErr, workErr := runWork(ctx, []*Lock{lock}, func(workCtx context.Context) error {
		err := r.checkKey(workCtx, budget.retryTime(r.client.waitClock()))
		switch lost := lock.check(); {
		case r.result.Key != "":
			return nil
		case lost != nil:
			return lost // Another process may have run the job since the response.
		case err == nil && budget.untilDeadline() <= 0, err != nil && err.transient() && budget.endedAtDeadline(err):
			return r.missed()
		case err != nil:
			return err
		}
		started = true
		return r.runJob(ctx, workCtx, lock)
	})
	if r.result.Key != "" {
		// The job has ended, so a later loss of the lock does not matter.
		return false, workErr
	}
	err = workResult(releaseErr, workErr)
	var loss *Error
	if started || !errors.As(err, &loss) || loss.Code != codeLost || loss.Cause != causeExpired {
		return false, err
	}
	if budget.untilDeadline() <= 0 && budget.outlastsDeadline() {
		return false, r.missed()
	}
	return budget.left() > 0, err
}

func (r *runner) runJob(caller, ctx context.Context, lock *Lock) error {
	lock.limitHold(r.options.maxHold)
	if err := r.job(ctx, lock, r.once.key); err != nil {
		return err
	}
	if err := lock.check(); err != nil {
		return err
	}
	r.result = Run{Ran: true, Key: r.once.key, Owner: r.options.owner, Token: lock.token}
	if stopped := contextError(caller); stopped != nil {
		return lock.notRecorded("was told to stop, so it", stopped)
	}
	return lock.recordRun(caller, r.once).orNil()
}

func (r *runner) missed() *Error {
	err := &Error{Code: codeRunMissed, Key: r.once.key, refusal: true}
	err.Message = fmt.Sprintf("the job of lock %q could not start in time for its period", r.name)
	if err.Key != "" {
		err.Message += " " + err.Key
	}
	if outage := r.options.budget.outage; outage != nil {
		err.Message += "; the last outage was: " + outage.Message
		err.wrapped = outage.withCode(codeUnavailable)
	}
	return err
}

// recordRun records a success while the lock is held. Without the record the job runs again, so
// this goes on briefly even after the caller's context has ended.
func (l *lockState) recordRun(caller context.Context, once Once) *Error {
	c := l.client
	ctx, cancel := l.context(context.Background())
	defer cancel()
	go func() {
		select {
		case <-caller.Done():
			sleep(ctx, attemptTimeout)
			cancel()
		case <-ctx.Done():
		}
	}()

	var result wire.RecordRunResponse
	call := newCall(c, "locks/record-run", wire.RecordRunRequest{
		Namespace: c.namespace, Resource: l.resource, LeaseID: l.leaseID,
		Key: once.key, Remember: wire.Duration(once.remember),
	}, &result)
	call.until = c.now() + recordTimeout
	err := c.send(ctx, call)
	switch lost := l.check(); {
	case err == nil && result.Recorded:
		return nil
	case err == nil && result.Refused != nil:
		err = refusalError(l.name, result.Refused)
	case err == nil:
		err = l.lossError(causeOfEnd(result.Cause), "")
	case lost != nil:
		err = lost
	}
	return l.notRecorded("has succeeded, but", err)
}

func (l *lockState) notRecorded(what string, err *Error) *Error {
	message := fmt.Sprintf("the job of lock %q %s was not recorded and may run again: %s", l.name, what, err.Message)
	return &Error{Code: codeNotRecorded, Message: message, Cause: err.Cause, wrapped: err}
}
