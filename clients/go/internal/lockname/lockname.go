// Package lockname converts between the spellings of a lock's name, as the service does.
package lockname

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape returns the form in which the service stores a name.
func Escape(name string) string {
	key := Decode(name)
	var escaped strings.Builder
	for i := 0; i < len(key); i++ {
		if isUnescaped(key, i) {
			escaped.WriteByte(key[i])
		} else {
			fmt.Fprintf(&escaped, "%%%02x", key[i])
		}
	}
	return escaped.String()
}

func isUnescaped(key string, i int) bool {
	switch b := key[i]; {
	case 'a' <= b && b <= 'z', '0' <= b && b <= '9':
		return true
	case i == 0:
		return false
	case b == '/':
		return key[i-1] != '/' && i+1 < len(key)
	case b == '.' && key[i-1] == '/':
		segment, _, _ := strings.Cut(key[i:], "/")
		return segment != "." && segment != ".."
	default:
		return strings.IndexByte("._:-", b) >= 0
	}
}

// Decode returns the key of a name, in which each %XX is replaced with its byte. Two names are
// spellings of one lock if their keys are equal.
func Decode(name string) string {
	if !strings.Contains(name, "%") {
		return name
	}
	var decoded strings.Builder
	for i := 0; i < len(name); i++ {
		b := name[i]
		if b == '%' && i+2 < len(name) {
			if value, err := strconv.ParseUint(name[i+1:i+3], 16, 8); err == nil {
				b = byte(value)
				i += 2
			}
		}
		decoded.WriteByte(b)
	}
	return decoded.String()
}

// EscapePrefix returns the text with which the escaped names under a prefix begin.
func EscapePrefix(prefix string) string {
	// The name goes on, so a slash or a dot at the end of the prefix is not escaped.
	return strings.TrimSuffix(Escape(prefix+"x"), "x")
}

// Readable returns the spelling that the service shows to people.
func Readable(name string) string {
	var readable strings.Builder
	for key := Decode(name); key != ""; {
		r, size := utf8.DecodeRuneInString(key)
		if r == '%' || unicode.IsControl(r) || r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&readable, "%%%02x", key[0])
			size = 1
		} else {
			readable.WriteRune(r)
		}
		key = key[size:]
	}
	return readable.String()
}

// InFence returns the spelling that follows the token in a fence.
func InFence(name string) string {
	readable := Readable(name)
	if strings.HasSuffix(readable, " ") {
		readable = strings.TrimSuffix(readable, " ") + "%20"
	}
	for _, spelling := range []string{Escape(name), readable} {
		if len(spelling) <= 255 {
			return spelling
		}
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(Decode(name))))
}

// SlotFence returns the fence of one slot of a semaphore.
func SlotFence(token uint64, name string, slot int) string {
	return fmt.Sprintf("%d@%s", token, InFence(name+"/"+strconv.Itoa(slot)))
}
