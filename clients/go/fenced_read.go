package holdfast

import (
	"context"
	"database/sql"
)

// serializationFailure is the state with which PostgreSQL fails one of two simultaneous checks, if
// the default isolation level is above READ COMMITTED.
const serializationFailure = "40001"

// DB is a *sql.DB or a *sql.Conn. A *sql.Tx does not satisfy it, because a check would keep the
// guard's row locked until the transaction ends.
type DB interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	PingContext(ctx context.Context) error
}

// PgxConn is a connection or a pool of pgx, for which Result is pgconn.CommandTag.
type PgxConn[Result any] interface {
	Exec(ctx context.Context, query string, args ...any) (Result, error)
	Ping(ctx context.Context) error
}

// ReadFenced calls read between two checks of the lock's fence by PostgreSQL's guard, and returns its
// result only if both pass. Each check is a transaction of its own, so that the holders of a shared
// lock do not wait for each other. read must end any transaction that it begins.
//
// If the guard has seen a later holder, the error satisfies [IsStaleFence]. The call also fails if the
// lock is not held. The options [AlsoFence] and [FenceSlot] apply.
func ReadFenced[T any](ctx context.Context, lock *Lock, db DB, read func(ctx context.Context) (T, error), options ...FenceOption) (T, error) {
	return readFenced(ctx, db.ExecContext, read, readFenceOptions([]*Lock{lock}, options))
}

// ReadFencedPgx is [ReadFenced] for pgx. Before Go 1.21, write ReadFencedPgx[pgconn.CommandTag].
func ReadFencedPgx[Result, T any](ctx context.Context, lock *Lock, conn PgxConn[Result], read func(ctx context.Context) (T, error), options ...FenceOption) (T, error) {
	return readFenced(ctx, conn.Exec, read, readFenceOptions([]*Lock{lock}, options))
}

func readFenced[Result, T any](
	ctx context.Context, exec execFunc[Result], read func(context.Context) (T, error), o fenceOptions,
) (T, error) {
	var none T
	if err := checkFences(ctx, exec, o); err != nil {
		return none, err
	}
	result, err := read(ctx)
	if err == nil {
		err = checkFences(ctx, exec, o)
	}
	if err != nil {
		return none, err
	}
	return result, nil
}

// checkFences starts again after each collision with another reader, for as long as the locks are held.
func checkFences[Result any](ctx context.Context, exec execFunc[Result], o fenceOptions) error {
	for {
		fences, invalid := o.sortedFences()
		if invalid != nil {
			return invalid
		}
		var err error
		for i := 0; err == nil && i < len(fences); i++ {
			_, err = exec(ctx, checkStatement, nameInFence(fences[i]), fences[i])
		}
		if !hasSQLState(err, serializationFailure) {
			return err
		}
	}
}
