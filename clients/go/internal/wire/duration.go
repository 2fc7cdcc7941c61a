package wire

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Duration is a time.Duration whose JSON form is a string with a number of
// seconds, such as "1.5s". Both conversions are exact.
type Duration time.Duration

var durationPattern = regexp.MustCompile(`^-?[0-9]+(\.[0-9]{1,9})?s$`)

// String returns the JSON form without its quotes.
func (d Duration) String() string {
	sign, nanoseconds := "", uint64(d)
	if d < 0 {
		sign, nanoseconds = "-", -nanoseconds
	}
	number := fmt.Sprintf("%d.%09d", nanoseconds/1e9, nanoseconds%1e9)
	return sign + strings.TrimSuffix(strings.TrimRight(number, "0"), ".") + "s"
}

// MarshalJSON implements json.Marshaler.
func (d Duration) MarshalJSON() ([]byte, error) {
	return []byte(`"` + d.String() + `"`), nil
}

// UnmarshalJSON implements json.Unmarshaler. It leaves d unchanged for null,
// and fails for a value that does not fit into a time.Duration.
func (d *Duration) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}
	var text string
	if json.Unmarshal(data, &text) != nil || !durationPattern.MatchString(text) {
		return fmt.Errorf(`invalid duration %s: expected a string such as "1.5s"`, data)
	}
	parsed, err := time.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("duration %s is out of range", data)
	}
	*d = Duration(parsed)
	return nil
}
