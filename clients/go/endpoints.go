package holdfast

import (
	"net"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	defaultPort = "7420"
	// The client does not follow a hint to a leader that has failed this recently.
	failureMemory = 30 * time.Second
	// A client follows the leader only after this many hints within hintWindow. Others stay where they
	// are, so that the death of the leader does not displace all of them at once.
	hintsToFollow = 16
	hintWindow    = time.Second
	// A holder returns to its first endpoint after once to twice the first delay. Otherwise each restart
	// would gather more clients on the remaining nodes, until one failure displaced nearly all of them.
	returnDelayFirst = 15 * time.Second
	returnDelayMax   = 5 * time.Minute
	// A client that has followed the leader waits longer, since it may still be busy.
	returnDelayBusy = 150 * time.Second
)

// endpoint is the address of a server or an agent, in the form HOST:PORT or unix:PATH.
type endpoint string

func (e endpoint) socketPath() (path string, ok bool) { return cutPrefix(string(e), "unix:") }

func (e endpoint) isSocket() bool {
	_, ok := e.socketPath()
	return ok
}

// isLocal reports whether the endpoint is a socket or a loopback address.
func (e endpoint) isLocal() bool {
	host, _, _ := net.SplitHostPort(string(e))
	return e.isSocket() || host == "localhost" || net.ParseIP(host).IsLoopback()
}

// host returns the value of the Host header, which has no place for the zone of an IPv6 address.
func (e endpoint) host() string {
	if e.isSocket() {
		return "localhost"
	}
	address, zone, _ := strings.Cut(string(e), "%")
	if end := strings.LastIndexByte(zone, ']'); end >= 0 {
		return address + zone[end:]
	}
	return string(e)
}

// endpointList is a parsed list of endpoints.
type endpointList struct {
	all      []endpoint
	https    bool              // An entry asks for TLS.
	http     bool              // An entry lets the token travel without TLS.
	portless map[endpoint]bool // These entries have the default port because they name none.
}

// parseEndpoints reads a list in the syntax of the holdfast command.
func parseEndpoints(text string) (endpointList, *Error) {
	list := endpointList{portless: map[endpoint]bool{}}
	isSeparator := func(r rune) bool { return strings.ContainsRune(", \t\r\n;", r) }
	words := strings.FieldsFunc(text, isSeparator)
	// This check comes first and quotes nothing, because a password can contain a separator.
	for _, word := range words {
		if strings.ContainsAny(word, "@?") && !strings.HasPrefix(word, "unix:") {
			return endpointList{}, invalidArgument("endpoints", "HOST:PORT,...",
				"an endpoint cannot contain a user, a password or a query; use Token or TokenFile for credentials")
		}
	}
	for _, word := range words {
		address, secure := cutPrefix(word, "https://")
		list.https = list.https || secure
		list.http = list.http || strings.HasPrefix(word, "http://")
		address = strings.TrimPrefix(strings.TrimPrefix(address, "http://"), "grpc://")
		address = strings.TrimRight(address, "/")
		parsed, ok := parseAddress(address)
		if !ok {
			return endpointList{}, invalidArgument("endpoints", "HOST:PORT,...",
				"%q is not HOST:PORT or unix:PATH", word)
		}
		list.all = append(list.all, parsed)
		list.portless[parsed] = !parsed.isSocket() && !strings.HasSuffix(address, string(parsed))
	}
	return list, nil
}

func parseAddress(address string) (endpoint, bool) {
	if path, ok := cutPrefix(address, "unix:"); ok {
		if strings.HasPrefix(path, "///") {
			path = "/" + strings.TrimLeft(path, "/")
		}
		return endpoint("unix:" + path), path != ""
	}
	// The holdfast command accepts these target names of gRPC.
	for _, scheme := range []string{"dns:///", "dns:", "ipv4:", "ipv6:"} {
		if rest, ok := cutPrefix(address, scheme); ok && !isPort(rest) {
			address = rest
			break
		}
	}
	if !strings.Contains(address, ":") || strings.HasSuffix(address, "]") {
		address += ":" + defaultPort
	}
	host, port, err := net.SplitHostPort(address)
	isForbidden := func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`/?#@"'`, r) }
	if err != nil || host == "" || strings.IndexFunc(host, isForbidden) >= 0 || !isPort(port) {
		return "", false
	}
	return endpoint(address), true
}

func isPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}

func cutPrefix(text, prefix string) (rest string, found bool) {
	return strings.TrimPrefix(text, prefix), strings.HasPrefix(text, prefix)
}

// endpointRing chooses the endpoint for all attempts of a client (rules C13 and C34).
type endpointRing struct {
	all      []endpoint
	portless map[endpoint]bool
	hasAgent bool

	mu       sync.Mutex
	index    int
	failedAt map[endpoint]time.Duration
	// hints counts the responses that have named a leader since firstHintAt.
	hints       int
	firstHintAt time.Duration
	// These plan the next return while index is not 0.
	returnAt, returnDelay time.Duration
}

func newEndpointRing(list endpointList, order EndpointOrder) *endpointRing {
	ring := &endpointRing{portless: list.portless, failedAt: map[endpoint]time.Duration{}}
	seen := map[endpoint]bool{}
	for _, e := range list.all {
		if !seen[e] {
			seen[e] = true
			ring.all = append(ring.all, e)
		}
		ring.hasAgent = ring.hasAgent || e.isSocket()
	}
	// A list with an agent states a preference: the other endpoints are for when the agent is down.
	if order == RandomOrder && !ring.hasAgent {
		shuffle(ring.all)
	}
	return ring
}

func (r *endpointRing) current() endpoint {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.all[r.index]
}

// markFailed moves on by one endpoint, however many concurrent attempts have failed at e.
func (r *endpointRing) markFailed(e endpoint, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failedAt[e] = now
	if r.all[r.index] == e {
		r.moveTo((r.index+1)%len(r.all), returnDelayFirst, now)
	}
}

// prefer moves to the leader that a standby has named, if the client is busy.
func (r *endpointRing) prefer(leader endpoint, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hints == 0 || now-r.firstHintAt >= hintWindow {
		r.hints, r.firstHintAt = 0, now
	}
	if r.hints++; r.hints < hintsToFollow {
		return
	}
	if failedAt, ok := r.failedAt[leader]; ok && now-failedAt < failureMemory {
		return
	}
	for i, e := range r.all {
		if e == leader {
			r.moveTo(i, returnDelayBusy, now)
		}
	}
}

// moveTo expects the caller to hold r.mu.
func (r *endpointRing) moveTo(index int, returnDelay, now time.Duration) {
	if r.index == 0 {
		r.returnDelay = time.Duration((1 + jitter()) * float64(returnDelay))
		r.returnAt = now + r.returnDelay
	}
	r.index = index
}

// beginReturn reports whether a renewal should try the first endpoint now. Other calls stay where
// they are until it has succeeded, so that an endpoint which is still down delays none of them. A
// client of an agent never returns, because no server knows the agent's leases.
func (r *endpointRing) beginReturn(now time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.index == 0 || now < r.returnAt || r.hasAgent {
		return false
	}
	r.returnDelay = shorter(2*r.returnDelay, returnDelayMax)
	r.returnAt = now + r.returnDelay
	return true
}

func (r *endpointRing) completeReturn() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index = 0
}
