package holdfast

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
)

const maxResponseBytes = 4 << 20

// response is a complete HTTP response.
type response struct {
	status int
	header http.Header
	body   []byte
	conn   *connection // It is nil in memory.
}

// closeConnection keeps further requests off the connection that has delivered the response.
func (r *response) closeConnection() {
	if r.conn != nil {
		r.conn.discard()
	}
}

// errNotHTTP means that the other side speaks another protocol, so it has not acted on the request.
var errNotHTTP = errors.New("malformed HTTP response")

// keptHeaders lists the headers that the library reads. A response has no others in its map.
var keptHeaders = []string{
	"Holdfast-Home", "Holdfast-Leader", retryHereHeader, "RateLimit", "RateLimit-Policy", "Retry-After",
}

// parseHead reads a response of HTTP/1 up to its body. It is like http.ReadResponse, which would
// take a tenth of the client's CPU time, mostly to store headers that nobody reads.
func parseHead(reader *bufio.Reader) (*http.Response, error) {
	message, err := parseStatusLine(reader)
	if err != nil {
		return nil, err
	}
	chunked := false
	for {
		line, err := readLine(reader)
		if err != nil {
			return nil, err
		}
		if len(line) == 0 {
			break
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimSpace(value)
		switch {
		case equalFold(name, "Content-Length"):
			length, err := strconv.ParseUint(string(value), 10, 63)
			if err != nil || message.ContentLength >= 0 && message.ContentLength != int64(length) {
				return nil, errors.New("the response has an invalid Content-Length")
			}
			message.ContentLength = int64(length)
		case equalFold(name, "Transfer-Encoding"):
			if chunked || !equalFold(value, "chunked") {
				return nil, errors.New("the response has an unsupported Transfer-Encoding")
			}
			chunked = true
		case equalFold(name, "Connection"):
			message.Close = message.Close || strings.Contains(strings.ToLower(string(value)), "close")
		default:
			keepHeader(message, name, value)
		}
	}
	frameBody(message, reader, chunked)
	return message, nil
}

func parseStatusLine(reader *bufio.Reader) (*http.Response, error) {
	const protocol = "HTTP/1."
	line, err := readLine(reader)
	// A line that was cut off can still be the beginning of a real response.
	isHTTP := bytes.HasPrefix(line, []byte(protocol)) || err != nil && bytes.HasPrefix([]byte(protocol), line)
	if !isHTTP {
		return nil, fmt.Errorf("%w %.32q", errNotHTTP, line)
	}
	if err != nil {
		return nil, err
	}
	minor, rest, _ := bytes.Cut(line[len(protocol):], []byte(" "))
	code, _, _ := bytes.Cut(bytes.TrimSpace(rest), []byte(" "))
	status, err := strconv.Atoi(string(code))
	if err != nil || len(code) != 3 {
		return nil, errors.New("the response has an invalid status")
	}
	return &http.Response{StatusCode: status, ContentLength: -1, Close: string(minor) != "1"}, nil
}

func keepHeader(message *http.Response, name, value []byte) {
	for _, kept := range keptHeaders {
		if !equalFold(name, kept) {
			continue
		}
		if message.Header == nil {
			message.Header = http.Header{}
		}
		message.Header.Add(kept, string(value))
	}
}

// frameBody sets the body of a response to the part of the input that belongs to it.
func frameBody(message *http.Response, reader *bufio.Reader, chunked bool) {
	switch status := message.StatusCode; {
	case status < http.StatusOK || status == http.StatusNoContent || status == http.StatusNotModified:
		message.ContentLength, message.Body = 0, http.NoBody
	case chunked:
		chunks := io.MultiReader(httputil.NewChunkedReader(reader), trailerSkipper{reader})
		message.ContentLength, message.Body = -1, io.NopCloser(chunks)
	case message.ContentLength >= 0:
		message.Body = io.NopCloser(io.LimitReader(reader, message.ContentLength))
	default:
		message.Close, message.Body = true, io.NopCloser(reader)
	}
}

// trailerSkipper is an empty reader that consumes the lines which end a chunked body.
type trailerSkipper struct{ reader *bufio.Reader }

func (s trailerSkipper) Read([]byte) (int, error) {
	for left := maxHeadBytes; left > 0; {
		line, err := s.reader.ReadSlice('\n')
		if err != nil {
			return 0, io.ErrUnexpectedEOF
		}
		if len(bytes.TrimSpace(line)) == 0 {
			return 0, io.EOF
		}
		left -= len(line)
	}
	return 0, errors.New("the trailers of the response are too long")
}

// readLine returns a line without its end. The result is valid until the next read.
func readLine(reader *bufio.Reader) ([]byte, error) {
	line, err := reader.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		var rest []byte
		line = append([]byte(nil), line...)
		rest, err = reader.ReadBytes('\n')
		line = append(line, rest...)
	}
	return bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")), err
}

func equalFold(text []byte, word string) bool {
	return len(text) == len(word) && strings.EqualFold(string(text), word)
}

// readBody reads at most maxResponseBytes.
func readBody(message *http.Response) ([]byte, error) {
	if message.ContentLength <= 0 || message.ContentLength > maxResponseBytes {
		return io.ReadAll(io.LimitReader(message.Body, maxResponseBytes))
	}
	body := make([]byte, message.ContentLength)
	_, err := io.ReadFull(message.Body, body)
	return body, err
}
