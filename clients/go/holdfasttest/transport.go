package holdfasttest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"example.com/holdfast/internal/bridge"
	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// handler carries out a request while the service is locked. Its result is the message of the
// response, a *wire.Problem, a decision, a *stream, or a *request whose outcome is to be awaited.
type handler func(s *MemoryService, r *http.Request) any

var routes = map[string]handler{
	"allow":                post((*MemoryService).allow),
	"elections/campaign":   post((*MemoryService).campaign),
	"elections/leader":     post((*MemoryService).leader),
	"elections/observe":    (*MemoryService).observe,
	"elections/proclaim":   post((*MemoryService).proclaim),
	"elections/resign":     post((*MemoryService).release),
	"locks/acquire":        post((*MemoryService).acquire),
	"locks/acquire-shared": post((*MemoryService).acquireShared),
	"locks/cancel":         post((*MemoryService).cancel),
	"locks/check-run":      post((*MemoryService).checkRun),
	"locks/describe":       post((*MemoryService).describe),
	"locks/record-run":     post((*MemoryService).recordRun),
	"locks/release":        post((*MemoryService).release),
	"locks/renew":          post((*MemoryService).renew),
	"locks/watch":          (*MemoryService).watch,
	"sessions/close":       post((*MemoryService).closeSession),
	"sessions/keep-alive":  post((*MemoryService).keepAlive),
	"sessions/open":        post((*MemoryService).openSession),
}

// These requests take effect during an outage although they fail. That stands for the retries of a
// real client, for which a test would have to wait.
var cleanups = map[string]bool{
	"elections/resign": true, "locks/cancel": true, "locks/release": true, "sessions/close": true,
}

func post[Message any](handle func(*MemoryService, Message) any) handler {
	return func(s *MemoryService, r *http.Request) any {
		var message Message
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			return invalid("body", "JSON", "%v", err)
		}
		return handle(s, message)
	}
}

// transport connects a client to the service.
type transport struct{ service *MemoryService }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	result, err := t.service.handle(r)
	if err != nil {
		return nil, err
	}
	// This tells the client that the request has arrived, and needs a cancellation if it is abandoned.
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	response := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}}
	switch value := result.(type) {
	case *stream:
		response.Body = io.NopCloser(value)
		return response, nil
	case *request:
		select {
		case <-value.decided:
			result = t.service.outcome(value)
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	case decision:
		response.Header, response.StatusCode = value.header, value.status
		result = value.message
	}
	if problem, ok := result.(*wire.Problem); ok {
		response.StatusCode = int(problem.Status)
	}
	body, err := json.Marshal(result)
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, err
}

func (s *MemoryService) handle(r *http.Request) (any, error) {
	s.enter()
	defer s.leave()
	operation := strings.TrimPrefix(r.URL.Path, "/v1/")
	route := routes[operation]
	switch {
	case s.down:
		if cleanups[operation] {
			route(s, r)
		}
		return nil, bridge.ErrOutage
	case route == nil:
		return unsupported(operation), nil
	}
	return route(s, r), nil
}

func unsupported(what string) *wire.Problem {
	detail := "the in-memory service does not support " + what
	return &wire.Problem{Status: http.StatusConflict, Reason: "FAILED_PRECONDITION", Detail: detail}
}

func invalid(field, limit, format string, args ...any) *wire.Problem {
	return &wire.Problem{
		Status: http.StatusBadRequest, Reason: "INVALID_ARGUMENT",
		Field: field, Limit: limit, Detail: field + " " + fmt.Sprintf(format, args...),
	}
}

// firstProblem returns the first result of several checks that is not nil.
func firstProblem(problems ...*wire.Problem) *wire.Problem {
	for _, problem := range problems {
		if problem != nil {
			return problem
		}
	}
	return nil
}

func checkName(name string) *wire.Problem {
	return checkText("resource", name, len(lockname.Decode(name)), 1, 1024)
}

// checkText checks a text that counts as this many bytes.
func checkText(field, text string, size, least, most int) *wire.Problem {
	limit := fmt.Sprintf("%d to %d bytes of UTF-8 without control characters", least, most)
	switch {
	case size < least || size > most:
		return invalid(field, limit, "has %d bytes", size)
	case !utf8.ValidString(text) || strings.IndexFunc(text, unicode.IsControl) >= 0:
		return invalid(field, limit, "%q has a control character or is not UTF-8", text)
	}
	return nil
}

// checkDuration accepts 0, which stands for an absent field, and a second up to the given limit.
func checkDuration(field string, d wire.Duration, most time.Duration) *wire.Problem {
	if d != 0 && (time.Duration(d) < time.Second || time.Duration(d) > most) {
		return invalid(field, "1s to "+wire.Duration(most).String(), "is %v", d)
	}
	return nil
}
