//go:build go1.20

package holdfast

import (
	"context"
	"testing"
	"time"
)

func TestContextCauseIsTheLoss(t *testing.T) {
	m := newMock(t)
	lockCtx, cancel := mustLock(t, m.client(Config{}), "job").Context(ctx)
	defer cancel()
	child, cancelChild := context.WithCancel(lockCtx)
	defer cancelChild()
	m.advance(time.Minute)
	receive(t, child.Done())
	failsWith(t, context.Cause(lockCtx), "LOST", ErrLost)
	failsWith(t, context.Cause(child), "LOST", ErrLost)
}
