package holdfast

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"

	"example.com/holdfast/internal/wire"
)

const (
	// The server sends a comment every 15 seconds, so a stream that is silent for this long is broken.
	silenceLimit = 45 * time.Second
	streamPause  = 50 * time.Millisecond
)

// ownEvents has the names of the events with which a stream from Holdfast can begin.
var ownEvents = map[string]bool{"started": true, "change": true, "gap": true, "leader": true, "problem": true}

// stream reads server-sent events, and reconnects by itself (rule C16). The caller of next does
// the work.
type stream struct {
	client    *Client
	operation string
	query     func() url.Values // It returns the parameters of the next connection.
	callerCtx context.Context
	ctx       context.Context // It also ends with close, and with the client.
	close     context.CancelFunc
	silence   time.Duration

	request         *request
	events          *eventReader // It is nil while there is no connection.
	disconnect      func()
	home            endpoint // If it is set, the next connection goes to this node of another region.
	redirects       int
	worked          bool // The latest connection has delivered an event.
	failures        int
	inPlace         inPlaceRetries
	reauthenticated bool
	err             *Error // It is set when the stream has ended.
}

// openStream returns a stream with its first event.
func (c *Client) openStream(ctx context.Context, operation string, query func() url.Values) (*stream, serverEvent, *Error) {
	streamCtx, cancel, err := c.untilClosed(ctx)
	if err != nil {
		return nil, serverEvent{}, err
	}
	s := &stream{client: c, operation: operation, query: query, callerCtx: ctx, ctx: streamCtx, close: cancel}
	s.silence = attemptTimeout
	first, err := s.next(c.now() + c.timeout)
	return s, first, err
}

// next returns the next event. It gives up if it has no connection at the given time.
func (s *stream) next(until time.Duration) (serverEvent, *Error) {
	for s.err == nil {
		if s.ctx.Err() != nil {
			if s.err = contextError(s.callerCtx); s.err == nil {
				s.err = newError(codeClosed, "the stream or its client is closed")
			}
			break
		}
		started := s.client.now()
		event, err := s.read()
		if err == nil {
			s.worked, s.reauthenticated, s.silence = true, false, silenceLimit
			s.inPlace = inPlaceRetries{}
			return event, nil
		}
		s.hangUp()
		if s.ctx.Err() == nil {
			s.err = s.prepareRetry(err, started, until)
		}
	}
	s.hangUp()
	s.close()
	return serverEvent{}, s.err
}

func (s *stream) read() (serverEvent, *Error) {
	isFirst := s.events == nil
	if isFirst {
		started := s.client.now()
		err := s.connect()
		s.client.reportAttempt(s.operation, s.request.endpoint, err, started)
		if err != nil {
			return serverEvent{}, err
		}
	}
	event, ioErr := s.events.next()
	if isFirst && (ioErr == io.EOF || ioErr == nil && !ownEvents[event.name]) {
		return serverEvent{}, errNotHoldfast(http.StatusOK)
	}
	if ioErr != nil {
		return serverEvent{}, s.client.transportError(s.request, ioErr)
	}
	if event.name != "problem" {
		return event, nil
	}
	var problem wire.Problem
	if json.Unmarshal([]byte(event.data), &problem) != nil {
		return serverEvent{}, errNotHoldfast(http.StatusOK)
	}
	return serverEvent{}, problemError(problem)
}

func (s *stream) connect() (err *Error) {
	c := s.client
	s.request = &request{endpoint: s.home, path: "/v1/" + s.operation, query: s.query()}
	if s.home == "" {
		s.request.endpoint = c.endpoints.current()
	}
	if c.namespace != "" {
		s.request.query.Set("namespace", c.namespace)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	timer := time.AfterFunc(attemptTimeout, cancel)
	defer timer.Stop()
	s.disconnect = cancel
	if err = c.tokens.checkDestinations(s.request.endpoint); err != nil {
		return err
	}
	if s.request.token, err = c.tokens.get(ctx); err != nil {
		return err
	}
	message, ioErr := c.transport.openStream(ctx, s.request)
	if ioErr != nil {
		return c.transportError(s.request, ioErr)
	}
	if message.StatusCode == http.StatusOK {
		c.recordRouting(message.Header)
		c.restarts.recordResponse()
		s.events = newEventReader(&timedReader{message.Body, timer, &s.silence})
		return nil
	}
	response, ioErr := c.transport.finish(s.request, message)
	if ioErr != nil {
		return c.transportError(s.request, ioErr)
	}
	return responseError(response)
}

func (s *stream) hangUp() {
	if s.disconnect != nil {
		s.disconnect()
	}
	s.events, s.disconnect = nil, nil
}

// prepareRetry chooses the next endpoint and waits for it. It returns an error if the stream ends.
func (s *stream) prepareRetry(err *Error, started, until time.Duration) *Error {
	c := s.client
	if err.Code == codeUnauthenticated && c.tokens.invalidate() && !s.reauthenticated {
		s.reauthenticated = true
		return nil
	}
	if !err.transient() {
		return err
	}
	wasRedirected := s.home != ""
	s.home = s.redirect(err)
	if !wasRedirected && s.home != "" {
		return nil
	}
	if !wasRedirected {
		if s.inPlace.consider(err.advice, started, c.now(), until); s.inPlace.accepted {
			sleep(s.ctx, s.inPlace.pause(err.advice, streamBackoff(s.inPlace.failures), c.now()))
			return nil
		}
		c.recordFailure(s.request, err)
	}
	var pause time.Duration
	s.failures++
	if s.worked {
		// The short pause limits the rate if every connection fails after its first event.
		s.worked, s.failures, pause = false, 0, backoff(1, streamPause, streamPause)
	} else if repeated := s.failures - len(c.endpoints.all) + 1; repeated > 0 {
		pause = longer(streamBackoff(repeated), err.RetryAfter)
	}
	if c.now()+pause >= until || until != never && isSimulatedOutage(err) {
		return err.withCode(codeUnavailable)
	}
	sleep(s.ctx, pause)
	return nil
}

func streamBackoff(failures int) time.Duration { return backoff(failures, streamPause, 2*time.Second) }

// redirect returns one of the endpoints of another region that err names, or "".
func (s *stream) redirect(err *Error) endpoint {
	list, _ := parseEndpoints(err.Limit)
	named := list.all
	if err.Field != "endpoints" || len(named) == 0 {
		return ""
	}
	next := named[s.redirects%len(named)]
	s.redirects++
	if next.isSocket() {
		return ""
	}
	return next
}

// decodeEvent ends the stream if an event is invalid, because the caller would otherwise miss it
// without notice.
func (s *stream) decodeEvent(event serverEvent, result any) *Error {
	if json.Unmarshal([]byte(event.data), result) == nil {
		return nil
	}
	s.err = newError(codeUnavailable, "an event of the kind %q is not a valid Holdfast message", event.name)
	s.hangUp()
	s.close()
	return s.err
}

// timedReader runs a timer during each read, so that only the server's silence counts and not the
// time that the caller takes between events.
type timedReader struct {
	reader io.Reader
	timer  *time.Timer
	limit  *time.Duration
}

func (r *timedReader) Read(buffer []byte) (int, error) {
	r.timer.Reset(*r.limit)
	defer r.timer.Stop()
	return r.reader.Read(buffer)
}
