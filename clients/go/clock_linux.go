package holdfast

import (
	"syscall"
	"time"
	"unsafe"
)

// Some sandboxes do not offer CLOCK_BOOTTIME.
var _, hasBootTime = readBootTime()

// systemNow reads CLOCK_BOOTTIME, because Go's monotonic clock stops during a suspension.
func systemNow() time.Duration {
	if !hasBootTime {
		return fallbackClock.now()
	}
	now, ok := readBootTime()
	if !ok {
		panic("holdfast: CLOCK_BOOTTIME can no longer be read")
	}
	return now
}

func readBootTime() (time.Duration, bool) {
	const clockBootTime = 7
	var now syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBootTime, uintptr(unsafe.Pointer(&now)), 0)
	return time.Duration(now.Nano()), errno == 0
}
