package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Use these values with [errors.Is] to classify an error, and [errors.As] with an [*Error] for the
// details. An error that is due to the caller's context also matches that context's error.
var (
	// ErrRefused matches every refusal: the service understood the request and declined it.
	ErrRefused = errors.New("holdfast: refused")
	// ErrHeld matches the refusals that mean that the lock was not free in time. Their codes are
	// HELD, DELAYED and WAIT_TIMEOUT.
	ErrHeld = errors.New("holdfast: held by another client")
	// ErrLost means that a lock, a leadership or a session ended while it was in use.
	ErrLost = errors.New("holdfast: lost")
	// ErrReleased means that a lock was used after its release.
	ErrReleased = errors.New("holdfast: released")
	// ErrClosed means that a client, a session or a stream was used after its Close.
	ErrClosed = errors.New("holdfast: closed")
	// ErrUnavailable means that the service was unreachable or overloaded, and nothing was changed.
	ErrUnavailable = errors.New("holdfast: unavailable")
	// ErrUnknownOutcome means that the request may have taken effect.
	ErrUnknownOutcome = errors.New("holdfast: unknown outcome")
	// ErrInvalidArgument means that the input named by [Error.Field] is invalid.
	ErrInvalidArgument = errors.New("holdfast: invalid argument")
	// ErrUnauthenticated means that the token or the certificate is missing or invalid.
	ErrUnauthenticated = errors.New("holdfast: unauthenticated")
	// ErrPermissionDenied means that the identity lacks a right.
	ErrPermissionDenied = errors.New("holdfast: permission denied")
	// ErrNotFound means that the namespace or the pool does not exist.
	ErrNotFound = errors.New("holdfast: not found")
	// ErrUnsupported means that the service lacks a feature.
	ErrUnsupported = errors.New("holdfast: unsupported")
	// ErrRunNotRecorded means that the job of [Client.RunOnce] has returned nil, but may run again.
	// Either its context had ended, or the service has not confirmed its record. The error wraps the reason.
	ErrRunNotRecorded = errors.New("holdfast: run not recorded")
	// ErrRunMissed means that [Client.RunOnce] could not start its job in time for its period. The
	// error also matches [ErrHeld], and wraps the last outage if there was one.
	ErrRunMissed = errors.New("holdfast: run missed")
)

const (
	codeAlreadyHeld      = "ALREADY_HELD"
	codeAlreadyWaiting   = "ALREADY_WAITING"
	codeCancelled        = "CANCELLED"
	codeClosed           = "CLOSED"
	codeDeadlineExceeded = "DEADLINE_EXCEEDED"
	codeDelayed          = "DELAYED"
	codeEnded            = "ENDED"
	codeGrantsBlocked    = "GRANTS_BLOCKED"
	codeHeld             = "HELD"
	codeInvalidArgument  = "INVALID_ARGUMENT"
	codeLost             = "LOST"
	codeNotFound         = "NOT_FOUND"
	codeNotRecorded      = "NOT_RECORDED"
	codeOverloaded       = "OVERLOADED"
	codePermissionDenied = "PERMISSION_DENIED"
	codeQueueFull        = "QUEUE_FULL"
	codeReleased         = "RELEASED"
	codeRunMissed        = "RUN_MISSED"
	codeSessionEnded     = "SESSION_ENDED"
	codeStateFull        = "STATE_FULL"
	codeTenantLimit      = "TENANT_LIMIT"
	codeUnauthenticated  = "UNAUTHENTICATED"
	codeUnavailable      = "UNAVAILABLE"
	codeUnknownOutcome   = "UNKNOWN_OUTCOME"
	codeUnsupported      = "UNSUPPORTED"
	codeWaitTimeout      = "WAIT_TIMEOUT"
)

var sentinelOfCode = map[string]error{
	codeClosed:           ErrClosed,
	codeDelayed:          ErrHeld,
	codeHeld:             ErrHeld,
	codeInvalidArgument:  ErrInvalidArgument,
	codeLost:             ErrLost,
	codeNotFound:         ErrNotFound,
	codeNotRecorded:      ErrRunNotRecorded,
	codeOverloaded:       ErrUnavailable,
	codePermissionDenied: ErrPermissionDenied,
	codeReleased:         ErrReleased,
	codeRunMissed:        ErrRunMissed,
	codeUnauthenticated:  ErrUnauthenticated,
	codeUnavailable:      ErrUnavailable,
	codeUnknownOutcome:   ErrUnknownOutcome,
	codeUnsupported:      ErrUnsupported,
	codeWaitTimeout:      ErrHeld,
}

// Error is the type of the errors that this package returns.
type Error struct {
	// Code is a code from the service's list of errors and refusals, such as "HELD" or
	// "UNAVAILABLE". The library adds "LOST", "RELEASED", "CLOSED", "NOT_RECORDED" and
	// "RUN_MISSED". If the caller's context has ended, the code is "CANCELLED" or "DEADLINE_EXCEEDED".
	Code string
	// Message explains the error to people. Its wording may change.
	Message string
	// Field names the invalid input.
	Field string
	// Limit says what Field accepts, or which limit caused a refusal.
	Limit string
	// Cause says why a lease ended, such as "EXPIRED" or "BROKEN". It is "CLIENT_CLOSED" after
	// [Client.Close].
	Cause string
	// Holder describes who held the lock when it was refused. It is nil if nobody did, and the
	// oldest holder if several did.
	Holder *Holder
	// Sharing is nil unless the lock was shared when it was refused.
	Sharing *Sharing
	// QueueLength is the number of clients that were waiting when the lock was refused.
	QueueLength int
	// RetryAfter is the time after which a new request may succeed, or 0 if that is unknown.
	RetryAfter time.Duration
	// Key names the period of a missed run, or is "" if the service has never said which it is.
	Key string

	refusal      bool
	noDescriptor bool // The process could not open a connection, which says nothing about the endpoint.
	fromService  bool // The service has sent it, and not a proxy or the library.
	wrapped      error
	advice       retryAdvice
}

// Error returns the code and the message.
func (e *Error) Error() string { return "holdfast: " + e.Code + ": " + e.Message }

// Is reports whether the error belongs to the class of one of this package's Err values.
func (e *Error) Is(target error) bool {
	if target == ErrRefused {
		return e.refusal
	}
	return target != nil && target == sentinelOfCode[e.Code] || target == ErrHeld && e.Code == codeRunMissed
}

// Unwrap returns the error that caused this one, or nil.
func (e *Error) Unwrap() error { return e.wrapped }

// orNil converts to the error interface without turning a nil pointer into a non-nil error.
func (e *Error) orNil() error {
	if e == nil {
		return nil
	}
	return e
}

// transient reports whether the same request may succeed later or at another endpoint.
func (e *Error) transient() bool {
	return !e.refusal && (e.Code == codeUnavailable || e.Code == codeOverloaded || e.Code == codeUnknownOutcome)
}

// withCode returns a copy that has another code.
func (e *Error) withCode(code string) *Error {
	changed := *e
	changed.Code = code
	return &changed
}

func newError(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func invalidArgument(field, limit, format string, args ...any) *Error {
	err := newError(codeInvalidArgument, format, args...)
	err.Field, err.Limit = field, limit
	return err
}

// contextError returns nil while ctx has not ended.
func contextError(ctx context.Context) *Error {
	err := ctx.Err()
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return &Error{Code: codeDeadlineExceeded, Message: err.Error(), wrapped: err}
	default:
		return &Error{Code: codeCancelled, Message: err.Error(), wrapped: err}
	}
}
