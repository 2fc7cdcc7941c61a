package holdfasttest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/holdfast"
)

// With SERVER_TO_COMPARE, the same table runs against that server, which needs the same pool.
func TestInvalidAndBorderlineCalls(t *testing.T) {
	s := NewMemoryService(t)
	s.SetPool("api", 1000, time.Second, 1000)
	connect := s.Client
	if endpoint := os.Getenv("SERVER_TO_COMPARE"); endpoint != "" {
		connect = (&Server{Endpoint: endpoint, t: t}).Client
	}
	client, x := connect(holdfast.Config{}), func(count int) string { return strings.Repeat("x", count) }
	check := func(want string, errs ...error) {
		t.Helper()
		for i, err := range errs {
			got, failure := "", new(holdfast.Error)
			if errors.As(err, &failure) {
				got = strings.TrimPrefix(failure.Code+" "+failure.Field, "INVALID_ARGUMENT ")
			}
			if got != want {
				t.Errorf("call %d: got %q (%v), want %q", i, got, err, want)
			}
		}
	}
	lock := func(name string, options ...holdfast.Option) error {
		return client.WithLock(ctx, name, func(context.Context, *holdfast.Lock) error { return nil }, options...)
	}
	metadata := func(entries int, value string) error {
		all := map[string]string{}
		for i := 0; i < entries; i++ {
			all[fmt.Sprintf("%c", 'a'+i)] = value
		}
		return lock("a", holdfast.Metadata(all), holdfast.Shared())
	}
	lead := func(first, second string) error {
		return client.Lead(ctx, "a", first, func(ctx context.Context, term *holdfast.Leadership) error {
			return term.Proclaim(ctx, second)
		})
	}
	once := func(once holdfast.Once) error {
		return errorOf(client.RunOnce(ctx, "a", once, func(context.Context, *holdfast.Lock, string) error { return nil }))
	}
	zone := func(name string) error { return once(holdfast.OncePerCalendar(holdfast.Day, name)) }
	session := func(option holdfast.Option) error { return errorOf(client.OpenSession(ctx, option)) }
	allow := func(pool string, options ...holdfast.QuotaOption) error {
		return errorOf(client.Allow(ctx, pool, append([]holdfast.QuotaOption{holdfast.Key("ann")}, options...)...))
	}
	prices := func(count int) error {
		list := make([]holdfast.Price, count)
		for i := range list {
			list[i] = holdfast.PriceIn("api")
		}
		return errorOf(client.AllowAll(ctx, list, holdfast.Key("bob")))
	}
	namespace := func(name string) error { return errorOf(connect(holdfast.Config{Namespace: name}).Describe(ctx, "a")) }
	ttl, owner, action, turn := holdfast.TTL, holdfast.Owner, holdfast.Action, holdfast.WaitForTurn

	check("", lock(x(1024)), lock(strings.Repeat("%00", 1024)), lock("a", owner(x(128))), lock("a", ttl(10*time.Minute)),
		lock("a", holdfast.MaxWait(48*time.Hour)), metadata(16, x(63)), lead(x(1024), x(1024)), lead("", ""),
		once(holdfast.OnceFor(x(256), maxRemember)), once(holdfast.OncePer(maxPeriod)), zone("UTC"), zone("Etc/GMT+5"),
		allow("api", holdfast.Key(x(2000))), allow("api", action("CHECK")), allow("api", turn(day)), prices(256))
	check("resource", lock(""), lock(x(1025)), lock("a\u0085"), errorOf(client.Leader(ctx, "")),
		errorOf(client.Observe(ctx, "a\n")))
	check("prefix", errorOf(client.Watch(ctx, x(1025))), errorOf(client.Watch(ctx, "a\n")))
	check("owner", lock("a", owner(x(129))), lock("a", owner("a\x7f")), session(owner(x(129))))
	check("ttl", lock("a", ttl(999*time.Millisecond)), lock("a", ttl(601*time.Second)), session(ttl(601*time.Second)),
		session(ttl(999*time.Millisecond)))
	check("metadata", metadata(17, ""), metadata(16, x(64)), metadata(1, "\t"),
		lock("a", holdfast.Metadata(map[string]string{"": "v"})))
	check("value", lead(x(1025), ""), lead("\n", ""), lead("", x(1025)), lead("", "\n"))
	check("key", once(holdfast.OnceFor(x(257), day)), once(holdfast.OnceFor("\n", day)), allow("api", holdfast.Key("")))
	check("remember", once(holdfast.OnceFor("k", maxRemember+time.Second)))
	check("period", once(holdfast.OncePer(maxPeriod+time.Second)))
	check("time_zone", zone("Local"), zone("localtime"), zone("europe/london"), zone("Europe"), zone("Europe//London"))
	check("namespace", namespace("Shop"), namespace("-a"), namespace(x(64)), namespace("a.b.c"))
	check("pool", allow(""), allow("API"), allow("a//b"), allow("a%20"), allow(x(256)))
	check("NOT_FOUND pool", allow(x(255)))
	check("cost", allow("api", holdfast.Cost(-1)), allow("api", holdfast.Cost(1001)),
		allow("api", holdfast.Cost(2e12), action(holdfast.Charge)))
	check("action", allow("api", action("steal")))
	check("wait", allow("api", turn(day+time.Second)), allow("api", turn(time.Second), action(holdfast.Check)))
	check("window", allow("api", holdfast.Window(60)))
	check("prices", prices(257))
}

func errorOf[T any](_ T, err error) error { return err }
