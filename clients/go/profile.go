package holdfast

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// profile holds the settings from a profile's folder. The path of an absent file is empty.
type profile struct {
	endpoints string
	tokenFile string
	caFile    string
	systemTLS bool // The profile asks for TLS with the system's authorities.
}

// withProfile fills in the empty fields that the profile in this folder has a value for.
func (c Config) withProfile(folder string) (Config, *Error) {
	p, err := readProfile(folder)
	if err != nil {
		return c, err
	}
	if !c.hasEndpoints() {
		c.Endpoints, c.hasProfileEndpoints = []string{p.endpoints}, true
	}
	if c.Token == "" && c.TokenFile == "" && c.TokenFunc == nil {
		c.TokenFile = p.tokenFile
	}
	if c.CAFile == "" && (c.TLS == nil || c.TLS.RootCAs == nil) {
		c.CAFile = p.caFile
	}
	if c.TLS == nil && p.systemTLS {
		c.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	return c, nil
}

func readProfile(folder string) (profile, *Error) {
	// The token and the authorities are read again later, maybe from another working directory.
	folder, err := filepath.Abs(folder)
	if err != nil {
		return profile{}, invalidProfile("cannot find the profile: %v", err)
	}
	endpoints, invalid := readProfileEndpoints(filepath.Join(folder, "endpoints"))
	if invalid != nil {
		return profile{}, invalid
	}
	p := profile{endpoints: endpoints, tokenFile: findFile(folder, "token"), caFile: findFile(folder, "ca.pem")}
	if p.caFile == "" {
		p.systemTLS, invalid = readProfileTLS(folder)
	}
	return p, invalid
}

func readProfileEndpoints(path string) (string, *Error) {
	text, err := readProfileFile(path)
	if err != nil {
		return "", err
	}
	list, err := parseEndpoints(text)
	if err != nil {
		return "", invalidProfile("%s: %s", path, err.Message)
	}
	if len(list.all) == 0 {
		return "", invalidProfile("%s: the list of endpoints is empty", path)
	}
	return text, nil
}

// readProfileTLS reports whether a profile without ca.pem uses TLS.
func readProfileTLS(folder string) (bool, *Error) {
	path := findFile(folder, "tls")
	if path == "" {
		return false, invalidProfile(`%s needs ca.pem, or a file tls that says "off" or "system"`, folder)
	}
	mode, err := readProfileFile(path)
	if err == nil && mode != "off" && mode != "system" {
		err = invalidProfile(`%s must say "off" or "system"`, path)
	}
	return mode == "system", err
}

func readProfileFile(path string) (string, *Error) {
	text, err := readText(path)
	if err != nil {
		return "", invalidProfile("cannot read the profile: %v", err)
	}
	if strings.ContainsRune(text, 0) {
		return "", invalidProfile("%s is not UTF-8 text", path)
	}
	return strings.TrimSpace(text), nil
}

// findFile returns the path of a file, or "" if it is absent. An unreadable file and a broken link
// count as present, so that they cause an error instead of a connection with less protection.
func findFile(folder, name string) string {
	path := filepath.Join(folder, name)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return path
}

func invalidProfile(format string, args ...any) *Error {
	return invalidArgument("profile", "a folder with the files endpoints, and ca.pem or tls", format, args...)
}
