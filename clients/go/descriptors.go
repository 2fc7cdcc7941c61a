package holdfast

import (
	"os"
	"strings"
	"sync"
	"syscall"
)

// At most this many requests other than renewals use the reserved file descriptors at once.
const maxBorrows = 4

// A process keeps at most this many spare descriptors, however many clients it has.
const maxSpares = 8

// lacksDescriptor reports whether err is due to the limit on open files. It looks at the text,
// because the errors of name lookups and of reading certificates do not wrap their cause.
func lacksDescriptor(err error) bool {
	return err != nil && strings.Contains(err.Error(), syscall.EMFILE.Error())
}

// spareDescriptors are open files that a renewal can trade for a connection, if the application
// itself has used up the reserved descriptors (rule C23). There is one for each client that takes
// locks, up to maxSpares.
type spareDescriptors struct {
	mu      sync.Mutex
	files   []*os.File
	clients int
}

// spares serves the whole process, because the limit on descriptors is that of the process.
var spares spareDescriptors

// spareClaim is the state of one client. The mutex of spareDescriptors guards it.
type spareClaim struct{ counted, closed bool }

// keep counts the client, and opens a file if one is missing. After a failure, the next call tries again.
func (s *spareDescriptors) keep(claim *spareClaim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !claim.counted && !claim.closed {
		claim.counted = true
		s.clients++
	}
	if len(s.files) < s.clients && len(s.files) < maxSpares {
		if file, err := os.Open(os.DevNull); err == nil {
			s.files = append(s.files, file)
		}
	}
}

// release reports whether it has freed a descriptor.
func (s *spareDescriptors) release() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.files) > 0 && s.closeLast()
}

// leave stops counting a client that is closed.
func (s *spareDescriptors) leave(claim *spareClaim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if claim.counted {
		s.clients--
	}
	*claim = spareClaim{closed: true}
	if len(s.files) > s.clients {
		s.closeLast()
	}
}

func (s *spareDescriptors) closeLast() bool {
	last := len(s.files) - 1
	file := s.files[last]
	s.files = s.files[:last]
	return file.Close() == nil
}
