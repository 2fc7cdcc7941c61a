// Command ratelimit serves a handler of net/http behind two rate limits.
package main

import (
	"flag"
	"fmt"
	"log"
	"net/http"
	"time"

	"example.com/holdfast"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:8000", "the address to serve")
	policy := flag.String("on-unavailable", "allow", "whether to allow or deny requests while Holdfast is away")
	timeout := flag.Duration("timeout", 500*time.Millisecond, "the time for a decision")
	flag.Parse()
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	apiKey := func(r *http.Request) string { return r.Header.Get("X-Api-Key") }
	limit := RateLimit(client, []string{"burst", "plan"}, apiKey,
		holdfast.Timeout(*timeout), holdfast.OnUnavailable(holdfast.OutagePolicy(*policy)))
	hello := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "Hello") }
	log.Fatal(http.ListenAndServe(*listen, limit(http.HandlerFunc(hello))))
}
