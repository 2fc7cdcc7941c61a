package holdfast

import (
	"context"
	"sort"

	"example.com/holdfast/internal/lockname"
)

// LockSet is several locks that were acquired together.
type LockSet struct {
	locks  []*Lock
	byName map[string]*Lock // The keys are decoded names.
}

// WithLocks is like [Client.WithLock] for several locks, which it acquires as [Client.LockAll]
// does. The context of work ends when any of them is lost.
func (c *Client) WithLocks(ctx context.Context, names []string, work func(ctx context.Context, locks *LockSet) error, options ...Option) error {
	o := c.readOptions(options)
	o.scoped = true
	set, err := c.acquireAll(ctx, names, o)
	if err != nil {
		return err
	}
	return workResult(runWork(ctx, set.locks, func(ctx context.Context) error { return work(ctx, set) }))
}

// LockAll acquires several locks one after the other. All Holdfast libraries use the same order, so
// two calls cannot deadlock. A name that is repeated counts once, and [MaxWait] limits the total
// wait. If one lock cannot be acquired, LockAll releases the others.
func (c *Client) LockAll(ctx context.Context, names []string, options ...Option) (*LockSet, error) {
	set, err := c.acquireAll(ctx, names, c.readOptions(options))
	return set, err.orNil()
}

// Get returns the lock with this name, or nil if it is not in the set.
func (s *LockSet) Get(name string) *Lock { return s.byName[lockname.Decode(name)] }

// Locks returns the locks in the order in which they were acquired.
func (s *LockSet) Locks() []*Lock { return append([]*Lock(nil), s.locks...) }

// Held reports whether all locks are held at this moment.
func (s *LockSet) Held() bool { return s.check() == nil }

// Err returns the error of the first lock that is not held, or nil.
func (s *LockSet) Err() error { return s.check().orNil() }

// Context returns a child of parent that also ends when any lock is lost or released.
func (s *LockSet) Context(parent context.Context) (context.Context, context.CancelFunc) {
	for _, lock := range s.locks {
		lock.watched.Store(true)
	}
	return withLeases(parent, keepersOf(s.locks)...)
}

// Release releases all locks as [Lock.Release] does. A loss takes precedence over other errors.
func (s *LockSet) Release(ctx context.Context) error { return releaseAll(ctx, s.locks).orNil() }

func (s *LockSet) check() *Error { return checkAll(keepersOf(s.locks)...) }

// acquireAll implements rule C8.
func (c *Client) acquireAll(ctx context.Context, names []string, o options) (*LockSet, *Error) {
	if len(names) == 0 {
		return nil, invalidArgument("names", "at least one", "the list of locks is empty")
	}
	set := &LockSet{byName: map[string]*Lock{}}
	start, maxWait := c.waitClock(), o.maxWait
	// The loss of an earlier lock ends the wait. All locks share one context, because a new context
	// of the whole set for each lock would take quadratic time.
	waitCtx, cancel := withCancelCause(ctx)
	defer cancel(nil)
	var err *Error
	for _, name := range sortedNames(names) {
		var lock *Lock
		if lock, err = c.obtain(waitCtx, name, o); err != nil {
			break
		}
		set.locks, set.byName[lockname.Decode(name)] = append(set.locks, lock), lock
		c.mu.Lock()
		lock.contexts.add(&cancel)
		c.unlock()
		if !lock.Held() {
			break
		}
		if maxWait != never {
			o.maxWait = longer(maxWait-(c.waitClock()-start), 0)
		}
	}
	if len(set.locks) > 0 {
		if lost := set.check(); lost != nil {
			err = lost
		}
	}
	if err != nil {
		releaseAfterWork(ctx, set.locks)
		return nil, err
	}
	for _, lock := range set.locks {
		lock.limitHold(o.maxHold)
	}
	return set, nil
}

// sortedNames sorts names by their escaped form, and keeps one spelling of each.
func sortedNames(names []string) []string {
	spellings := map[string]string{}
	var sorted []string
	for _, name := range names {
		key := lockname.Escape(name)
		if _, seen := spellings[key]; !seen {
			spellings[key] = name
			sorted = append(sorted, key)
		}
	}
	sort.Strings(sorted)
	for i, key := range sorted {
		sorted[i] = spellings[key]
	}
	return sorted
}
