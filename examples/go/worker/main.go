// Command worker increments a counter in a guarded PostgreSQL table for as long as it holds a lock.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"example.com/holdfast"
	_ "github.com/lib/pq"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	db, err := sql.Open("postgres", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	err = client.WithLock(ctx, "examples/counter", func(ctx context.Context, lock *holdfast.Lock) error {
		fmt.Println("working with token", lock.Token())
		for ; ; time.Sleep(100 * time.Millisecond) {
			if err := increment(ctx, db, lock); err != nil {
				return err
			}
		}
	})
	client.Close()
	if ctx.Err() == nil {
		log.Fatal(err)
	}
}

func increment(ctx context.Context, db *sql.DB, lock *holdfast.Lock) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := lock.FenceTx(ctx, tx); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "UPDATE counter SET value = value + 1"); err != nil {
		return err
	}
	return tx.Commit()
}
