// Package bridge gives package holdfasttest the access to clients that their public API does not offer.
package bridge

import (
	"errors"
	"net/http"
	"time"
)

// Package holdfast sets these functions. They take a holdfast.Config, ignore the environment, and
// return a *holdfast.Client.
var (
	NewClient       func(config any) (client any, err error)
	NewMemoryClient func(config any, service http.RoundTripper) (client any, control Control, err error)
)

// ErrOutage is the error of an in-memory service that is unavailable. A call that gets it in its
// first attempt tries again only while it has a wait.
var ErrOutage = errors.New("the in-memory service is unavailable")

// Control changes a client of an in-memory service. When a method returns, the holders of the leases
// that it has ended have been told.
type Control interface {
	// Skip lets time pass in which every renewal succeeds. The result has the IDs of the leases and
	// sessions that the client no longer renews, and says for how much of that time it did.
	Skip(d time.Duration) (renewedFor map[string]time.Duration)
	// SkipOutage lets time pass in which no renewal succeeds.
	SkipOutage(d time.Duration)
	// Break ends a lease with the cause BROKEN.
	Break(leaseID string)
}
