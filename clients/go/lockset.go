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
	return c.withLocks(ctx, names, nil, work, options)
}

// WithLockItems is like [Client.WithLocks], but acquires the locks as [Client.LockItems] does.
func (c *Client) WithLockItems(ctx context.Context, items []LockItem, work func(ctx context.Context, locks *LockSet) error, options ...Option) error {
	return c.withLocks(ctx, nil, items, work, options)
}

func (c *Client) withLocks(
	ctx context.Context, names []string, items []LockItem, work func(context.Context, *LockSet) error, options []Option,
) error {
	o := c.readOptions(options)
	o.scoped = true
	set, err := c.acquireAll(ctx, names, items, o)
	if err != nil {
		return err
	}
	return workResult(runWork(ctx, set.locks, func(ctx context.Context) error { return work(ctx, set) }))
}

// LockAll acquires several locks one after the other. All Holdfast libraries use the same order, so
// two calls cannot deadlock. A name that is repeated counts once, and [MaxWait] limits the total
// wait. If one lock cannot be acquired, LockAll releases the others. [Shared], [Limit] and [Permits]
// apply to each of the locks.
func (c *Client) LockAll(ctx context.Context, names []string, options ...Option) (*LockSet, error) {
	set, err := c.acquireAll(ctx, names, nil, c.readOptions(options))
	return set, err.orNil()
}

// LockItems is like [Client.LockAll], but each lock has its own mode. A repeated name is acquired
// exclusively if any of its items is exclusive, and otherwise with the lowest limit and the most permits.
func (c *Client) LockItems(ctx context.Context, items []LockItem, options ...Option) (*LockSet, error) {
	set, err := c.acquireAll(ctx, nil, items, c.readOptions(options))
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
func (c *Client) acquireAll(ctx context.Context, names []string, items []LockItem, o options) (*LockSet, *Error) {
	plan, err := planLocks(names, items, o.mode)
	if err != nil {
		return nil, err
	}
	set := &LockSet{byName: map[string]*Lock{}}
	o.budget = c.beginWait(o.maxWait)
	// The loss of an earlier lock ends the wait. All locks share one context, because a new context
	// of the whole set for each lock would take quadratic time.
	waitCtx, cancel := withCancelCause(ctx)
	defer cancel(nil)
	for _, next := range plan {
		var lock *Lock
		o.mode = next.mode
		if lock, err = c.obtain(waitCtx, next.name, o); err != nil {
			break
		}
		set.locks, set.byName[lockname.Decode(next.name)] = append(set.locks, lock), lock
		c.mu.Lock()
		lock.contexts.add(&cancel)
		c.unlock()
		if !lock.Held() {
			break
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

// plannedLock is one lock of a set that is yet to be acquired.
type plannedLock struct {
	name string
	mode mode
}

// planLocks returns the locks in the order of their escaped names. Each appears once, with its first
// spelling and its strongest mode. The names have the mode of the options, and the items their own.
func planLocks(names []string, items []LockItem, ofOptions mode) ([]plannedLock, *Error) {
	if len(items) > 0 && ofOptions.shared {
		return nil, invalidArgument("options", "no Shared, Limit or Permits", "each item has its own mode")
	}
	var given []plannedLock
	for _, name := range names {
		given = append(given, plannedLock{name, ofOptions})
	}
	for _, item := range items {
		given = append(given, plannedLock{item.Name, item.mode()})
	}
	if len(given) == 0 {
		return nil, invalidArgument("names", "at least one", "the list of locks is empty")
	}
	byKey := map[string]plannedLock{}
	var keys []string
	for _, next := range given {
		if err := next.mode.check(); err != nil {
			return nil, err
		}
		key := lockname.Escape(next.name)
		if first, seen := byKey[key]; seen {
			next = plannedLock{first.name, first.mode.stronger(next.mode)}
		} else {
			keys = append(keys, key)
		}
		byKey[key] = next
	}
	sort.Strings(keys)
	plan := make([]plannedLock, len(keys))
	for i, key := range keys {
		plan[i] = byKey[key]
		if err := plan[i].mode.check(); err != nil {
			return nil, err
		}
	}
	return plan, nil
}
