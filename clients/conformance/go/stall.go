package main

import (
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"example.com/holdfast"
)

// pause stops the process until the suite continues it, and then checks the lock.
func pause(duration time.Duration, h held) (fields, error) {
	end := holdfast.Now() + duration
	if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
		return nil, err
	}
	// The signal can take effect a moment after the call has returned.
	stall(end)
	return fields{"held": h.Held()}, nil
}

// block keeps all other goroutines and all timers from running, as a long stop of the world would.
// It occupies the only processor, and cannot be preempted until it has checked the lock.
func block(duration time.Duration, h held) fields {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	// A goroutine that was just stopped may hold the client's mutex, which the check needs.
	time.Sleep(time.Millisecond)
	procPin()
	stall(holdfast.Now() + duration)
	isHeld := h.Held()
	procUnpin()
	return fields{"held": isHeld}
}

// stall sleeps without telling the scheduler.
func stall(end time.Duration) {
	for left := end - holdfast.Now(); left > 0; left = end - holdfast.Now() {
		request := syscall.NsecToTimespec(int64(left))
		syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&request)), 0, 0)
	}
}

//go:linkname procPin runtime.procPin
func procPin() int

//go:linkname procUnpin runtime.procUnpin
func procUnpin()
