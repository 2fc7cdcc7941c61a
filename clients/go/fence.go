package holdfast

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"sort"
	"strings"

	"example.com/holdfast/internal/lockname"
)

// FenceHeader is the HTTP header in which a guard expects the fence.
const FenceHeader = "Holdfast-Fence"

// FenceRequest adds the lock's fence to a request for a service behind holdfast guard. It fails if
// the lock is not held.
func (l *Lock) FenceRequest(request *http.Request) error { return l.setHeader(request, l.fence) }

// FenceSlotRequest is [Lock.FenceRequest] with [Lock.SlotFence]. It fails if the lock has no slot.
func (l *Lock) FenceSlotRequest(request *http.Request) error {
	if l.slotFence == "" {
		return errNoSlot()
	}
	return l.setHeader(request, l.slotFence)
}

func errNoSlot() *Error {
	return invalidArgument("slot", "a lock with a limit and one permit", "no lock has a slot")
}

func (l *Lock) setHeader(request *http.Request, fence string) error {
	if err := l.check(); err != nil {
		return err
	}
	var encoded strings.Builder
	for _, b := range []byte(fence) {
		// A space is encoded too, because HTTP drops one at the end of a header.
		if b <= ' ' || b > '~' {
			fmt.Fprintf(&encoded, "%%%02X", b)
		} else {
			encoded.WriteByte(b)
		}
	}
	if request.Header == nil {
		request.Header = http.Header{}
	}
	request.Header.Set(FenceHeader, encoded.String())
	return nil
}

// Tx is a transaction of database/sql, such as *sql.Tx. A *sql.DB does not satisfy it, because a
// fence would have no effect outside of a transaction.
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	Commit() error
}

// PgxTx is a transaction of pgx, for which Result is pgconn.CommandTag.
type PgxTx[Result any] interface {
	Exec(ctx context.Context, query string, args ...any) (Result, error)
	Commit(ctx context.Context) error
}

// FenceOption changes how a fence is applied to a transaction.
type FenceOption func(*fenceOptions)

type fenceOptions struct {
	check bool
	slot  bool
	locks []*Lock
}

// CheckFence makes the guard check the fence at once, and not only at the first write. Use it when
// the transaction reads data that it then changes, so that no earlier holder can write in between.
func CheckFence() FenceOption { return func(o *fenceOptions) { o.check = true } }

// FenceSlot uses the [Lock.SlotFence] of each lock that has one, for a resource that is divided by
// slot. At least one lock must have a slot.
func FenceSlot() FenceOption { return func(o *fenceOptions) { o.slot = true } }

// AlsoFence applies the fences of further locks. Use it instead of a second call, which would replace
// the fences of the first.
func AlsoFence(locks ...*Lock) FenceOption {
	return func(o *fenceOptions) { o.locks = append(o.locks, locks...) }
}

// FenceTx applies the lock's fence to a PostgreSQL transaction, in a database that has Holdfast's
// guard. It fails if the lock is not held.
func (l *Lock) FenceTx(ctx context.Context, tx Tx, options ...FenceOption) error {
	return applyFences(ctx, []*Lock{l}, tx.ExecContext, options)
}

// FencePgxTx is [Lock.FenceTx] for a transaction of pgx. Before Go 1.21, write
// FencePgxTx[pgconn.CommandTag].
func FencePgxTx[Result any](ctx context.Context, lock *Lock, tx PgxTx[Result], options ...FenceOption) error {
	return applyFences(ctx, []*Lock{lock}, tx.Exec, options)
}

// FenceTx is [Lock.FenceTx] for all locks of the set.
func (s *LockSet) FenceTx(ctx context.Context, tx Tx, options ...FenceOption) error {
	return applyFences(ctx, s.Locks(), tx.ExecContext, options)
}

// FenceSetPgxTx is [FencePgxTx] for all locks of a set.
func FenceSetPgxTx[Result any](ctx context.Context, set *LockSet, tx PgxTx[Result], options ...FenceOption) error {
	return applyFences(ctx, set.Locks(), tx.Exec, options)
}

type execFunc[Result any] func(ctx context.Context, query string, args ...any) (Result, error)

const checkStatement = "SELECT holdfast.check_fence($1, $2)"

func readFenceOptions(locks []*Lock, options []FenceOption) fenceOptions {
	o := fenceOptions{locks: locks}
	for _, apply := range options {
		apply(&o)
	}
	return o
}

func applyFences[Result any](ctx context.Context, locks []*Lock, exec execFunc[Result], options []FenceOption) error {
	o := readFenceOptions(locks, options)
	fences, invalid := o.sortedFences()
	if invalid != nil {
		return invalid
	}
	statement, args := "SELECT set_config('holdfast.fence', $1, true)", []any{strings.Join(fences, "\n")}
	if o.check {
		statement, args = statement+", holdfast.check_fence($2, $1)", append(args, nameInFence(fences[0]))
	}
	_, err := exec(ctx, statement, args...)
	for i := 1; o.check && err == nil && i < len(fences); i++ {
		_, err = exec(ctx, checkStatement, nameInFence(fences[i]), fences[i])
	}
	return err
}

// sortedFences returns the fences of held locks in the order of rule C8. Each check locks a row of
// the guard, so two transactions could deadlock in any other order.
func (o fenceOptions) sortedFences() ([]string, *Error) {
	if len(o.locks) == 0 {
		return nil, invalidArgument("locks", "held locks", "the set has no locks")
	}
	var fences []string
	escapedNames := map[string]string{}
	hasSlot := false
	for _, lock := range o.locks {
		if lock == nil {
			return nil, invalidArgument("locks", "held locks", "a lock is nil")
		}
		if err := lock.check(); err != nil {
			return nil, err
		}
		fence, name := lock.fence, lock.resource
		if slot, ok := lock.Slot(); ok && o.slot {
			fence, name, hasSlot = lock.slotFence, fmt.Sprintf("%s/%d", name, slot), true
		}
		if _, seen := escapedNames[fence]; !seen {
			escapedNames[fence] = lockname.Escape(name)
			fences = append(fences, fence)
		}
	}
	if o.slot && !hasSlot {
		return nil, errNoSlot()
	}
	sort.SliceStable(fences, func(i, j int) bool { return escapedNames[fences[i]] < escapedNames[fences[j]] })
	return fences, nil
}

func nameInFence(fence string) string {
	_, name, _ := strings.Cut(fence, "@")
	return name
}

// IsStaleFence reports whether PostgreSQL's guard has rejected a fence because it has seen a later
// holder of the lock. Do not retry with that fence. It recognizes the errors of lib/pq and of pgx.
func IsStaleFence(err error) bool { return hasSQLState(err, "LF004") }

func hasSQLState(err error, state string) bool {
	var failure interface{ SQLState() string }
	return errors.As(err, &failure) && failure.SQLState() == state
}
