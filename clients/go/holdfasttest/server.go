package holdfasttest

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/holdfast"
	"example.com/holdfast/internal/bridge"
)

const startTimeout = time.Minute

// readyLine matches the line of the server's log that names the port that it was given.
var readyLine = regexp.MustCompile(`is ready listen=(\S+)`)

// Server is a real server that lives as long as a test.
type Server struct {
	// Endpoint is the server's address, in the form 127.0.0.1:PORT.
	Endpoint string

	t testing.TB
}

// StartServer starts a server on a free port with a temporary data directory, and waits until it is
// ready. The end of the test stops the server and removes the directory.
//
// It runs the program that HOLDFAST_BINARY names, or else holdfast from PATH, and fails the test if
// there is none. No other HOLDFAST_ variable affects the server or the clients of [Server.Client].
func StartServer(t testing.TB) *Server {
	t.Helper()
	program := os.Getenv("HOLDFAST_BINARY")
	if program == "" {
		program = "holdfast"
	}
	command := exec.Command(program, "server", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0")
	command.Env = []string{}
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "HOLDFAST_") {
			command.Env = append(command.Env, variable)
		}
	}
	log, err := command.StderrPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatalf("holdfasttest: cannot run the server; put holdfast into PATH, or set HOLDFAST_BINARY: %v", err)
	}
	// The data is thrown away, so the server needs no graceful stop.
	stop := func() { _ = command.Process.Kill() }
	t.Cleanup(func() {
		stop()
		_ = command.Wait()
	})
	defer time.AfterFunc(startTimeout, stop).Stop()

	var lines []string
	for scanner := bufio.NewScanner(log); scanner.Scan(); {
		if match := readyLine.FindStringSubmatch(scanner.Text()); match != nil {
			go io.Copy(io.Discard, log) // The server would block on a full pipe.
			return &Server{Endpoint: match[1], t: t}
		}
		lines = append(lines, scanner.Text())
	}
	t.Fatalf("holdfasttest: %s ended, or was not ready within %v:\n%s",
		program, startTimeout, strings.Join(lines, "\n"))
	return nil
}

// Client returns a new client of the server, which is closed at the end of the test. It replaces the
// endpoints of the configuration.
func (s *Server) Client(config holdfast.Config) *holdfast.Client {
	s.t.Helper()
	config.Endpoints = []string{s.Endpoint}
	created, err := bridge.NewClient(config)
	return adoptClient(s.t, created, err)
}

// adoptClient takes a result of package bridge, and closes the client at the end of the test.
func adoptClient(t testing.TB, created any, err error) *holdfast.Client {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	client := created.(*holdfast.Client)
	t.Cleanup(func() {
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
	return client
}
