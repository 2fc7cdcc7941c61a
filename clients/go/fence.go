package holdfast

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// FenceHeader is the HTTP header in which a guard expects the fence.
const FenceHeader = "Holdfast-Fence"

// FenceRequest adds the lock's fence to a request for a service behind holdfast guard. It fails if
// the lock is not held.
func (l *Lock) FenceRequest(request *http.Request) error {
	if err := l.check(); err != nil {
		return err
	}
	var encoded strings.Builder
	for _, b := range []byte(l.fence) {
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

type fenceOptions struct{ check bool }

// CheckFence makes the guard check the fence at once, and not only at the first write. Use it when
// the transaction reads data that it then changes, so that no earlier holder can write in between.
func CheckFence() FenceOption { return func(o *fenceOptions) { o.check = true } }

// FenceTx applies the lock's fence to a PostgreSQL transaction, in a database that has Holdfast's
// guard. It fails if the lock is not held.
func (l *Lock) FenceTx(ctx context.Context, tx Tx, options ...FenceOption) error {
	return applyFence(ctx, l, tx.ExecContext, options)
}

// FencePgxTx is [Lock.FenceTx] for a transaction of pgx. Before Go 1.21, write
// FencePgxTx[pgconn.CommandTag].
func FencePgxTx[Result any](ctx context.Context, lock *Lock, tx PgxTx[Result], options ...FenceOption) error {
	return applyFence(ctx, lock, tx.Exec, options)
}

func applyFence[Result any](ctx context.Context, lock *Lock, exec func(context.Context, string, ...any) (Result, error), options []FenceOption) error {
	if err := lock.check(); err != nil {
		return err
	}
	var o fenceOptions
	for _, apply := range options {
		apply(&o)
	}
	statement, args := "SELECT set_config('holdfast.fence', $1, true)", []any{lock.fence}
	if o.check {
		_, name, _ := strings.Cut(lock.fence, "@")
		statement, args = statement+", holdfast.check_fence($2, $1)", append(args, name)
	}
	_, err := exec(ctx, statement, args...)
	return err
}

// IsStaleFence reports whether PostgreSQL's guard has rejected a write because it has seen a later
// holder of the lock. Do not retry such a write. It recognizes the errors of lib/pq and of pgx.
func IsStaleFence(err error) bool {
	var failure interface{ SQLState() string }
	return errors.As(err, &failure) && failure.SQLState() == "LF004"
}
