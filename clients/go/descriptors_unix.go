//go:build unix

package holdfast

import "syscall"

// The last quarter of the file descriptors is reserved, but no more than this many.
const maxReservedDescriptors = 32

// rejectReservedDescriptor is the Control function of a dialer. A new socket gets the lowest free
// number, so a number near the limit means that all descriptors below it are in use.
func rejectReservedDescriptor(_, _ string, socket syscall.RawConn) error {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return nil
	}
	var number uint64
	if err := socket.Control(func(fd uintptr) { number = uint64(fd) }); err != nil {
		return err
	}
	if total := uint64(limit.Cur); number >= total-total/4 && number+maxReservedDescriptors >= total {
		return syscall.EMFILE
	}
	return nil
}
