// Command cron writes one report a day, however many machines start it.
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
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	daily := holdfast.OncePerCalendar(holdfast.Day, "Europe/London")
	run, err := client.RunOnce(ctx, "examples/cron", daily, writeReport)
	client.Close()
	if err != nil {
		log.Fatal(err)
	}
	if !run.Ran {
		fmt.Println("already done")
	}
}

func writeReport(ctx context.Context, _ *holdfast.Lock, period string) error {
	fmt.Println("working on", period)
	select {
	case <-time.After(2 * time.Second): // This stands for the real work.
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
