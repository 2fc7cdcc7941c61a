package holdfast

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// parsed describes what a parser makes of the text, and what it leaves for the next response.
func parsed(text string, parse func(*bufio.Reader) (*http.Response, error)) string {
	reader := bufio.NewReader(strings.NewReader(text))
	message, err := parse(reader)
	if err != nil {
		return "error"
	}
	body, err := readBody(message)
	if err != nil {
		return "error"
	}
	rest, _ := io.ReadAll(reader)
	description := fmt.Sprintf("%d %t %q %q", message.StatusCode, message.Close, body, rest)
	for _, name := range keptHeaders {
		description += " " + message.Header.Get(name)
	}
	return description
}

func TestResponsesAreParsedAsNetHTTPDoes(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\n"
	reference := func(reader *bufio.Reader) (*http.Response, error) { return http.ReadResponse(reader, nil) }
	agree := func(text string) {
		if got, want := parsed(text, parseHead), parsed(text, reference); got != want {
			t.Errorf("%.200q gave %s; want %s", text, got, want)
		}
	}
	for _, text := range []string{
		ok + "Content-Length: 2\r\nHoldfast-Leader: a:1\r\nConnection: keep-alive\r\n\r\n{}next",
		"HTTP/1.1 429\ncontent-length:0\nretry-after:  2 \nRATELIMIT: a\nRateLimit: b\n\nnext",
		ok + "Content-Length: 2\r\nContent-Length: 2\r\nConnection: Upgrade, Close\r\n\r\n{}",
		ok + "Folded: a\r\n Content-Length: 1\r\nContent-Length: 2\r\n\r\n{}",
		ok + "Transfer-Encoding: Chunked\r\n\r\n1\r\n{\r\n1;x\r\n}\r\n0\r\n\r\nnext",
		ok + "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n2\r\n{}\r\n0\r\nTrailer: a\r\n\r\nnext",
		ok + "\r\nuntil the end",
		"HTTP/1.0 502 Bad Gateway\r\nContent-Length: 1\r\n\r\nx",
		"HTTP/1.1 100 Continue\r\n\r\nnext",
		"HTTP/1.1 204 No Content\r\n\r\nnext",
		"HTTP/1.1 304 Not Modified\r\nContent-Length: 2\r\n\r\nnext",
		ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n{}",
		ok + "Content-Length: -1\r\n\r\n",
		ok + "Transfer-Encoding: gzip\r\n\r\n",
		"HTTP/1.1 20 OK\r\n\r\n",
	} {
		for length := range text {
			agree(text[:length])
		}
		agree(text)
	}
	agree(ok + "Cookie: " + strings.Repeat("x", 10_000) + "\r\nContent-Length: 2\r\n\r\n{}next")
}

func TestOnlyAnotherProtocolCountsAsNotHTTP(t *testing.T) {
	for text, want := range map[string]bool{
		"-ERR unknown command\r\n": true, "\x15\x03\x03\x00\x02": true,
		"": false, "HTT": false, "HTTP/1.1 2": false,
	} {
		_, err := parseHead(bufio.NewReader(strings.NewReader(text)))
		equal(t, errors.Is(err, errNotHTTP), want)
	}
}
