package holdfast

import (
	"context"
	"crypto/tls"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	tokenFileMaxAge = time.Second
	// An agent closes a connection after an oversized header, and that would release locks.
	maxTokenBytes = 8 << 10
)

// tokenSource supplies the bearer token of each attempt (rule C18).
type tokenSource struct {
	file     string
	function func(context.Context) (string, error)
	// The token must not leave the machine, because it would travel without TLS, unasked.
	staysLocal bool

	mu     sync.Mutex
	token  string
	readAt time.Time
}

func newTokenSource(config Config) (*tokenSource, *Error) {
	source := &tokenSource{file: config.TokenFile, function: config.TokenFunc, token: config.Token}
	if source.file == "" {
		return source, checkToken(source.token)
	}
	return source, source.readFile()
}

// checkDestinations fails if the token must not be sent to one of the endpoints.
func (s *tokenSource) checkDestinations(endpoints ...endpoint) *Error {
	for _, e := range endpoints {
		if s.staysLocal && !e.isLocal() {
			return invalidArgument("endpoints", "TLS, or an endpoint that begins with http://",
				"the token would go to %[1]s without TLS: give a CA file or write https://%[1]s, "+
					"or write http://%[1]s to send it unencrypted", e)
		}
	}
	return nil
}

func (s *tokenSource) get(ctx context.Context) (string, *Error) {
	if s.function != nil {
		token, err := s.function(ctx)
		if err != nil {
			return "", &Error{Code: codeUnauthenticated, Message: "TokenFunc failed: " + err.Error(), wrapped: err}
		}
		return token, checkToken(token)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != "" && time.Since(s.readAt) > tokenFileMaxAge {
		// The file may be missing or empty while it is being replaced. The last token is kept then.
		_ = s.readFile()
	}
	return s.token, nil
}

// invalidate makes the next attempt read the token again. It reports whether the token can change.
func (s *tokenSource) invalidate() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readAt = time.Time{}
	return s.file != "" || s.function != nil
}

func (s *tokenSource) readFile() *Error {
	s.readAt = time.Now()
	text, err := os.ReadFile(s.file)
	if err != nil {
		return invalidArgument("token_file", "a readable file", "cannot read the token file: %v", err)
	}
	token := firstToken(string(text))
	if token == "" {
		return invalidArgument("token_file", "a file with a token",
			"%s contains no token (a line that begins with # is a comment)", s.file)
	}
	if err := checkToken(token); err != nil {
		return err
	}
	s.token = token
	return nil
}

// A comment begins with a # at the start of a line or after a blank.
var comment = regexp.MustCompile(`(^|[ \t])#.*`)

// firstToken returns the first line that has more than blanks and a comment.
func firstToken(text string) string {
	isLineEnd := func(r rune) bool { return r == '\r' || r == '\n' }
	for _, line := range strings.FieldsFunc(strings.TrimPrefix(text, "\uFEFF"), isLineEnd) {
		if line = strings.Trim(comment.ReplaceAllString(line, ""), " \t"); line != "" {
			return line
		}
	}
	return ""
}

// checkToken rejects a token that cannot be written into a header.
func checkToken(token string) *Error {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	if len(token) > maxTokenBytes || strings.IndexFunc(token, isControl) >= 0 {
		return invalidArgument("token", "8 KiB without control characters",
			"the token is too long or contains a control character")
	}
	return nil
}

// readText returns the contents of a file without the byte order mark that some editors add.
func readText(path string) (string, error) {
	text, err := os.ReadFile(path)
	return strings.TrimPrefix(string(text), "\uFEFF"), err
}

// loadTLS reads the certificates and returns the TLS settings of one connection.
func loadTLS(config Config) (*tls.Config, *Error) {
	settings := &tls.Config{MinVersion: tls.VersionTLS12}
	if config.TLS != nil {
		settings = config.TLS.Clone()
	}
	// The caller's settings may offer HTTP/2, which this library does not speak.
	settings.NextProtos = []string{"http/1.1"}
	if config.CAFile != "" {
		text, err := readText(config.CAFile)
		if err != nil {
			return nil, invalidArgument("ca", "a readable file", "cannot read the CA file: %v", err)
		}
		if settings.RootCAs, err = parseAuthorities(text); err != nil {
			return nil, invalidArgument("ca", "a PEM file", "%s contains no certificate", config.CAFile)
		}
	}
	if config.CertFile != "" {
		certificate, err := loadKeyPair(config.CertFile, config.KeyFile)
		if err != nil {
			return nil, invalidArgument("cert", "a certificate and its key",
				"cannot load the client certificate from %s and %s: %v", config.CertFile, config.KeyFile, err)
		}
		settings.Certificates = []tls.Certificate{certificate}
	}
	return settings, nil
}
