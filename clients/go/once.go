package holdfast

import (
	"context"
	"fmt"
	"time"

	"example.com/holdfast/internal/wire"
)

// recordTimeout limits the attempts to record a success.
const recordTimeout = time.Minute

// Once says how often [Client.RunOnce] runs a job. Use [OncePer] or [OnceFor].
type Once struct {
	period   time.Duration
	key      string
	remember time.Duration
}

// OncePer runs a job once in each period, which is a whole number of seconds up to 366 days. The
// service's clock decides which period it is.
func OncePer(period time.Duration) Once { return Once{period: period} }

// OnceFor runs a job once for a key, such as a date or the name of a migration. The service
// remembers the success for the given time.
func OnceFor(key string, remember time.Duration) Once { return Once{key: key, remember: remember} }

func (o Once) check() *Error {
	switch {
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
	// Key is the key of [OnceFor], or names the period, as in "2027-01-31T12:00:00Z/PT3600S".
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
// in any process. The job has succeeded if it returns nil while the lock is held, so a job
// that stops early because its context has ended must return an error.
//
// While another process runs the job, RunOnce waits. It takes over if that run fails, and otherwise
// returns a [Run] whose Ran is false. The options, the job's context and the errors are those of
// [Client.WithLock]. In addition, the error matches [ErrRunNotRecorded] if the job has succeeded but
// may run again, and [ErrUnsupported] if the service is below feature level 6.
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
	run, due, err := c.checkRun(ctx, name, once)
	if due == nil {
		return run, err.orNil()
	}
	// The wait may last into the next period, and a success in this one still counts (rule C25).
	once.key = due.Key
	lock, err := c.acquire(ctx, name, o)
	if err != nil {
		if err.refusal {
			if run, due, checkErr := c.checkRun(ctx, name, once); due == nil && checkErr == nil {
				return run, nil
			}
		}
		return Run{}, err
	}

	releaseErr, workErr := runWork(ctx, []*Lock{lock}, func(workCtx context.Context) error {
		if run, due, err = c.checkRun(workCtx, name, once); due == nil {
			return err.orNil()
		}
		if err := lock.check(); err != nil {
			return err // Another process may have run the job since the response.
		}
		if err := job(workCtx, lock, due.Key); err != nil {
			return err
		}
		if err := lock.check(); err != nil {
			return err
		}
		run = Run{Ran: true, Key: due.Key, Owner: o.owner, Token: lock.token}
		return lock.recordRun(ctx, due).orNil()
	})
	if run.Key != "" {
		// The job has succeeded, so a later loss of the lock does not matter.
		return run, workErr
	}
	return Run{}, workResult(releaseErr, workErr)
}

// checkRun returns exactly one of an earlier success, what is due, and an error.
func (c *Client) checkRun(ctx context.Context, name string, once Once) (Run, *wire.CheckRunResponseDue, *Error) {
	var result wire.CheckRunResponse
	err := query(ctx, c, "locks/check-run", name, wire.CheckRunRequest{
		Namespace: c.namespace,
		Resource:  name,
		Key:       once.key,
		Remember:  wire.Duration(once.remember),
		Period:    wire.Duration(once.period),
	}, &result)
	switch done := result.Done; {
	case err != nil:
		return Run{}, nil, explainOldService("running a job once", err)
	case done != nil && done.Key != "":
		run := Run{Key: done.Key, Owner: done.Owner, Token: done.FencingToken, SucceededAt: valueOf(done.SucceededAt)}
		return run, nil, nil
	case result.Due != nil && result.Due.Key != "":
		return Run{}, result.Due, nil
	case result.Refused != nil:
		return Run{}, nil, refusalError(name, result.Refused)
	}
	return Run{}, nil, errInvalidResponse().withCode(codeUnavailable)
}

// recordRun records a success while the lock is held. Without the record the job runs again, so
// this goes on briefly even after the caller's context has ended.
func (l *lockState) recordRun(caller context.Context, due *wire.CheckRunResponseDue) *Error {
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
		Namespace: c.namespace, Resource: l.resource, LeaseID: l.leaseID, Key: due.Key, Remember: due.Remember,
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
	message := fmt.Sprintf("the job of lock %q has succeeded, but was not recorded and may run again: %s",
		l.name, err.Message)
	return &Error{Code: codeNotRecorded, Message: message, Cause: err.Cause, wrapped: err}
}
