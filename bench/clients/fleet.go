// A generator for `holdfast bench capacity --fleet`, whose holders and waiters are real clients of the Go library
// or of etcd. bench/fleet.py builds it, and src/tools/bench/fleet_generator.h describes its protocol.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.com/holdfast"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/pkg/logutil"
)

// lease is the lock of one client.
type lease struct {
	// deadline returns the time at which the client gives the lock up, unless it is renewed.
	deadline func() time.Time
	lost     <-chan struct{}
}

// system creates clients of one lock service.
type system struct {
	acquire func(name string) (*lease, error)
	// queue waits for the lock that all waiters want, and holds it, until ctx ends. It is nil for etcd.
	queue func(ctx context.Context, owner string) error
	// usable is the time from a renewal until the deadline that it gives.
	usable time.Duration
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func holdfastSystem(endpoints []string, namespace string, ttl time.Duration, ca, token string) system {
	config := holdfast.Config{Endpoints: endpoints, Namespace: namespace, CAFile: ca, TokenFile: token}
	queue := func(ctx context.Context, owner string) error {
		client, err := holdfast.New(config)
		if err != nil {
			return err
		}
		defer client.Close()
		lock, err := client.Lock(ctx, "queue", holdfast.TTL(ttl), holdfast.Owner(owner))
		if err != nil {
			return err
		}
		<-ctx.Done()
		return lock.Release(context.Background())
	}
	acquire := func(name string) (*lease, error) {
		client, err := holdfast.New(config)
		if err != nil {
			return nil, err
		}
		lock, err := client.Lock(context.Background(), name, holdfast.TTL(ttl))
		if err != nil {
			return nil, err
		}
		return &lease{deadline: func() time.Time { return time.Now().Add(lock.Remaining()) }, lost: lock.Done()}, nil
	}
	return system{acquire: acquire, queue: queue, usable: ttl - ttl/20}
}

// etcdSystem gives each client a session and a mutex. etcd's client counts a lease from the response
// to its renewal, and has no margin. All clients share the parsed certificates.
func etcdSystem(endpoints []string, prefix string, ttl time.Duration, ca, cert, key string) system {
	pair, err := tls.LoadX509KeyPair(cert, key)
	must(err)
	pem, err := os.ReadFile(ca)
	must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	for i, endpoint := range endpoints {
		endpoints[i] = "https://" + endpoint
	}
	// Each client would log every retry.
	quiet := logutil.DefaultZapLoggerConfig
	quiet.OutputPaths = nil
	acquire := func(name string) (*lease, error) {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: endpoints, LogConfig: &quiet, TLS: &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}})
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), ttl)
		defer cancel()
		// The session would grant its own lease without a timeout.
		granted, err := client.Grant(ctx, int64(ttl.Seconds()))
		if err != nil {
			return nil, err
		}
		session, err := concurrency.NewSession(client, concurrency.WithLease(granted.ID))
		if err != nil {
			return nil, err
		}
		if err := concurrency.NewMutex(session, "/"+prefix+"/"+name).Lock(ctx); err != nil {
			return nil, err
		}
		return observeSession(session, ttl)
	}
	return system{acquire: acquire, usable: ttl}
}

// observeSession listens to the session's own keepalives, and sends no further ones.
func observeSession(session *concurrency.Session, ttl time.Duration) (*lease, error) {
	responses, err := session.Client().KeepAlive(context.Background(), session.Lease())
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	renewed := time.Now()
	go func() {
		for range responses {
			mu.Lock()
			renewed = time.Now()
			mu.Unlock()
		}
	}()
	deadline := func() time.Time {
		mu.Lock()
		defer mu.Unlock()
		return renewed.Add(ttl)
	}
	return &lease{deadline: deadline, lost: session.Done()}, nil
}

type fleet struct {
	system system

	mu                    sync.Mutex
	held                  map[*lease]struct{}
	running, failed, lost int
	stale                 int
	mark                  time.Time
	leastLeft             time.Duration
	endWaits              []func() // The latest waiter is last.
}

func (f *fleet) hold(name string) {
	lease, err := f.system.acquire(name)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		f.recordFailure(err)
	} else {
		f.held[lease] = struct{}{}
		f.mu.Unlock()
		<-lease.lost
		f.mu.Lock()
		delete(f.held, lease)
		f.lost++
		f.leastLeft = 0
	}
	f.running--
}

func (f *fleet) wait(owner string) {
	ctx, cancel := context.WithCancel(context.Background())
	f.mu.Lock()
	f.endWaits = append(f.endWaits, cancel)
	f.mu.Unlock()
	err := f.system.queue(ctx, owner)
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() == nil {
		f.recordFailure(err)
	}
	f.running--
}

func (f *fleet) endLatestWait(string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := len(f.endWaits) - 1; last >= 0 {
		f.endWaits[last]()
		f.endWaits = f.endWaits[:last]
	}
}

// recordFailure expects the caller to hold f.mu.
func (f *fleet) recordFailure(err error) {
	if f.failed++; f.failed == 1 {
		log.Print("the first client that got no lock: ", err)
	}
}

// pace starts a function this many times, each with a name of its own.
func pace(count int, rate float64, run func(name string)) {
	begin := time.Now()
	for i := 0; i < count; i++ {
		time.Sleep(time.Until(begin.Add(time.Duration(float64(i) / rate * float64(time.Second)))))
		go run(fmt.Sprint(os.Getpid(), "/", i))
	}
}

// sample reads all deadlines, because the libraries do not announce a renewal.
func (f *fleet) sample() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stale = 0
	for lease := range f.held {
		deadline := lease.deadline()
		if deadline.Add(-f.system.usable).Before(f.mark) {
			f.stale++
		}
		if left := time.Until(deadline); left < f.leastLeft {
			f.leastLeft = left
		}
	}
}

func (f *fleet) execute(line string) {
	var command string
	var count int
	var rate float64
	fields, _ := fmt.Sscan(line, &command, &count, &rate)
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case command == "hold" && fields == 3:
		f.running += count
		go pace(count, rate, f.hold)
	case command == "wait" && fields == 3:
		f.running += count
		go pace(count, rate, f.wait)
	case command == "close" && fields == 3:
		go pace(count, rate, f.endLatestWait)
	case command == "reset":
		f.leastLeft = f.system.usable
	case command == "mark":
		f.mark, f.stale = time.Now(), len(f.held)
	case command == "report":
		fmt.Printf("running=%d held=%d stale=%d failed=%d lost=%d least_left_ms=%d\n",
			f.running, len(f.held), f.stale, f.failed, f.lost, f.leastLeft.Milliseconds())
	default:
		log.Fatal("unknown command: ", line)
	}
}

func systemOf(arguments []string) system {
	if len(arguments) < 6 {
		log.Fatal("only `holdfast bench capacity --generator` starts this program")
	}
	millis, err := strconv.Atoi(arguments[3])
	must(err)
	endpoints, ttl := strings.Split(arguments[1], ","), time.Duration(millis)*time.Millisecond
	if arguments[0] == "etcd" && len(arguments) == 7 {
		return etcdSystem(endpoints, arguments[2], ttl, arguments[4], arguments[5], arguments[6])
	}
	return holdfastSystem(endpoints, arguments[2], ttl, arguments[4], arguments[5])
}

func main() {
	f := &fleet{system: systemOf(os.Args[1:]), held: map[*lease]struct{}{}}
	go func() {
		for range time.Tick(200 * time.Millisecond) {
			f.sample()
		}
	}()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		f.execute(lines.Text())
	}
}
