package main

import (
	"context"
	"errors"

	"example.com/holdfast"
)

// held is a lock, a set of locks or a leadership.
type held interface {
	Held() bool
	Err() error
	Context(context.Context) (context.Context, context.CancelFunc)
	Release(context.Context) error
}

func (d *driver) execute(ctx context.Context, c command) (fields, error) {
	switch c.Op {
	case "lock", "lock_all", "campaign":
		if c.Session == "" {
			return d.acquire(ctx, c, nil)
		}
		return use(d, c.Session, func(s *holdfast.Session) (fields, error) { return d.acquire(ctx, c, s) })
	case "run_once":
		return d.runOnce(ctx, c)
	case "end_job":
		return use(d, c.Handle, func(end chan bool) (fields, error) { end <- c.Fail; return nil, nil })
	case "service":
		return nil, d.control(c)
	case "cancel":
		d.mu.Lock()
		defer d.mu.Unlock()
		if cancel := d.cancels[c.Handle]; cancel != nil {
			cancel()
		}
		return nil, nil
	case "check":
		return use(d, c.Handle, func(h held) (fields, error) { return fields{"held": h.Held()}, nil })
	case "slot_fences":
		return use(d, c.Handle, func(l *holdfast.Lock) (fields, error) {
			fences, err := l.SlotFences(c.Count)
			return fields{"fences": fences}, err
		})
	case "release":
		return use(d, c.Handle, func(h held) (fields, error) { return nil, onlyLoss(h.Release(ctx)) })
	case "proclaim":
		return use(d, c.Handle, func(l *holdfast.Leadership) (fields, error) { return nil, l.Proclaim(ctx, c.Value) })
	case "open_session":
		session, err := d.clientOf(c).OpenSession(ctx, c.options()...)
		if err == nil {
			d.store(c.Handle, session)
		}
		return nil, err
	case "close_session":
		return use(d, c.Handle, func(s *holdfast.Session) (fields, error) { return nil, s.Close(ctx) })
	case "describe":
		return d.describe(ctx, c)
	case "leader":
		leader, err := d.clientOf(c).Leader(ctx, c.Name)
		return leaderFields(leader), err
	case "watch":
		return nil, d.watch(ctx, c)
	case "observe":
		return nil, d.observe(ctx, c)
	case "allow":
		return d.allow(ctx, c)
	case "pause":
		return use(d, c.Handle, func(h held) (fields, error) { return pause(c.Seconds.duration(), h) })
	case "block":
		return use(d, c.Handle, func(h held) (fields, error) { return block(c.Seconds.duration(), h), nil })
	case "clock":
		return fields{"now": holdfast.Now().Seconds()}, nil
	}
	return nil, errors.New("unknown op " + c.Op)
}

// onlyLoss drops the error of a release without a response, as WithLock does.
func onlyLoss(err error) error {
	if errors.Is(err, holdfast.ErrLost) {
		return err
	}
	return nil
}

func (c command) options() []holdfast.Option {
	options := []holdfast.Option{holdfast.TTL(c.TTL.duration()), holdfast.StopTime(c.StopTime.duration())}
	if c.Wait != nil {
		options = append(options, holdfast.MaxWait(c.Wait.duration()))
	} else if c.Op != "run_once" && c.Op != "open_session" {
		options = append(options, holdfast.NoWait())
	}
	if c.MaxHold != nil {
		options = append(options, holdfast.MaxHold(c.MaxHold.duration()))
	}
	if c.Owner != nil {
		options = append(options, holdfast.Owner(*c.Owner))
	}
	if c.Metadata != nil {
		options = append(options, holdfast.Metadata(c.Metadata))
	}
	if c.QueueLocally {
		options = append(options, holdfast.QueueLocally())
	}
	if c.Shared {
		options = append(options, holdfast.Shared())
	}
	if c.Limit != nil {
		options = append(options, holdfast.Limit(*c.Limit))
	}
	if c.Permits != nil {
		options = append(options, holdfast.Permits(*c.Permits))
	}
	return options
}

func (d *driver) acquire(ctx context.Context, c command, session *holdfast.Session) (fields, error) {
	options := append(c.options(), holdfast.OnSession(session))
	switch c.Op {
	case "lock":
		lock, err := d.clientOf(c).Lock(ctx, c.Name, options...)
		if err != nil {
			return nil, err
		}
		d.hold(c, lock)
		return fields{
			"token": lock.Token(), "fence": lock.Fence(),
			"shared": lock.Shared(), "slot": slotField(lock.Slot()), "slot_fence": lock.SlotFence(),
		}, nil
	case "campaign":
		term, err := d.clientOf(c).Campaign(ctx, c.Name, c.Value, options...)
		if err != nil {
			return nil, err
		}
		d.hold(c, term)
		return fields{"token": term.Token(), "fence": term.Fence()}, nil
	}
	set, err := lockAll(ctx, d.clientOf(c), c.Names, options)
	if err != nil {
		return nil, err
	}
	d.hold(c, set)
	var tokens []uint64
	for _, each := range c.Names {
		tokens = append(tokens, set.Get(each.Name).Token())
	}
	return fields{"tokens": tokens}, nil
}

// lockAll calls LockAll where that suffices, so that the scenarios cover both forms.
func lockAll(ctx context.Context, client *holdfast.Client, given []item, options []holdfast.Option) (*holdfast.LockSet, error) {
	var names []string
	var items []holdfast.LockItem
	for _, each := range given {
		items = append(items, each.LockItem)
		if each.LockItem == (holdfast.LockItem{Name: each.Name}) {
			names = append(names, each.Name)
		}
	}
	if len(names) == len(items) {
		return client.LockAll(ctx, names, options...)
	}
	return client.LockItems(ctx, items, options...)
}

func slotField(slot int, ok bool) int {
	if !ok {
		return -1
	}
	return slot
}

// hold stores a handle, and reports its loss as soon as the context for its work ends.
func (d *driver) hold(c command, h held) {
	d.store(c.Handle, h)
	if c.Client == "rival" {
		return
	}
	ctx, cancel := h.Context(context.Background())
	go func() {
		defer cancel()
		<-ctx.Done()
		var loss *holdfast.Error
		if errors.As(onlyLoss(h.Err()), &loss) {
			d.print(fields{"event": "lost", "handle": c.Handle, "cause": loss.Cause})
		}
	}()
}

var errJobFailed = errors.New("the job has failed")

func (d *driver) runOnce(ctx context.Context, c command) (fields, error) {
	once := holdfast.OnceFor(c.Key, c.Remember.duration())
	if c.Per.calendar != "" || c.TimeZone != "" {
		once = holdfast.OncePerCalendar(c.Per.calendar, c.TimeZone)
	} else if c.Per.seconds != 0 {
		once = holdfast.OncePer(c.Per.duration())
	}
	end := make(chan bool, 1) // It says whether the job fails.
	d.store(c.Handle, end)
	job := func(ctx context.Context, lock *holdfast.Lock, key string) error {
		d.print(fields{"event": "running", "handle": c.Handle, "key": key, "token": lock.Token()})
		select {
		case fails := <-end:
			if fails {
				return errJobFailed
			}
			return nil
		case <-ctx.Done():
			if c.ReturnOnStop {
				return nil
			}
			return ctx.Err()
		}
	}
	run, err := d.clientOf(c).RunOnce(ctx, c.Name, once, job, c.options()...)
	return fields{"ran": run.Ran, "key": run.Key}, err
}

func (d *driver) control(c command) error {
	switch c.Action {
	case "lose":
		return d.service.Lose(c.Name)
	case "advance":
		d.service.Advance(c.Seconds.duration())
	case "set_available":
		d.service.SetAvailable(c.Available)
	case "set_pool":
		d.service.SetPool(c.Name, c.Rate, c.Per.duration(), c.Burst)
	default:
		return errors.New("unknown action " + c.Action)
	}
	return nil
}

func (d *driver) describe(ctx context.Context, c command) (fields, error) {
	state, err := d.clientOf(c).Describe(ctx, c.Name)
	result := fields{"held": state.Holder != nil, "token": 0, "queue_length": state.QueueLength, "value": state.Value}
	if state.Holder != nil {
		result["token"] = state.Holder.Token
	}
	var sharing holdfast.Sharing
	if state.Sharing != nil {
		sharing = *state.Sharing
	}
	result["holders"], result["permits_in_use"], result["limit"] = sharing.Holders, sharing.PermitsInUse, sharing.Limit
	return result, err
}

func (d *driver) watch(ctx context.Context, c command) error {
	watcher, err := d.clientOf(c).Watch(ctx, c.Prefix)
	if err != nil {
		return err
	}
	go func() {
		for event, err := watcher.Next(); err == nil; event, err = watcher.Next() {
			if event.Kind == holdfast.EventGap {
				d.print(fields{"event": "gap", "handle": c.Handle})
			} else {
				d.print(changeFields(c.Handle, event))
			}
		}
	}()
	return nil
}

func changeFields(handle string, event holdfast.Event) fields {
	line := fields{
		"event": "change", "handle": handle, "kind": event.Kind, "name": event.Name, "token": event.Token,
		"shared": event.Share != nil, "slot": -1, "holders": event.Holders,
	}
	if event.Share != nil {
		line["slot"] = slotField(event.Share.Slot, event.Share.HasSlot)
	}
	return line
}

func (d *driver) observe(ctx context.Context, c command) error {
	observer, err := d.clientOf(c).Observe(ctx, c.Name)
	if err != nil {
		return err
	}
	go func() {
		for leader, err := observer.Next(); err == nil; leader, err = observer.Next() {
			line := leaderFields(leader)
			line["event"], line["handle"] = "leader", c.Handle
			d.print(line)
		}
	}()
	return nil
}

func leaderFields(leader holdfast.Leader) fields {
	return fields{"vacant": leader.Vacant, "value": leader.Value, "token": leader.Token}
}
