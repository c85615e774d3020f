package files

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"regexp"
	"regexp/syntax"
	"time"

	"muster/isolate/logs"
	"muster/node/api"
)

// Limits of one search request. The client continues with another request.
const (
	maxPatternSize = 1000 // in bytes, and in compiled instructions
	maxSearchBytes = 16 << 20
	maxSearchTime  = 250 * time.Millisecond
)

// CompilePattern compiles the pattern of a search. It rejects large patterns, because the time to match a byte grows
// with the size of the program.
func CompilePattern(text string) (*regexp.Regexp, error) {
	if len(text) > maxPatternSize {
		return nil, errors.New("the pattern is too long")
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxPatternSize {
		return nil, errors.New("the pattern is too complex")
	}
	return regexp.Compile(text)
}

// searchOutput is like ReadOutput, but omits the lines that do not match. See search.
func (f *Files) searchOutput(ctx context.Context, name, pattern string, position int64, buf []byte) (logs.Chunk, error) {
	select {
	case f.searching <- struct{}{}:
		defer func() { <-f.searching }()
	case <-ctx.Done():
		return logs.Chunk{}, context.Cause(ctx)
	}
	compiled, err := CompilePattern(pattern)
	if err != nil {
		return logs.Chunk{}, api.Errorf(http.StatusBadRequest, "grep is %.40q: %v", pattern, err)
	}
	var c logs.Chunk
	err = f.withOutput(name, func(dir *os.File, file string) (err error) {
		read := func(at int64, into []byte) (logs.Chunk, error) { return logs.Read(dir, file, at, into) }
		c, err = search(read, compiled, position, buf)
		return err
	})
	return c, err
}

type readFunc func(position int64, buf []byte) (logs.Chunk, error)

// search copies output to buf, without the lines that do not match. As after a plain read, the next position is the
// result's Offset plus N. A line that is unfinished, very long or split by a rotation is copied unchecked, and the
// client checks it once it has all parts.
func search(read readFunc, pattern *regexp.Regexp, position int64, buf []byte) (logs.Chunk, error) {
	block := make([]byte, readSize)
	before, err := read(position-1, block[:1])
	if err != nil {
		return logs.Chunk{}, err
	}
	midLine := before.N == 1 && before.Offset == position-1 && block[0] != '\n'
	n, end, began := 0, before.End, time.Now()
	for scanned := 0; scanned == 0 || scanned < maxSearchBytes && n < len(buf)/2 && time.Since(began) < maxSearchTime; {
		c, err := read(position, block[:min(len(block), len(buf)-n)])
		if err != nil {
			return logs.Chunk{}, err
		}
		if scanned > 0 && c.Offset != position { // output has been deleted or truncated
			break
		}
		data := block[:c.N]
		if last := bytes.LastIndexByte(data, '\n'); last >= 0 {
			data = data[:last+1]
		}
		for line := range bytes.Lines(data) {
			text, complete := bytes.CutSuffix(line, []byte("\n"))
			if midLine || !complete || pattern.Match(text) {
				n += copy(buf[n:], line)
			}
			midLine = !complete
		}
		if position, end, scanned = c.Offset+int64(len(data)), c.End, scanned+len(data); len(data) == 0 {
			break
		}
	}
	return logs.Chunk{Offset: position - int64(n), N: n, End: end}, nil
}
