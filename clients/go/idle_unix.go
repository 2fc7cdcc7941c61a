//go:build unix

package holdfast

import (
	"net"
	"syscall"
	"time"
)

// pollIdleSocket reports what has arrived on a socket without a request. It may consume a byte.
func pollIdleSocket(socket net.Conn, _ time.Time) (hasData, hasEnded bool) {
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err != nil {
		return false, true
	}
	var n int
	var readErr error
	// Go's sockets do not block. Unlike Read, Control ignores the deadline of the last request.
	if raw.Control(func(fd uintptr) { n, readErr = syscall.Read(int(fd), make([]byte, 1)) }) != nil {
		return false, true
	}
	return n > 0, n <= 0 && readErr != syscall.EAGAIN && readErr != syscall.EINTR
}
