package main

import (
	"log"
	"net/http"
	"unicode/utf8"

	"example.com/holdfast"
)

const maxKeyBytes = 4096

// RateLimit returns middleware that takes one token from each pool for the key of each request. A
// request without a key gets a 401. The options should include a Timeout and OnUnavailable.
func RateLimit(
	client *holdfast.Client, pools []string, keyOf func(*http.Request) string, options ...holdfast.QuotaOption,
) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// A browser sends a CORS preflight by itself, and without the API key.
			if r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != "" {
				next.ServeHTTP(w, r)
				return
			}
			key := keyOf(r)
			if key == "" || len(key) > maxKeyBytes || !utf8.ValidString(key) {
				http.Error(w, "The request has no API key.", http.StatusUnauthorized)
				return
			}
			var prices []holdfast.Price
			for _, pool := range pools {
				prices = append(prices, holdfast.PriceIn(pool, holdfast.Key(key), holdfast.HashKey()))
			}
			decision, err := client.AllowAll(r.Context(), prices, options...)
			for name, values := range decision.Headers() {
				w.Header()[name] = values
			}
			switch {
			case err != nil:
				log.Print(err)
				http.Error(w, "The rate limit has failed.", http.StatusInternalServerError)
			case decision.Allowed:
				next.ServeHTTP(w, r)
			case decision.Counted:
				http.Error(w, "Try again later.", http.StatusTooManyRequests)
			default:
				http.Error(w, "Try again later.", http.StatusServiceUnavailable)
			}
		})
	}
}
