package holdfasttest

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"example.com/holdfast/internal/lockname"
	"example.com/holdfast/internal/wire"
)

// These checks mirror the server's, with the same fields. They leave out what no client sends, such as
// an invalid request ID.

func invalid(field, limit, format string, args ...any) *wire.Problem {
	problem := newProblem(http.StatusBadRequest, "INVALID_ARGUMENT", field+" "+fmt.Sprintf(format, args...))
	problem.Field, problem.Limit = field, limit
	return problem
}

// firstProblem returns the first result of several checks that is not nil.
func firstProblem(problems ...*wire.Problem) *wire.Problem {
	for _, problem := range problems {
		if problem != nil {
			return problem
		}
	}
	return nil
}

func checkName(name string) *wire.Problem {
	return checkText("resource", name, len(lockname.Decode(name)), 1, 1024)
}

// checkText checks a text that counts as this many bytes.
func checkText(field, text string, size, least, most int) *wire.Problem {
	limit := fmt.Sprintf("%d to %d bytes of UTF-8 without control characters", least, most)
	switch {
	case size < least || size > most:
		return invalid(field, limit, "has %d bytes", size)
	case !utf8.ValidString(text) || strings.IndexFunc(text, unicode.IsControl) >= 0:
		return invalid(field, limit, "%q has a control character or is not UTF-8", text)
	}
	return nil
}

// checkDuration accepts 0, which stands for an absent field, and a second up to the given limit.
func checkDuration(field string, d wire.Duration, most time.Duration) *wire.Problem {
	if d != 0 && (time.Duration(d) < time.Second || time.Duration(d) > most) {
		return invalid(field, "1s to "+wire.Duration(most).String(), "is %v", d)
	}
	return nil
}

func checkOwner(owner string) *wire.Problem { return checkText("owner", owner, len(owner), 0, 128) }

func checkValue(value string) *wire.Problem { return checkText("value", value, len(value), 0, 1024) }

func checkMetadata(metadata map[string]string) *wire.Problem {
	var all string
	for key, value := range metadata {
		if key == "" {
			return invalid("metadata", "keys of at least 1 byte", "has an empty key")
		}
		all += key + value
	}
	if len(metadata) > 16 {
		return invalid("metadata", "at most 16 entries", "has %d entries", len(metadata))
	}
	return checkText("metadata", all, len(all), 0, 1024)
}

var namespacePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*(\.[a-z0-9][a-z0-9-]*)?$`)

func checkNamespace(name string) *wire.Problem {
	if len(name) > 63 || !namespacePattern.MatchString(orDefault(name)) {
		return invalid("namespace", "1 to 63 lower-case letters, digits and - (a letter or digit first)", "is %q", name)
	}
	return nil
}

// checkPoolName accepts the names that need no escapes as the name of a lock.
func checkPoolName(name string) *wire.Problem {
	if name == "" || len(name) > 255 || strings.Contains(name, "%") || lockname.Escape(name) != name {
		return invalid("pool", "1 to 255 lower-case letters, digits and . _ : - / (a letter or digit first)", "is %q", name)
	}
	return nil
}
