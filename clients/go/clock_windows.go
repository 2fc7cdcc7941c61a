package holdfast

import "time"

// On Windows, Go's monotonic clock is the interrupt time, which includes sleep and hibernation.
func systemNow() time.Duration { return time.Since(processStart) }
