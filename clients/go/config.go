package holdfast

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"time"
)

// EndpointOrder says in which order a client tries its endpoints.
type EndpointOrder string

const (
	// RandomOrder gives each client an order of its own, so that clients spread over the nodes.
	RandomOrder EndpointOrder = "random"
	// ListedOrder starts with the first endpoint. A list with a unix: endpoint always has this order.
	ListedOrder EndpointOrder = "listed"
)

// Config holds the settings of a [Client]. An empty field takes its value from the environment
// variable that its comment names, so the zero Config behaves like the holdfast command.
type Config struct {
	// Profile is a folder with the endpoints, the token and the authorities to trust, as written by
	// "holdfast identity add". It replaces their three variables, and other fields override it.
	// The default is HOLDFAST_PROFILE, which is used only if nothing else names endpoints, and
	// which the other variables override.
	Profile string
	// Endpoints lists the servers as HOST:PORT, or names one agent as unix:PATH. The prefix
	// https:// enables TLS. Without TLS, a token goes to another machine only with the prefix
	// http://. The default is HOLDFAST_ENDPOINTS, or else 127.0.0.1:7420.
	Endpoints []string
	// EndpointOrder is the order in which the endpoints are tried. The default is
	// HOLDFAST_ENDPOINT_ORDER, or else [RandomOrder].
	EndpointOrder EndpointOrder
	// Namespace is the namespace of all requests. The default is HOLDFAST_NAMESPACE, or else the
	// namespace "default".
	Namespace string
	// Owner tells people who holds a lock. The default is the host name and the process ID.
	Owner string
	// Timeout limits a request with all of its retries, apart from the time that it waits for a
	// lock. The default is 10 seconds.
	Timeout time.Duration

	// Token is a bearer token. Set at most one of Token, TokenFile and TokenFunc.
	Token string
	// TokenFile is a file whose first token is used. A change takes effect within a second. The
	// default is HOLDFAST_TOKEN_FILE.
	TokenFile string
	// TokenFunc returns the token. It is called for every attempt, also concurrently, so it should
	// cache a token that is slow to obtain.
	TokenFunc func(ctx context.Context) (string, error)

	// CAFile enables TLS, and names a PEM file with the authorities to trust in place of the
	// system's. The default is HOLDFAST_CA.
	CAFile string
	// CertFile and KeyFile enable TLS, and name the PEM files of a client certificate. The defaults
	// are HOLDFAST_CERT and HOLDFAST_KEY. All three files are read again for each new connection.
	CertFile, KeyFile string
	// TLS enables TLS with these settings. The three files above override parts of it, but their
	// environment variables do not.
	TLS *tls.Config

	// Hooks reports what the client does, for logs and metrics.
	Hooks Hooks

	// A profile that leaves TLS off says so, but only for its own endpoints.
	hasProfileEndpoints bool
}

// withEnvironment fills in the empty fields from the variables and the profile.
func (c Config) withEnvironment(getenv func(string) string) (Config, *Error) {
	fromEnv := func(field *string, name string) {
		if *field == "" {
			*field = getenv(name)
		}
	}
	fromEnv(&c.Namespace, "HOLDFAST_NAMESPACE")
	fromEnv((*string)(&c.EndpointOrder), "HOLDFAST_ENDPOINT_ORDER")
	if c.TLS == nil {
		fromEnv(&c.CertFile, "HOLDFAST_CERT")
		fromEnv(&c.KeyFile, "HOLDFAST_KEY")
	}
	if c.Profile != "" {
		return c.withProfile(c.Profile)
	}
	if len(c.Endpoints) == 0 {
		c.Endpoints = []string{getenv("HOLDFAST_ENDPOINTS")}
	}
	if c.Token == "" && c.TokenFunc == nil {
		fromEnv(&c.TokenFile, "HOLDFAST_TOKEN_FILE")
	}
	if c.TLS == nil {
		fromEnv(&c.CAFile, "HOLDFAST_CA")
	}
	// Other endpoints may belong to another service, which must not get the profile's token.
	if folder := getenv("HOLDFAST_PROFILE"); folder != "" && !c.hasEndpoints() {
		return c.withProfile(folder)
	}
	return c, nil
}

func (c Config) hasEndpoints() bool { return strings.Join(c.Endpoints, "") != "" }

// withDefaults fills in the empty fields, and checks the fields that need no file access.
func (c Config) withDefaults(getenv func(string) string) (Config, *Error) {
	c, err := c.withEnvironment(getenv)
	if err != nil {
		return c, err
	}
	if c.Owner == "" {
		c.Owner = defaultOwner()
	}
	if c.Timeout == 0 {
		c.Timeout = 10 * time.Second
	}
	if c.EndpointOrder == "" {
		c.EndpointOrder = RandomOrder
	}

	switch {
	case c.EndpointOrder != RandomOrder && c.EndpointOrder != ListedOrder:
		return c, invalidArgument("endpoint_order", "random or listed",
			`EndpointOrder (HOLDFAST_ENDPOINT_ORDER) must be "random" or "listed", not %q`, c.EndpointOrder)
	case c.Timeout < time.Millisecond:
		return c, errTooShort("timeout", c.Timeout)
	case c.Token != "" && c.TokenFile != "", c.TokenFunc != nil && c.Token+c.TokenFile != "":
		return c, invalidArgument("token", "one source", "set only one of Token, TokenFile and TokenFunc")
	case (c.CertFile == "") != (c.KeyFile == ""):
		return c, invalidArgument("cert", "a certificate and its key",
			"a client certificate needs both CertFile (HOLDFAST_CERT) and KeyFile (HOLDFAST_KEY)")
	}
	return c, nil
}

func defaultOwner() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	// The service accepts 128 bytes.
	if len(host) > 100 {
		host = host[:100]
	}
	return fmt.Sprintf("%s:%d", strings.ToValidUTF8(host, ""), os.Getpid())
}
