package lockname

import (
	"strings"
	"testing"
)

func TestSpellings(t *testing.T) {
	capitals := strings.Repeat("A", 86)
	for _, c := range []struct{ got, want string }{
		{Escape("User:a@b/"), "%55ser:a%40b%2f"},
		{Escape("a%"), "a%25"},
		{EscapePrefix("Team/"), "%54eam/"},
		{EscapePrefix(""), ""},
		{Readable("%41é%25%0a%ff"), "Aé%25%0a%ff"},
		{InFence("A"), "%41"},
		{InFence(capitals + " "), capitals + "%20"},
		{InFence(strings.Repeat("a", 256)), "sha256:02d7160d77e18c6447be80c2e355c7ed4388545271702c50253b0914c65ce5fe"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
