//go:build !linux && !windows

package holdfast

import "time"

// On macOS, Go's monotonic clock is mach_absolute_time, which stops while the machine sleeps. The
// standard library offers no way to call mach_continuous_time without cgo.
func systemNow() time.Duration { return fallbackClock.now() }
