// Command leader takes part in an election, and works only while it is the leader.
package main

import (
	"context"
	"errors"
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
		log.Fatal("usage: leader NAME")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	err = client.Lead(ctx, "examples/leader", os.Args[1], lead, holdfast.StopTime(time.Second))
	client.Close()
	if err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func lead(ctx context.Context, term *holdfast.Leadership) error {
	fmt.Println("leading with token", term.Token())
	<-ctx.Done() // A real leader would pass ctx to its work.
	fmt.Println("stopped leading")
	return nil
}
