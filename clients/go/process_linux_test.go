package holdfast

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// These tests limit or stop a whole process. Each runs its client in a copy of the test program,
// which gets the mock's address in this variable.
const mockVariable = "TEST_MOCK_ADDRESS"

// inChild reports whether this is the copy. If so, it calls body with a client and the control of its clock.
func inChild(t *testing.T, timeout time.Duration, body func(client *Client, advance func(time.Duration))) bool {
	address := os.Getenv(mockVariable)
	if address == "" {
		return false
	}
	clock := &mock{t: t, address: address}
	body(clock.client(Config{Timeout: timeout}), clock.advance)
	return true
}

// startChild returns the copy's process ID, and a function that waits for its success.
func startChild(t *testing.T, m *mock) (pid int, wait func()) {
	var output strings.Builder
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), mockVariable+"="+m.address, "GORACE=atexit_sleep_ms=0")
	child.Stdout, child.Stderr = &output, &output
	must(t, child.Start())
	t.Cleanup(func() { child.Process.Kill() })
	return child.Process.Pid, func() {
		if err := child.Wait(); err != nil {
			t.Fatalf("%v\n%s", err, &output)
		}
	}
}

const descriptorLimit = 40

func limitDescriptors(t *testing.T) {
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: descriptorLimit, Max: descriptorLimit}))
}

func awaitRenewal(t *testing.T, lock *Lock, advance func(time.Duration)) {
	advance(10 * second)
	eventually(t, "a renewal", func() bool { return lock.Remaining() == 28500*time.Millisecond })
}

func TestWaitersLeaveDescriptorsForRenewalsAndAreServed(t *testing.T) {
	if inChild(t, time.Minute, func(client *Client, advance func(time.Duration)) {
		limitDescriptors(t)
		var starved atomic.Bool
		client.hooks.hooks.OnAttempt = func(a Attempt) {
			if lacksDescriptor(a.Err) {
				starved.Store(true)
			}
		}
		client.probes.resendInterval = 100 * time.Millisecond
		lock := mustLock(t, client, "held")
		var waiters []<-chan error
		for i := 0; i < descriptorLimit+10; i++ {
			waiters = append(waiters, start(func() error {
				return client.WithLock(ctx, "busy", func(context.Context, *Lock) error { return nil })
			}))
		}
		eventually(t, "a waiter without a descriptor", starved.Load)
		awaitRenewal(t, lock, advance)
		awaitRenewal(t, lock, advance)
		// The waiters may depend on a holder that needs a second lock.
		must(t, mustLock(t, client, "second").Release(ctx))
		for _, waiter := range waiters {
			must(t, receive(t, waiter))
		}
		must(t, lock.Release(ctx))
	}) {
		return
	}
	for _, m := range []*mock{newMock(t), newAgentMock(t)} {
		free := make(chan struct{})
		var once sync.Once
		m.on("locks/renew", replying(renewedBody), (*exchange).drop, replying(renewedBody))
		m.on("locks/release", func(e *exchange) { once.Do(func() { close(free) }); e.reply(`{"released": true}`) })
		m.on("locks/acquire", func(e *exchange) {
			switch {
			case e.resource() != "busy" || m.count("locks/release") > 0:
			case e.fields["wait"] == nil:
				refusing("HELD")(e)
				return
			default:
				select {
				case <-free:
				case <-e.Context().Done():
				}
			}
			granting(e)
		})
		_, wait := startChild(t, m)
		wait()
	}
}

func TestRenewalSucceedsWhenTheProgramHasUsedUpAllDescriptors(t *testing.T) {
	if inChild(t, time.Minute, func(client *Client, advance func(time.Duration)) {
		limitDescriptors(t)
		lock := mustLock(t, client, "job")
		for file, err := os.Open(os.DevNull); err == nil; file, err = os.Open(os.DevNull) {
			defer file.Close()
		}
		awaitRenewal(t, lock, advance)
		must(t, lock.Release(ctx))
	}) {
		return
	}
	_, wait := startChild(t, newMock(t))
	wait()
}

func TestResponsesThatArriveDuringAPauseAreRead(t *testing.T) {
	const requests, timeout = 8, 3 * time.Second
	if inChild(t, timeout, func(client *Client, _ func(time.Duration)) {
		var results []<-chan error
		for i := 0; i < requests; i++ {
			results = append(results, start(func() error { _, err := client.Allow(ctx, "api"); return err }))
		}
		for _, result := range results {
			must(t, receive(t, result))
		}
	}) {
		return
	}
	t.Parallel()
	m := newMock(t)
	stopped, stop := context.WithCancel(ctx)
	defer stop()
	m.on("allow", func(e *exchange) { <-stopped.Done(); e.reply(`{"allowed": true}`) })
	pid, wait := startChild(t, m)
	m.await("allow", requests)
	must(t, syscall.Kill(pid, syscall.SIGSTOP))
	end := time.Now().Add(timeout + readGrace)
	eventually(t, "the stop", func() bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		return strings.Contains(string(status), ") T ")
	})
	stop()
	eventually(t, "the end of the timeouts", func() bool { return time.Now().After(end) })
	must(t, syscall.Kill(pid, syscall.SIGCONT))
	wait()
}
