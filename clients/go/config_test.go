package holdfast

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestParseEndpoints(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "[] false",
		" a, b:1;\tc:2\r\n":                 "[a:7420 b:1 c:2] false",
		"http://a/ grpc://b:1 https://c//":  "[a:7420 b:1 c:7420] true",
		"[::1] [::1]:9":                     "[[::1]:7420 [::1]:9] false",
		"unix:a unix:/b unix:///c":          "[unix:a unix:/b unix:/c] false",
		"dns:///a:1 ipv4:1.2.3.4 dns:53":    "[a:1 1.2.3.4:7420 dns:53] false",
		"ipv6:[::1]:1 [fe80::1%eth0]:65535": "[[::1]:1 [fe80::1%eth0]:65535] false",
	} {
		list, err := parseEndpoints(text)
		must(t, err.orNil())
		equal(t, fmt.Sprint(list.all, list.https), want)
	}
	for _, text := range []string{"a:", ":1", "a:0", "a:65536", "a:+1", "::1", "[::1", "a/b", "ftp://a", "unix:", "http://"} {
		_, err := parseEndpoints(text)
		equal(t, strings.Contains(failsWith(t, err.orNil(), "INVALID_ARGUMENT").Message, text), true)
	}
}

func TestParseEndpointsWithRandomInput(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	pieces := []string{"a", "1", "7420", ":", "/", "[", "]", "::1", ",", " ", "unix:", "dns:", "http://", "https://", "%", "\xff"}
	accepted := 0
	for i := 0; i < 20_000; i++ {
		var text string
		for n := random.Intn(7); n > 0; n-- {
			text += pieces[random.Intn(len(pieces))]
		}
		list, _ := parseEndpoints(text)
		for _, e := range list.all {
			accepted++
			if again, err := parseEndpoints(string(e)); err != nil || len(again.all) != 1 || again.all[0] != e {
				t.Fatalf("%q gave %q, which gives %q and %v", text, e, again.all, err)
			}
		}
	}
	equal(t, accepted > 1000, true)
}

func TestExplicitSettingsWinOverTheEnvironment(t *testing.T) {
	getenv := func(name string) string {
		if name == "HOLDFAST_ENDPOINT_ORDER" {
			return "listed"
		}
		return strings.ToLower(strings.TrimPrefix(name, "HOLDFAST_"))
	}
	show := func(config Config) string {
		c, err := config.withDefaults(getenv)
		must(t, err.orNil())
		return fmt.Sprint([]any{c.Endpoints, c.Namespace, c.TokenFile, c.CAFile, c.CertFile, c.KeyFile})
	}
	equal(t, show(Config{}), "[[endpoints] namespace token_file ca cert key]")
	equal(t, show(Config{Endpoints: []string{"a"}, Namespace: "b", Token: "c", TLS: &tls.Config{}}), "[[a] b    ]")

	client, err := newClient(Config{}, func(string) string { return "" }, Now)
	must(t, err.orNil())
	equal(t, client.endpoints.current(), "127.0.0.1:7420")
	must(t, client.Close())
}

func TestInvalidSettingsNameTheirField(t *testing.T) {
	empty := writeFile(t, filepath.Join(t.TempDir(), "empty"), "# nothing\n")
	for _, c := range []struct {
		field  string
		config Config
	}{
		{"endpoints", Config{Endpoints: []string{"a:b"}}},
		{"endpoint_order", Config{EndpointOrder: "sorted"}},
		{"timeout", Config{Timeout: -1}},
		{"timeout", Config{Timeout: 10}},
		{"token", Config{Token: "secret\n"}},
		{"token", Config{Token: "secret", TokenFile: empty}},
		{"token_file", Config{TokenFile: empty}},
		{"token_file", Config{TokenFile: empty + "-missing"}},
		{"ca", Config{CAFile: empty}},
		{"cert", Config{CertFile: empty}},
		{"cert", Config{CertFile: empty, KeyFile: empty}},
	} {
		_, err := newClient(c.config, func(string) string { return "" }, Now)
		equal(t, failsWith(t, err.orNil(), "INVALID_ARGUMENT").Field, c.field)
	}
}

func TestFirstToken(t *testing.T) {
	equal(t, firstToken("\uFEFF# comment\r\n\r\n \tone \r\ntwo"), "one")
	equal(t, firstToken("####\n#comment\n"), "")
	equal(t, firstToken("#old\na#b \t# ops\n"), "a#b")
}

func acceptingToken(token string) func(*exchange) {
	return func(e *exchange) {
		if e.Header.Get("Authorization") == "Bearer "+token {
			free(e)
		} else {
			e.fail(401, `{"reason": "UNAUTHENTICATED"}`)
		}
	}
}

func TestTokenFileIsReadAgain(t *testing.T) {
	m := newMock(t)
	m.on("locks/describe", acceptingToken("new"))
	path := writeFile(t, filepath.Join(t.TempDir(), "token"), "old")
	client := m.client(Config{TokenFile: path})
	failsWith(t, describe(client), "UNAUTHENTICATED")
	writeFile(t, path, "new")
	must(t, describe(client))

	must(t, os.Remove(path))
	client.tokens.invalidate()
	must(t, describe(client))
}

func TestTokenFunc(t *testing.T) {
	m := newMock(t)
	m.on("locks/describe", acceptingToken("2"))
	calls, broken := 0, errors.New("no token")
	client := m.client(Config{TokenFunc: func(context.Context) (string, error) {
		if calls++; calls > 2 {
			return "", broken
		}
		return fmt.Sprint(calls), nil
	}})
	must(t, describe(client))
	failsWith(t, describe(client), "UNAUTHENTICATED", broken)
}

func TestTLS(t *testing.T) {
	m := newUnstartedMock(t)
	m.server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, NextProtos: []string{"h2", "http/1.1"}}
	m.server.StartTLS()
	key, err := x509.MarshalPKCS8PrivateKey(m.server.TLS.Certificates[0].PrivateKey)
	must(t, err)
	writePEM := func(kind string, content []byte) string {
		return writeFile(t, filepath.Join(t.TempDir(), "pem"), string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content})))
	}
	certFile, keyFile := writePEM("CERTIFICATE", m.server.Certificate().Raw), writePEM("PRIVATE KEY", key)

	client := m.client(Config{CAFile: certFile, CertFile: certFile, KeyFile: keyFile})
	must(t, describe(client))
	equal(t, m.await("locks/describe", 1).TLS.NegotiatedProtocol, "http/1.1")

	untrusting := m.impatientClient(Config{Endpoints: []string{"https://" + m.address}})
	equal(t, strings.Contains(failsWith(t, describe(untrusting), "UNAVAILABLE").Message, "certificate"), true)
	failsWith(t, describe(m.impatientClient(Config{CAFile: certFile})), "UNAVAILABLE")

	writeFile(t, keyFile, "")
	_, err = client.transport.pool.dial(ctx, route{endpoint: endpoint(m.address)})
	equal(t, err != nil && strings.Contains(err.Error(), keyFile), true)
}

func TestPasswordInAnEndpointIsNotQuoted(t *testing.T) {
	for _, text := range []string{"https://ann:secret@a:1", "ann:secret,more@a", "a:1/?token=secret"} {
		_, err := parseEndpoints(text)
		failsWith(t, err.orNil(), "INVALID_ARGUMENT")
	}
	_, err := parseEndpoints("unix:/run/agent@1.sock")
	must(t, err.orNil())
}

func TestTLSAgainstPlainTextNamesTheCause(t *testing.T) {
	m := newMock(t)
	err := describe(m.impatientClient(Config{Endpoints: []string{"https://" + m.address}}))
	equal(t, strings.Contains(failsWith(t, err, "UNAVAILABLE").Message, "may not use TLS"), true)
}
