package wire

import (
	"encoding/json"
	"math"
	"testing"
	"time"
)

func TestDurationRoundTrip(t *testing.T) {
	for text, value := range map[string]time.Duration{
		`"0s"`:                     0,
		`"30s"`:                    30 * time.Second,
		`"1.5s"`:                   1500 * time.Millisecond,
		`"0.000000001s"`:           1,
		`"-0.25s"`:                 -250 * time.Millisecond,
		`"9223372036.854775807s"`:  math.MaxInt64,
		`"-9223372036.854775808s"`: math.MinInt64,
	} {
		if encoded, err := json.Marshal(Duration(value)); err != nil || string(encoded) != text {
			t.Errorf("encoding %v gave %s, %v; want %s", value, encoded, err, text)
		}
		var decoded Duration
		if err := json.Unmarshal([]byte(text), &decoded); err != nil || decoded != Duration(value) {
			t.Errorf("decoding %s gave %v, %v; want %v", text, decoded, err, value)
		}
	}
}

func TestDurationRejectsOtherForms(t *testing.T) {
	for _, text := range []string{
		`1.5`, `""`, `"1.5"`, `"1m"`, `"5ms"`, `".5s"`, `"1.s"`, `"+1s"`, `"1e3s"`, `"0.0000000001s"`,
		`"9223372036.854775808s"`,
	} {
		var decoded Duration
		if json.Unmarshal([]byte(text), &decoded) == nil {
			t.Errorf("decoding %s gave %v; want an error", text, decoded)
		}
	}
}

func TestMember(t *testing.T) {
	for object, want := range map[string]string{
		`{"a":"x"}`:                         "x",
		` { "b": "a", "a" : "\u003cx\"" } `: `<x"`,
		`{"b": {"a": "inner"}, "c": ["a", {"a": "inner"}], "a": "x"}`: "x",
		`{"b": "}\\", "c": "\"a\": \"text", "a": "x"}`:                "x",
		`{"b": 1}, "a": "outside"}`:                                   "",
		`{"a": 1, "b": "x"}`:                                          "",
		`{"a": "cut\`:                                                 "",
		`{"a":`:                                                       "",
		`{"a"`:                                                        "",
		`["a", "x"]`:                                                  "",
		``:                                                            "",
	} {
		if got := LeadingString(Member([]byte(object), "a")); got != want {
			t.Errorf("%s has the member %q; want %q", object, got, want)
		}
	}
}

func TestDecodeGrant(t *testing.T) {
	body := `{"fencing_token": "9007199254740993", "ttl": null, "remaining": "1.500s",
		"guarantee": "FENCED", "expires_at": "2026-01-31T12:00:00.250Z"}`
	var grant Grant
	if err := json.Unmarshal([]byte(body), &grant); err != nil {
		t.Fatal(err)
	}
	if grant.FencingToken != 1<<53+1 || grant.TTL != 0 || grant.Remaining != Duration(1500*time.Millisecond) ||
		grant.Guarantee != GuaranteeFenced || grant.ExpiresAt.Nanosecond() != 250e6 {
		t.Errorf("decoded %+v", grant)
	}
}

func TestZeroDiffersFromAbsent(t *testing.T) {
	var response WatchResponse
	if err := json.Unmarshal([]byte(`{"started_at": "0"}`), &response); err != nil || response.StartedAt == nil {
		t.Errorf("decoded %+v, %v; want a start position", response, err)
	}
	encoded, err := json.Marshal(AllowRequest{Pool: "api", Cost: new(float64)})
	if want := `{"pool":"api","cost":0}`; err != nil || string(encoded) != want {
		t.Errorf("encoded %s, %v; want %s", encoded, err, want)
	}
}
