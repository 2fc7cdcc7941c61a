package holdfast

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"time"
)

// randomID returns 32 hexadecimal digits.
func randomID() string {
	var id [16]byte
	fillRandom(id[:])
	return hex.EncodeToString(id[:])
}

// jitter returns a random number from 0 to below 1. It avoids math/rand, which gives all processes
// the same sequence before Go 1.20.
func jitter() float64 {
	var bits [4]byte
	fillRandom(bits[:])
	return float64(binary.LittleEndian.Uint32(bits[:])) / (1 << 32)
}

// shuffle puts the items into a random order.
func shuffle[T any](items []T) {
	for last := len(items) - 1; last > 0; last-- {
		chosen := int(jitter() * float64(last+1))
		items[last], items[chosen] = items[chosen], items[last]
	}
}

func fillRandom(buffer []byte) {
	if _, err := cryptorand.Read(buffer); err != nil {
		panic("holdfast: the system has no source of randomness: " + err.Error())
	}
}

// backoff returns the pause after a number of failures, counted from 1. The pause doubles from
// first to limit, and is then shortened at random by up to a half.
func backoff(failures int, first, limit time.Duration) time.Duration {
	pause := first
	for i := 1; i < failures && pause < limit; i++ {
		pause *= 2
	}
	pause = shorter(pause, limit)
	return pause - time.Duration(jitter()*float64(pause/2))
}
