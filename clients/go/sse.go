package holdfast

import (
	"bufio"
	"io"
	"strings"
)

// serverEvent is one server-sent event. Its id is empty unless the event has its own id field.
type serverEvent struct {
	name, data, id string
}

const maxEventBytes = 1 << 20

// eventReader parses server-sent events whose lines end with LF or CRLF.
type eventReader struct{ lines *bufio.Scanner }

func newEventReader(r io.Reader) *eventReader {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxEventBytes)
	return &eventReader{lines}
}

// next returns the next complete event. An event that the end of the input cuts off is dropped.
func (r *eventReader) next() (serverEvent, error) {
	var event serverEvent
	hasData := false
	for r.lines.Scan() {
		line := r.lines.Text()
		if line == "" {
			if hasData {
				return event, nil
			}
			event = serverEvent{}
			continue
		}
		field, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch field {
		case "event":
			event.name = value
		case "id":
			event.id = value
		case "data":
			if hasData {
				value = event.data + "\n" + value
			}
			if len(value) > maxEventBytes {
				return serverEvent{}, bufio.ErrTooLong
			}
			event.data, hasData = value, true
		}
	}
	if err := r.lines.Err(); err != nil {
		return serverEvent{}, err
	}
	return serverEvent{}, io.EOF
}
