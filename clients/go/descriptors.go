package holdfast

import (
	"os"
	"strings"
	"sync"
	"syscall"
)

// At most this many requests other than renewals use the reserved file descriptors at once.
const maxBorrows = 4

// lacksDescriptor reports whether err is due to the limit on open files. It looks at the text,
// because the errors of name lookups and of reading certificates do not wrap their cause.
func lacksDescriptor(err error) bool {
	return err != nil && strings.Contains(err.Error(), syscall.EMFILE.Error())
}

// spareDescriptor is an open file that a renewal can trade for a connection, if the application
// itself has used up the reserved descriptors (rule C23).
type spareDescriptor struct {
	mu     sync.Mutex
	file   *os.File
	closed bool
}

// keep opens the file if it is not open. After a failure, the next call tries again.
func (s *spareDescriptor) keep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file == nil && !s.closed {
		s.file, _ = os.Open(os.DevNull)
	}
}

// release reports whether it has freed a descriptor.
func (s *spareDescriptor) release() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	file := s.file
	s.file = nil
	return file != nil && file.Close() == nil
}

func (s *spareDescriptor) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.release()
}
