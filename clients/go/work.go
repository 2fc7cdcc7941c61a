package holdfast

import (
	"context"
	"errors"
	"runtime"
	"sync"
)

// runWork calls work under the locks, and releases them afterwards, also after a panic.
func runWork(ctx context.Context, locks []*Lock, work func(context.Context) error) (releaseErr *Error, workErr error) {
	workCtx, cancel := withLeases(ctx, keepersOf(locks)...)
	defer func() {
		cancel()
		releaseErr = releaseAfterWork(ctx, locks)
	}()
	return nil, work(workCtx)
}

func keepersOf(locks []*Lock) []*keeper {
	keepers := make([]*keeper, len(locks))
	for i, lock := range locks {
		keepers[i] = &lock.keeper
	}
	return keepers
}

// releaseAfterWork waits briefly for the releases even if ctx has ended, because the program may be
// about to exit.
func releaseAfterWork(ctx context.Context, locks []*Lock) *Error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.Background(), briefWait)
		defer cancel()
	}
	return releaseAll(ctx, locks)
}

// releaseAll releases the locks concurrently, so that an outage delays the caller only once.
func releaseAll(ctx context.Context, locks []*Lock) (first *Error) {
	defer runtime.KeepAlive(locks) // A lock that is being released has not been dropped.
	if len(locks) == 1 {
		return locks[0].release(ctx, locks[0].client.timeout)
	}
	errs := make([]*Error, len(locks))
	slots := make(chan struct{}, 16)
	var running sync.WaitGroup
	for i, lock := range locks {
		slots <- struct{}{}
		running.Add(1)
		go func(i int, lock *Lock) {
			defer running.Done()
			errs[i] = lock.release(ctx, lock.client.timeout)
			<-slots
		}(i, lock)
	}
	running.Wait()
	for _, err := range errs {
		if err != nil && (first == nil || err.Code == codeLost && first.Code != codeLost) {
			first = err
		}
	}
	return first
}

// workResult combines the result of the caller's work with that of the release. A loss takes
// precedence, and a release without a response is not an error of the work (rule C12).
func workResult(release *Error, work error) error {
	if release == nil || release.Code != codeLost {
		return work
	}
	// The cancellation of the work's context only repeats the loss.
	if work == nil || errors.Is(work, context.Canceled) || errors.Is(work, release) {
		return release
	}
	both := *release
	both.Message += "; the work failed with: " + work.Error()
	both.wrapped = work
	return &both
}
