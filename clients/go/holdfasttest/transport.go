package holdfasttest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"

	"example.com/holdfast/internal/bridge"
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
	"locks/check-period":   post((*MemoryService).checkPeriod),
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
type transport struct {
	service   *MemoryService
	namespace string // Every request of the client names it.
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	result, err := t.service.handle(r, t.namespace)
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
		result = value
	}
	if problem, ok := result.(*wire.Problem); ok {
		response.StatusCode = int(problem.Status)
	}
	body, err := json.Marshal(result)
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, err
}

func (s *MemoryService) handle(r *http.Request, namespace string) (any, error) {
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
	if problem := checkNamespace(namespace); problem != nil {
		return problem, nil
	}
	return route(s, r), nil
}

func unsupported(what string) *wire.Problem {
	return newProblem(http.StatusConflict, "FAILED_PRECONDITION", "the in-memory service does not support "+what)
}

func newProblem(status int32, reason, detail string) *wire.Problem {
	return &wire.Problem{Type: wire.OwnProblemType, Status: status, Reason: reason, Detail: detail}
}
