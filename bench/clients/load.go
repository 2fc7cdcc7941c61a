// The Go load of bench/client_figures.py, which describes its arguments and output.
package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"example.com/holdfast"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"gopkg.in/redis.v5"
)

// locker is one client of a lock service.
type locker struct {
	withLock  func(work func())
	hasWaiter func() bool
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func newHoldfast(ctx context.Context, address string) locker {
	client, err := holdfast.New(holdfast.Config{Endpoints: []string{address}})
	check(err)
	return locker{
		withLock: func(work func()) {
			check(client.WithLock(ctx, "job", func(context.Context, *holdfast.Lock) error {
				work()
				return nil
			}, holdfast.TTL(30*time.Second)))
		},
		hasWaiter: func() bool {
			lock, err := client.Describe(ctx, "job")
			check(err)
			return lock.QueueLength > 0
		},
	}
}

// newEtcd reuses one session for all locks, which is the fastest way to use etcd's mutex.
func newEtcd(ctx context.Context, address string) locker {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(30))
	check(err)
	return locker{
		withLock: func(work func()) {
			mutex := concurrency.NewMutex(session, "job")
			check(mutex.Lock(ctx))
			work()
			check(mutex.Unlock(ctx))
		},
		hasWaiter: func() bool {
			keys, err := client.Get(ctx, "job/", clientv3.WithPrefix(), clientv3.WithCountOnly())
			check(err)
			return keys.Count > 1
		},
	}
}

// newRedis takes a lock with SET NX, and releases it with a script that compares the holder's
// random value. Redis has no queue, so there is no hand-over to measure.
func newRedis(_ context.Context, address string) locker {
	client := redis.NewClient(&redis.Options{Addr: address})
	release := redis.NewScript(`return redis.call("GET", KEYS[1]) == ARGV[1] and redis.call("DEL", KEYS[1]) or 0`)
	return locker{
		withLock: func(work func()) {
			var random [16]byte
			_, err := rand.Read(random[:])
			check(err)
			value := hex.EncodeToString(random[:])
			acquired, err := client.SetNX("job", value, 30*time.Second).Result()
			check(err)
			work()
			deleted, err := release.Run(client, []string{"job"}, value).Result()
			check(err)
			if !acquired || deleted != int64(1) {
				log.Fatal("another client holds the lock")
			}
		},
	}
}

func timePair(holder locker) time.Duration {
	start := time.Now()
	holder.withLock(func() {})
	return time.Since(start)
}

func timeHandOver(holder, waiter locker) time.Duration {
	var start, acquired time.Time
	done := make(chan struct{})
	holder.withLock(func() {
		go func() {
			waiter.withLock(func() { acquired = time.Now() })
			close(done)
		}()
		for !holder.hasWaiter() {
		}
		start = time.Now()
	})
	<-done
	return acquired.Sub(start)
}

func main() {
	load, address := os.Args[1], os.Args[2]
	count, err := strconv.Atoi(os.Args[3])
	check(err)
	connect := map[string]func(context.Context, string) locker{
		"holdfast": newHoldfast, "etcd": newEtcd, "redis": newRedis,
	}[strings.TrimSuffix(load, "-hand-over")]
	holder, waiter := connect(context.Background(), address), connect(context.Background(), address)
	times := make([]time.Duration, count)
	for i := range times {
		if strings.HasSuffix(load, "hand-over") {
			times[i] = timeHandOver(holder, waiter)
		} else {
			times[i] = timePair(holder)
		}
	}
	for _, each := range times {
		fmt.Println(each.Seconds())
	}
}
