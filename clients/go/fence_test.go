package holdfast

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

type recordingTx struct{ statements []string }

func (tx *recordingTx) ExecContext(_ context.Context, query string, args ...any) (sql.Result, error) {
	tx.statements = append(tx.statements, fmt.Sprint(query, " ", args))
	return nil, nil
}

func (tx *recordingTx) Commit() error { return nil }

func TestFenceHelpersRefuseALostLock(t *testing.T) {
	m := newMock(t)
	lock := mustLock(t, m.client(Config{}), "a@é%25 ")
	var request http.Request
	must(t, lock.FenceRequest(&request))
	equal(t, request.Header.Get("Holdfast-Fence"), "1@a@%C3%A9%25%20")
	var tx recordingTx
	must(t, lock.FenceTx(ctx, &tx))
	must(t, lock.FenceTx(ctx, &tx, CheckFence()))
	equal(t, tx.statements[0], "SELECT set_config('holdfast.fence', $1, true) [1@a@é%25 ]")
	equal(t, tx.statements[1], "SELECT set_config('holdfast.fence', $1, true), holdfast.check_fence($2, $1) [1@a@é%25  a@é%25 ]")

	m.advance(time.Minute)
	failsWith(t, lock.FenceRequest(&request), "LOST")
	failsWith(t, lock.FenceTx(ctx, &tx), "LOST")
	equal(t, len(tx.statements), 2)
}

func TestSeveralFencesAreCheckedInTheOrderOfTheirNames(t *testing.T) {
	client := newMock(t).client(Config{})
	set, err := client.LockAll(ctx, []string{"c", "a"})
	must(t, err)
	other := mustLock(t, client, "%62")
	var tx recordingTx
	must(t, set.FenceTx(ctx, &tx))
	must(t, other.FenceTx(ctx, &tx, AlsoFence(set.Locks()...), AlsoFence(other), CheckFence()))
	equal(t, strings.Join(tx.statements, "|"), "SELECT set_config('holdfast.fence', $1, true) [1@a\n2@c]|"+
		"SELECT set_config('holdfast.fence', $1, true), holdfast.check_fence($2, $1) [1@a\n3@%62\n2@c a]|"+
		"SELECT holdfast.check_fence($1, $2) [%62 3@%62]|SELECT holdfast.check_fence($1, $2) [c 2@c]")

	must(t, other.Release(ctx))
	failsWith(t, set.FenceTx(ctx, &tx, AlsoFence(other)), "RELEASED")
	failsWith(t, set.FenceTx(ctx, &tx, AlsoFence(set.Get("absent"))), "INVALID_ARGUMENT")
	equal(t, len(tx.statements), 4)
}

func TestOnlyATransactionTakesAFence(t *testing.T) {
	isTx := func(value any) bool { _, ok := value.(Tx); return ok }
	equal(t, isTx(&sql.Tx{}), true)
	equal(t, isTx(&sql.DB{}), false)
	equal(t, isTx(&sql.Conn{}), false)
}

type sqlError string

func (e sqlError) Error() string    { return string(e) }
func (e sqlError) SQLState() string { return string(e) }

func TestIsStaleFence(t *testing.T) {
	equal(t, IsStaleFence(fmt.Errorf("update: %w", sqlError("LF004"))), true)
	equal(t, IsStaleFence(sqlError("LF001")), false)
	equal(t, IsStaleFence(errors.New("LF004")), false)
}
