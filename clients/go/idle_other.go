//go:build !unix

package holdfast

import (
	"errors"
	"net"
	"os"
	"time"
)

// pollIdleSocket reports what has arrived on a socket without a request. It may consume a byte.
//
// These systems offer no read that returns at once. The check takes a millisecond, so it is left
// out for a socket that has only just delivered a response.
func pollIdleSocket(socket net.Conn, idleSince time.Time) (hasData, hasEnded bool) {
	if time.Since(idleSince) < 100*time.Millisecond {
		return false, false
	}
	socket.SetReadDeadline(time.Now().Add(time.Millisecond))
	n, err := socket.Read(make([]byte, 1))
	return n > 0, n == 0 && !errors.Is(err, os.ErrDeadlineExceeded)
}
