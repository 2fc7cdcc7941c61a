package holdfast

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

type texts map[string]string

func (values texts) get(name string) string { return values[name] }

func writeProfile(t *testing.T, files texts) string {
	t.Helper()
	folder := t.TempDir()
	for name, text := range files {
		writeFile(t, filepath.Join(folder, name), text)
	}
	return folder
}

func TestProfilePrecedence(t *testing.T) {
	full := writeProfile(t, texts{"endpoints": "p", "token": "", "ca.pem": "", "tls": "off"})
	plain := writeProfile(t, texts{"endpoints": "p", "tls": "\uFEFF off \r\n"})
	system := writeProfile(t, texts{"endpoints": "p", "tls": "system\n"})
	all := texts{"HOLDFAST_PROFILE": "missing", "HOLDFAST_ENDPOINTS": "e", "HOLDFAST_TOKEN_FILE": "e", "HOLDFAST_CA": "e"}
	for _, c := range []struct {
		config Config
		env    texts
		want   string
	}{
		{Config{Profile: full}, all, "[p] token=token ca=ca.pem false"},
		{Config{Profile: plain}, all, "[p] token= ca= false"},
		{Config{Profile: system}, all, "[p] token= ca= true"},
		{Config{Profile: full, Endpoints: []string{"o"}}, all, "[o] token=token ca=ca.pem false"},
		{Config{Profile: full, Token: "o", CAFile: "o"}, all, "[p] token= ca=o false"},
		{Config{Profile: full, TLS: &tls.Config{}}, all, "[p] token=token ca=ca.pem true"},
		{Config{Profile: full, TLS: &tls.Config{RootCAs: x509.NewCertPool()}}, all, "[p] token=token ca= true"},
		{Config{}, texts{"HOLDFAST_PROFILE": full}, "[p] token=token ca=ca.pem false"},
		{Config{}, texts{"HOLDFAST_PROFILE": full, "HOLDFAST_TOKEN_FILE": "e"}, "[p] token=e ca=ca.pem false"},
		{Config{}, texts{"HOLDFAST_PROFILE": full, "HOLDFAST_ENDPOINTS": "e"}, "[e] token= ca= false"},
		{Config{Endpoints: []string{"o"}}, texts{"HOLDFAST_PROFILE": full}, "[o] token= ca= false"},
		{Config{}, all, "[e] token=e ca=e false"},
	} {
		got, err := c.config.withDefaults(c.env.get)
		must(t, err.orNil())
		shown := fmt.Sprintf("%v token=%s ca=%s %v", got.Endpoints, got.TokenFile, got.CAFile, got.TLS != nil)
		equal(t, strings.ReplaceAll(shown, full+string(filepath.Separator), ""), c.want)
	}
}

func TestTokenLeavesTheMachineWithoutTLSOnlyOnRequest(t *testing.T) {
	profile := writeProfile(t, texts{"endpoints": "p", "token": "t", "tls": "off"})
	for _, c := range []struct {
		endpoints, profile string
		refused            bool
	}{
		{"a:1", "", true},
		{"unix:/a,a:1", "", true},
		{"127.0.0.1.example", "", true},
		{"a:1", profile, true},
		{"", profile, false},
		{"localhost,127.0.0.2,[::1],unix:/a", "", false},
		{"http://a,b", "", false},
		{"https://a", "", false},
	} {
		config := Config{Endpoints: []string{c.endpoints}, Profile: c.profile, Token: "t"}
		client, err := newClient(config, texts{}.get, func() time.Duration { return 0 })
		equal(t, err != nil && strings.Contains(err.Message, "without TLS"), c.refused)
		if !c.refused {
			must(t, client.Close())
		}
	}
}

func TestInvalidProfileNamesTheCause(t *testing.T) {
	brokenLink := writeProfile(t, texts{"endpoints": "a", "tls": "off"})
	must(t, os.Symlink("missing", filepath.Join(brokenLink, "ca.pem")))
	for cause, folder := range (texts{
		"cannot read the profile": writeProfile(t, nil),
		"is empty":                writeProfile(t, texts{"endpoints": " ,\n", "tls": "off"}),
		"is not HOST:PORT":        writeProfile(t, texts{"endpoints": "a:b", "tls": "off"}),
		"is not UTF-8":            writeProfile(t, texts{"endpoints": "\xff\xfea\x00", "tls": "off"}),
		"needs ca.pem":            writeProfile(t, texts{"endpoints": "a"}),
		"must say":                writeProfile(t, texts{"endpoints": "a", "tls": "off\nsystem"}),
		"contains no token":       writeProfile(t, texts{"endpoints": "a", "tls": "off", "token": ""}),
		"cannot read the CA":      brokenLink,
	}) {
		_, err := newClient(Config{Profile: folder}, texts{}.get, Now)
		if message := failsWith(t, err.orNil(), "INVALID_ARGUMENT").Message; !strings.Contains(message, cause) {
			t.Errorf("%q does not contain %q", message, cause)
		}
	}
}

func TestProfileSavedOnWindowsConnectsAndFollowsARotation(t *testing.T) {
	m := newUnstartedMock(t)
	m.server.StartTLS()
	saved := func(text string) string { return "\uFEFF" + strings.ReplaceAll(text+"\n\n", "\n", " \r\n") }
	folder := writeProfile(t, texts{
		"endpoints": saved(deadAddress(t) + "\n" + m.server.Listener.Addr().String()),
		"token":     saved("old"),
		"ca.pem":    saved(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.server.Certificate().Raw}))),
	})
	client, invalid := newClient(Config{Profile: folder}, texts{}.get, m.now)
	must(t, invalid.orNil())
	defer client.Close()
	for _, token := range []string{"old", "new"} {
		writeFile(t, filepath.Join(folder, "token"), saved(token))
		m.on("locks/describe", acceptingToken(token))
		must(t, describe(client))
	}
}
