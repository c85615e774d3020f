package files

import (
	"regexp"
	"strings"
	"testing"

	"muster/isolate/logs"
)

// searchAll searches text, which was rotated every fileSize bytes, and returns what a client would receive.
func searchAll(t *testing.T, text string, fileSize int64, bufSize int) (received string, requests int) {
	end, buf := int64(len(text)), make([]byte, bufSize)
	read := func(at int64, into []byte) (logs.Chunk, error) {
		at = max(at, 0)
		return logs.Chunk{Offset: at, N: copy(into, text[at:min(end, (at/fileSize+1)*fileSize)]), End: end}, nil
	}
	for position := int64(0); position < end; requests++ {
		c, err := search(read, regexp.MustCompile("^paper jam$"), position, buf)
		if err != nil || c.Offset < position || c.Offset+int64(c.N) == position {
			t.Fatalf("at %d: got %+v, %v", position, c, err)
		}
		received, position = received+string(buf[:c.N]), c.Offset+int64(c.N)
	}
	return received, requests
}

func TestSearchKeepsLinesWholeAcrossRotationsAndRequests(t *testing.T) {
	const text = "ok\npaper jam\nno paper jam\npaper jam fixed\npaper jam\nok\npaper jam"
	line := regexp.MustCompile("(?m)^paper jam$")
	for fileSize := range int64(len(text)) {
		for _, bufSize := range []int{1, 7, 20, 100} {
			if got, _ := searchAll(t, text, fileSize+1, bufSize); len(line.FindAllString(got, -1)) != 3 {
				t.Errorf("files of %d, buffer of %d: got %q", fileSize+1, bufSize, got)
			}
		}
	}
}

func TestSearchSendsOnlyMatchesAndLimitsEachRequest(t *testing.T) {
	text := strings.Repeat(strings.Repeat("x", 999)+"\n", 17_000) + "paper jam\n"
	if got, requests := searchAll(t, text, 1_000_000, readSize); got != "paper jam\n" || requests < 2 {
		t.Errorf("got %.40q in %d requests", got, requests)
	}
}

func TestCostlyPatternsAreRejected(t *testing.T) {
	for _, pattern := range []string{"(", "[" + strings.Repeat("a", 1000) + "]", "(a?b?){1000}"} {
		if _, err := CompilePattern(pattern); err == nil {
			t.Errorf("%.20s was accepted", pattern)
		}
	}
}
