package holdfast

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"example.com/holdfast/internal/wire"
)

// decode stores the body of a successful response in *result, or returns the response's error.
func decode[T any](r *response, result *T) *Error {
	if r.status != http.StatusOK {
		return responseError(r)
	}
	var decoded T
	if json.Unmarshal(r.body, &decoded) != nil || !wire.IsComplete(&decoded) {
		return errNotHoldfast(r.status)
	}
	*result = decoded
	return nil
}

// responseError returns the error of a response whose status is not 200.
func responseError(r *response) *Error {
	var err *Error
	if problem, ok := problemOf(r); ok {
		err = problemError(problem)
	} else {
		err = errNotHoldfast(r.status)
	}
	if seconds, parseErr := strconv.ParseUint(r.header.Get("Retry-After"), 10, 31); parseErr == nil && err.RetryAfter == 0 {
		err.RetryAfter = time.Duration(seconds) * time.Second
	}
	err.advice = parseRetryAdvice(r.header.Get(retryHereHeader))
	return err
}

// problemOf reports whether a response is an error or a refusal of Holdfast's own, and returns it. The
// refusals of rate limits have standard types.
func problemOf(r *response) (problem wire.Problem, ok bool) {
	if r.status == http.StatusOK || json.Unmarshal(r.body, &problem) != nil || problem.Reason == "" {
		return problem, false
	}
	problem.Status = int32(r.status)
	return problem, strings.HasPrefix(problem.Type, wire.OwnProblemType) ||
		strings.HasPrefix(problem.Type, "https://iana.org/assignments/http-problem-types#")
}

var codeOfCredentialStatus = map[int]string{
	http.StatusUnauthorized:      codeUnauthenticated,
	http.StatusForbidden:         codePermissionDenied,
	http.StatusProxyAuthRequired: codeUnauthenticated,
}

// errNotHoldfast describes the response of something else, such as a proxy. That is an outage, unless
// it refuses the credentials. The error does not quote the body, which may contain a lease ID.
func errNotHoldfast(status int) *Error {
	code, refusesCredentials := codeOfCredentialStatus[status]
	switch {
	case refusesCredentials:
	case status >= 300 && status < 500:
		code = codeUnavailable
	default:
		code = codeUnknownOutcome // A proxy may fail after it has forwarded the request.
	}
	return newError(code, "the response has status %d and is not from Holdfast", status)
}

var codeOfStatus = map[int]string{
	http.StatusUnauthorized:       codeUnauthenticated,
	http.StatusForbidden:          codePermissionDenied,
	http.StatusNotFound:           codeNotFound,
	http.StatusRequestTimeout:     codeUnavailable,
	http.StatusConflict:           codeUnsupported,
	http.StatusTooManyRequests:    codeOverloaded,
	http.StatusServiceUnavailable: codeUnavailable,
}

func problemError(problem wire.Problem) *Error {
	status := int(problem.Status)
	code, known := codeOfStatus[status]
	switch {
	case code == codeNotFound && problem.Field == "path":
		code = codeUnsupported // The endpoint does not offer the route.
	case known:
	case status >= 400 && status < 500:
		code = codeInvalidArgument
	default:
		code = codeUnknownOutcome
	}
	return &Error{
		Code:        code,
		Message:     problem.Detail,
		Field:       problem.Field,
		Limit:       problem.Limit,
		RetryAfter:  time.Duration(problem.RetryAfter),
		fromService: true,
	}
}
