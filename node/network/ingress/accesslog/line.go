package accesslog

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"muster/node/api/logsource"
)

// Entry describes a finished request. It has no field for a query, a cookie or a credential.
type Entry struct {
	Client       string // an IP address
	Method       string
	Scheme, Host string
	Path         string // percent-encoded
	Protocol     string
	Status       int
	Bytes        int64 // of the response body
	Duration     time.Duration
	User         string // empty unless the route has authenticated the client
	Task         string // empty if no instance was tried
	UserAgent    string
}

// Limits on the length of a field, in bytes after escaping. A longer value is cut, and ends with "...".
const (
	maxWord      = 64
	maxName      = 256
	maxPath      = 1024
	maxUserAgent = 160
)

const timeLength = len(logsource.TimeLayout)

// appendLine appends the entry's line to b.
func (e *Entry) appendLine(b []byte, now time.Time) []byte {
	b = appendTime(b, now)
	b = appendEscaped(append(b, ' '), e.Client, maxWord, inWord)
	b = appendEscaped(append(b, ' '), e.Method, maxWord, inWord)
	b = appendEscaped(append(b, ' '), e.Scheme, maxWord, inWord)
	b = appendEscaped(append(b, "://"...), e.Host, maxName, inWord)
	b = appendEscaped(b, e.Path, maxPath, inPath)
	b = appendEscaped(append(b, ' '), e.Protocol, maxWord, inWord)
	b = strconv.AppendInt(append(b, " status="...), int64(e.Status), 10)
	b = strconv.AppendInt(append(b, " bytes="...), e.Bytes, 10)

	tenths := int64(max(e.Duration, 0) / (time.Millisecond / 10))
	b = strconv.AppendInt(append(b, " duration="...), tenths/10, 10)
	b = append(b, '.', byte('0'+tenths%10), 'm', 's')

	if e.User != "" {
		b = appendEscaped(append(b, " user="...), e.User, maxName, inWord)
	}
	if e.Task != "" {
		b = appendEscaped(append(b, " task="...), e.Task, maxName, inWord)
	}
	if e.UserAgent != "" {
		b = appendEscaped(append(b, ` agent="`...), e.UserAgent, maxUserAgent, inQuotes)
		b = append(b, '"')
	}
	return append(b, '\n')
}

func appendTime(b []byte, t time.Time) []byte { return t.UTC().AppendFormat(b, logsource.TimeLayout) }

// placement is the kind of field in which text appears.
type placement int

const (
	inWord   placement = iota
	inQuotes           // spaces are kept
	inPath             // parameters are omitted, because they can hold a session ID, as in /cart;jsessionid=1
)

// appendEscaped percent-encodes the bytes with which a client could forge a line or a field, or control a terminal.
func appendEscaped(b []byte, text string, limit int, where placement) []byte {
	const digits = "0123456789ABCDEF"

	end := len(b) + limit
	inParameters := false
	for i := range len(text) {
		c := text[i]
		if inParameters && c != '/' {
			continue
		}
		inParameters = where == inPath && c == ';'

		isVisible := c > ' ' && c <= '~' && c != '"' && c != '=' && c != '\\'
		switch {
		case len(b) >= end:
			return append(b, "..."...)
		case isVisible, c == ' ' && where == inQuotes:
			b = append(b, c)
		default:
			b = append(b, '%', digits[c>>4], digits[c&15])
		}
	}
	return b
}

// droppedField follows the time in a line that stands for dropped lines.
const droppedField = " dropped="

func appendDropped(b []byte, now time.Time, count int64) []byte {
	const format = "%s%d (the node's disk was too slow, full or failing)\n"
	return fmt.Appendf(appendTime(b, now), format, droppedField, count)
}

// droppedCount returns the number of lines for which a line stands, or 0 if it describes a request.
func droppedCount(line []byte) int64 {
	rest, found := bytes.CutPrefix(line[timeLength:], []byte(droppedField))
	if !found {
		return 0
	}
	number, _, _ := bytes.Cut(rest, []byte(" "))
	count, _ := strconv.ParseInt(string(number), 10, 64) // a damaged line counts as 0
	return count
}
