package wire

import (
	"bytes"
	"encoding/json"
)

// Member finds a member of a JSON object without decoding the object. It returns the text from the
// start of the member's value to the end of the input, or nil. It does not validate the input, and
// does not find a name that is written with escapes.
func Member(object []byte, name string) []byte {
	depth := 0
	for i := 0; i < len(object); i++ {
		switch object[i] {
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth <= 0 {
				return nil
			}
		case '"':
			length := stringLength(object[i:])
			if length == 0 {
				return nil
			}
			if depth == 1 && string(object[i+1:i+length-1]) == name {
				if rest := bytes.TrimSpace(object[i+length:]); len(rest) > 0 && rest[0] == ':' {
					return bytes.TrimSpace(rest[1:])
				}
			}
			i += length - 1
		}
	}
	return nil
}

// LeadingString returns the value of the JSON string with which the text begins, or "".
func LeadingString(text []byte) string {
	quoted := text[:stringLength(text)]
	if len(quoted) > 0 && bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	var value string
	if len(quoted) == 0 || json.Unmarshal(quoted, &value) != nil {
		return ""
	}
	return value
}

// stringLength returns the length of the string with which the text begins, including its quotes,
// or 0 if there is none.
func stringLength(text []byte) int {
	if len(text) == 0 || text[0] != '"' {
		return 0
	}
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return 0
}
