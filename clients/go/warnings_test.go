package holdfast

import (
	"context"
	"runtime"
	"testing"
)

// detached has only the values of another context, like the result of context.WithoutCancel.
type detached struct {
	context.Context
	values context.Context
}

func (d detached) Value(key any) any { return d.values.Value(key) }

func TestWaitForOnesOwnLockIsReported(t *testing.T) {
	m, lines := newMock(t), captureLog(t)
	client := m.client(Config{})
	nothing := func(context.Context, *Lock) error { return nil }
	must(t, client.WithLock(ctx, "A", func(outer context.Context, _ *Lock) error {
		return client.WithLock(outer, "other", func(inner context.Context, _ *Lock) error {
			must(t, client.WithLock(ctx, "A", nothing))
			must(t, client.WithLock(detached{ctx, inner}, "A", nothing))
			must(t, client.WithLock(inner, "A", nothing, NoWait()))
			must(t, m.client(Config{Namespace: "shop"}).WithLock(inner, "A", nothing))
			equal(t, lines.count("holds itself"), 0)
			return client.WithLock(inner, "%41", nothing)
		})
	}))
	equal(t, lines.count(`lock "A", which the caller holds itself`), 1)
}

func TestDroppedLeasesAreReportedAndKept(t *testing.T) {
	m, lines := newMock(t), captureLog(t)
	client := m.client(Config{})
	kept, session := mustLock(t, client, "kept"), mustOpen(t, client)
	must(t, mustLock(t, client, "released").Release(ctx))
	mustLock(t, client, "on-a-session", OnSession(session))
	// A program may hold these until it exits, and only wait for their loss.
	mustLock(t, client, "watched").Done()
	mustOpen(t, client).Done()
	_, cancel := mustLock(t, client, "with-a-context").Context(ctx)
	defer cancel()
	set, err := client.LockAll(ctx, []string{"in-a-set"})
	must(t, err)
	_, cancel = set.Context(ctx)
	defer cancel()
	dropped := mustLock(t, client, "dropped").lockState
	mustOpen(t, client)
	eventually(t, "the warnings", func() bool {
		runtime.GC()
		return lines.count(`lock "dropped" was dropped`) == 1 && lines.count(`session "" was dropped`) == 1
	})
	equal(t, lines.count("was dropped"), 2)
	must(t, dropped.check().orNil())
	must(t, kept.Release(ctx))
	must(t, session.Close(ctx))
}
