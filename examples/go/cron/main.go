// Command cron writes one report for a period, however many machines start it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"example.com/holdfast"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: cron REPORT_FILE")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	err = client.WithLock(ctx, "examples/cron", writeReport)
	client.Close()
	if err != nil {
		log.Fatal(err)
	}
}

func writeReport(ctx context.Context, lock *holdfast.Lock) error {
	// A free lock says nothing about the past, so the report itself records that the job has run.
	report := os.Args[1]
	if _, err := os.Stat(report); err == nil {
		fmt.Println("already done")
		return nil
	}
	fmt.Println("working")
	select {
	case <-time.After(2 * time.Second): // This stands for the real work.
	case <-ctx.Done():
		return ctx.Err()
	}
	draft := fmt.Sprintf("%s.%d", report, lock.Token())
	defer os.Remove(draft)
	if err := os.WriteFile(draft, []byte(lock.Fence()+"\n"), 0o644); err != nil {
		return err
	}
	// A link fails if the report exists, so a holder that was paused cannot publish a second one.
	return os.Link(draft, report)
}
