package holdfast

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"sync"
)

// Each cache keeps this many results, so that rotations do not make it grow without limit.
const maxParsedFiles = 32

// parseCache keeps what has been parsed from files, by their contents. The files are still read for
// each connection (rule C18). All clients of the process share the results, and never modify them.
type parseCache[Contents comparable, Result any] struct {
	mu      sync.Mutex
	results map[Contents]Result
}

type keyPairText struct{ certificate, key string }

var (
	parsedAuthorities parseCache[string, *x509.CertPool]
	parsedKeyPairs    parseCache[keyPairText, tls.Certificate]
)

// get calls parse unless it has already succeeded for these contents.
func (c *parseCache[Contents, Result]) get(contents Contents, parse func() (Result, error)) (Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if result, ok := c.results[contents]; ok {
		return result, nil
	}
	result, err := parse()
	if err != nil {
		return result, err
	}
	if c.results == nil || len(c.results) >= maxParsedFiles {
		c.results = map[Contents]Result{}
	}
	c.results[contents] = result
	return result, nil
}

func parseAuthorities(text string) (*x509.CertPool, error) {
	return parsedAuthorities.get(text, func() (*x509.CertPool, error) {
		authorities := x509.NewCertPool()
		if !authorities.AppendCertsFromPEM([]byte(text)) {
			return nil, errors.New("no certificate was found")
		}
		return authorities, nil
	})
}

func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	certificate, err := os.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return parsedKeyPairs.get(keyPairText{string(certificate), string(key)}, func() (tls.Certificate, error) {
		pair, err := tls.X509KeyPair(certificate, key)
		if err == nil {
			// Without the leaf, TLS may parse the certificate again in each handshake.
			pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
		}
		return pair, err
	})
}
