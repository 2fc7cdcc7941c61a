//go:build !unix

package holdfast

import "syscall"

// These systems have no limit on the number of a file descriptor.
func rejectReservedDescriptor(_, _ string, _ syscall.RawConn) error { return nil }
