package wire

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Duration is a time.Duration whose JSON form is a string with a number of
// seconds, such as "1.5s". Both conversions are exact.
type Duration time.Duration

// String returns the JSON form without its quotes.
func (d Duration) String() string { return string(d.appendTo(nil)) }

// MarshalJSON implements json.Marshaler.
func (d Duration) MarshalJSON() ([]byte, error) {
	return append(d.appendTo([]byte{'"'}), '"'), nil
}

func (d Duration) appendTo(text []byte) []byte {
	nanoseconds := uint64(d)
	if d < 0 {
		text, nanoseconds = append(text, '-'), -nanoseconds
	}
	text = strconv.AppendUint(text, nanoseconds/1e9, 10)
	if fraction := nanoseconds % 1e9; fraction != 0 {
		// The added digit preserves the leading zeros of the fraction.
		digits := strconv.FormatUint(1e9+fraction, 10)[1:]
		text = append(append(text, '.'), strings.TrimRight(digits, "0")...)
	}
	return append(text, 's')
}

// UnmarshalJSON implements json.Unmarshaler. It leaves d unchanged for null,
// and fails for a value that does not fit into a time.Duration.
func (d *Duration) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}
	text := LeadingString(data)
	if !isDuration(text) {
		return fmt.Errorf(`invalid duration %s: expected a string such as "1.5s"`, data)
	}
	parsed, err := time.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("duration %s is out of range", data)
	}
	*d = Duration(parsed)
	return nil
}

// isDuration reports whether the text is a number with at most nine decimals, followed by "s".
func isDuration(text string) bool {
	number := strings.TrimSuffix(text, "s")
	whole, fraction, hasPoint := strings.Cut(strings.TrimPrefix(number, "-"), ".")
	return number != text && isDigits(whole) && (!hasPoint || isDigits(fraction) && len(fraction) <= 9)
}

func isDigits(text string) bool {
	return text != "" && strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' }) < 0
}
