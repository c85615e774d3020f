package accesslog

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func request(path string) *Entry {
	return &Entry{
		Client: "203.0.113.7", Method: "GET", Scheme: "https", Host: "shop.test", Path: path, Protocol: "HTTP/2.0",
		Status: 200, Bytes: 512, Duration: 3250 * time.Microsecond,
	}
}

func TestLineHasAllFieldsAndNoPathParameters(t *testing.T) {
	e := request("/cart;jsessionid=secret/a b")
	e.User = "alice"
	e.Task = "web.1"
	e.UserAgent = "curl \"8\" status=500\n"
	const want = `2026-01-31T12:00:00.000Z 203.0.113.7 GET https://shop.test/cart;/a%20b HTTP/2.0 status=200 ` +
		`bytes=512 duration=3.2ms user=alice task=web.1 agent="curl %228%22 status%3D500%0A"` + "\n"
	if got := string(e.appendLine(nil, noon)); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func FuzzClientCannotForgeLinesOrFields(f *testing.F) {
	f.Add("x status=500\n\x1b[2J\"\u009b")
	f.Add("dropped=1")
	f.Add(strings.Repeat("\xff", 10_000))
	const word = `[!#-<>-~]*`
	format := regexp.MustCompile(`^\S+( ` + word + `){4} status=200 bytes=0 duration=0\.0ms` +
		`( user=` + word + `)?( agent="[ !#-<>-~]*")?\n$`)
	f.Fuzz(func(t *testing.T, text string) {
		e := Entry{
			Client: text, Method: text, Host: text, Path: text, Protocol: text, User: text, UserAgent: text,
			Status: 200,
		}
		line := e.appendLine(nil, noon)
		if !format.Match(line) || len(line) > 2500 || droppedCount(line) != 0 {
			t.Errorf("got %q", line)
		}
	})
}
