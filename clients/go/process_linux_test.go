package holdfast

import (
	"context"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// These tests limit the file descriptors of a whole process. Each runs its client in a copy of the
// test program, which gets the mock's address in this variable.
const mockVariable = "TEST_MOCK_ADDRESS"

const descriptorLimit = 64

// inChild reports whether this is the copy. If so, it calls body with a client and the control of its clock.
func inChild(t *testing.T, body func(client *Client, advance func(time.Duration))) bool {
	address := os.Getenv(mockVariable)
	if address == "" {
		return false
	}
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: descriptorLimit, Max: descriptorLimit}))
	clock := &mock{t: t, address: address}
	body(clock.client(Config{Timeout: time.Minute}), clock.advance)
	return true
}

func runChild(t *testing.T, m *mock) {
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), mockVariable+"="+m.address, "GORACE=atexit_sleep_ms=0")
	if output, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}

func TestWaitersLeaveDescriptorsForRenewalsAndAreServed(t *testing.T) {
	if inChild(t, func(client *Client, advance func(time.Duration)) {
		var starved atomic.Bool
		client.hooks.hooks.OnAttempt = func(a Attempt) {
			if lacksDescriptor(a.Err) {
				starved.Store(true)
			}
		}
		client.probes.resendInterval = 100 * time.Millisecond
		lock := mustLock(t, client, "held")
		var waiters []<-chan error
		for i := 0; i < descriptorLimit; i++ {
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
		runChild(t, m)
	}
}

func TestRenewalSucceedsWhenTheProgramHasUsedUpAllDescriptors(t *testing.T) {
	if inChild(t, func(client *Client, advance func(time.Duration)) {
		lock := mustLock(t, client, "job")
		client.transport.pool.closeIdle(time.Now())
		for file, err := os.Open(os.DevNull); err == nil; file, err = os.Open(os.DevNull) {
			defer file.Close()
		}
		awaitRenewal(t, lock, advance)
		must(t, lock.Release(ctx))
	}) {
		return
	}
	runChild(t, newMock(t))
}
