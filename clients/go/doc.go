// Package holdfast is the client of Holdfast, a service for locks, leader election and rate limits.
//
// Most programs need only [New] and [Client.WithLock]:
//
//	client, err := holdfast.New(holdfast.Config{})
//	if err != nil {
//		return err
//	}
//	defer client.Close()
//
//	return client.WithLock(ctx, "orders/42", func(ctx context.Context, lock *holdfast.Lock) error {
//		return ship(ctx, lock.Fence())
//	})
//
// The client renews the lock in the background. If it cannot, it cancels the function's context
// before the lock can pass to another holder. A process can still be paused between a check and a
// write, so send the fence to a store that checks it. See [Lock.FenceTx] and [Lock.FenceRequest].
//
// Comments such as "rule C3" in the source refer to docs/internals/protocols/clients.md in the
// Holdfast repository.
package holdfast

// Version is the version of this library.
const Version = "0.4.0"
