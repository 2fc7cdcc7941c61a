package holdfast

import (
	"encoding/pem"
	"path/filepath"
	"testing"
	"time"
)

// These tests cover what the clients of one process share.

func (w *clockWatch) isRunning() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running
}

func TestOneClockWatchTellsAllClientsOfASuspension(t *testing.T) {
	m := newMock(t)
	m.on("locks/acquire", replying(`{"granted": {"lease_id": "x", "ttl": "3600s", "remaining": "3600s"}}`))
	watch := newClockWatch(m.now)
	var losses []<-chan struct{}
	for i := 0; i < 3; i++ {
		client := m.client(Config{})
		client.clockWatch = watch
		losses = append(losses, mustLock(t, client, "job").Done())
		// The client's own timer sleeps until the renewal is due.
		equal(t, client.schedule.firesAt >= 18*time.Minute, true)
	}
	m.advance(time.Hour)
	for _, loss := range losses {
		receive(t, loss)
	}
	eventually(t, "the end of the checks", func() bool { return !watch.isRunning() })
}

func TestClientsShareTheSystemsClockWatch(t *testing.T) {
	client, err := New(Config{})
	must(t, err)
	equal(t, client.clockWatch, systemClockWatch)
	must(t, client.Close())
}

func TestSpareDescriptorsAreLimitedAndEndWithTheirClients(t *testing.T) {
	var spares spareDescriptors
	claims := make([]spareClaim, 2*maxSpares)
	spares.keep(&claims[0])
	spares.keep(&claims[0])
	equal(t, len(spares.files), 1)
	for i := range claims {
		spares.keep(&claims[i])
	}
	equal(t, len(spares.files), maxSpares)
	equal(t, spares.release(), true)
	spares.keep(&claims[0])
	equal(t, len(spares.files), maxSpares)
	for i := range claims {
		spares.leave(&claims[i])
	}
	spares.keep(&claims[0])
	equal(t, spares.release(), false)
}

func TestAuthoritiesAreParsedAgainOnlyIfTheyHaveChanged(t *testing.T) {
	m := newUnstartedMock(t)
	m.server.StartTLS()
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.server.Certificate().Raw}))
	path := filepath.Join(t.TempDir(), "ca.pem")
	load := func(text string) any {
		settings, err := loadTLS(Config{CAFile: writeFile(t, path, text)})
		must(t, err.orNil())
		return settings.RootCAs
	}
	first := load(text)
	equal(t, load(text) == first, true)
	equal(t, load(text+"\n") == first, false)
	_, err := loadTLS(Config{CAFile: writeFile(t, path, "")})
	failsWith(t, err.orNil(), "INVALID_ARGUMENT")
}
