package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ReadOutput reads at most length bytes of a task's output file, following it across log rotations. Positions are byte
// offsets from the start of the task's output.
//
// ReadOutput also returns two positions. The first is where the returned data starts, which is later than requested if
// old output has been deleted. The second is the current end of the output.
func (c *Client) ReadOutput(ctx context.Context, path string, position, length uint64) (data []byte, at, end uint64, err error) {
	return c.readOutput(ctx, path, strconv.FormatUint(position, 10), length)
}

// WithOutputFilter returns a client whose ReadOutput and Follow let the node omit the lines that do not match pattern,
// which may be nil. The caller must still check each line, because nodes pass on partial lines.
func (c *Client) WithOutputFilter(pattern *regexp.Regexp) *Client {
	filtered := *c
	if filtered.grep = ""; pattern != nil {
		filtered.grep = pattern.String()
	}
	return &filtered
}

// OutputPosition returns a position in a task's output file before which all output is older than age.
func (c *Client) OutputPosition(ctx context.Context, path string, age time.Duration) (uint64, error) {
	_, at, _, err := c.readOutput(ctx, path, "since:"+max(age, 0).String(), 0)
	return at, err
}

func (c *Client) readOutput(ctx context.Context, path, position string, length uint64) (data []byte, at, end uint64, err error) {
	query := url.Values{"path": {path}, "position": {position}, "length": {strconv.FormatUint(length, 10)}}
	if c.grep != "" {
		query.Set("grep", c.grep)
	}
	chunk, err := c.queryOutput(ctx, query)
	return chunk.Data, chunk.Position, chunk.End, err
}

// OutputChunk is a part of a task's output. See ReadOutput for the positions.
type OutputChunk struct {
	Data          []byte
	Position, End uint64
	Times         []OutputTime // oldest first; nil without Data
}

// OutputTime records that the output before a position was written no later than a time.
type OutputTime struct {
	Position uint64
	Time     time.Time
}

// ReadTimedOutput is like ReadOutput, but also returns when the output was written.
func (c *Client) ReadTimedOutput(ctx context.Context, path string, position, length uint64) (OutputChunk, error) {
	return c.queryOutput(ctx, url.Values{
		"path": {path}, "position": {fmt.Sprint(position)}, "length": {fmt.Sprint(length)}, "times": {"true"},
	})
}

func (c *Client) queryOutput(ctx context.Context, query url.Values) (out OutputChunk, err error) {
	resp, err := c.do(ctx, http.MethodGet, "/muster/v1/output?"+query.Encode(), nil, nil)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	if out.Data, err = readBody(ctx, resp); err != nil {
		return OutputChunk{}, err
	}
	for name, to := range map[string]*uint64{"Muster-Position": &out.Position, "Muster-End": &out.End} {
		if *to, err = strconv.ParseUint(resp.Header.Get(name), 10, 64); err != nil {
			return OutputChunk{}, fmt.Errorf("output of %s: header %s: %w", query.Get("path"), name, err)
		}
	}
	for field := range strings.FieldsSeq(resp.Header.Get("Muster-Times")) {
		var position uint64
		var milliseconds int64
		if _, err := fmt.Sscanf(field, "%d:%d", &position, &milliseconds); err == nil { // a task can forge its samples
			out.Times = append(out.Times, OutputTime{position, time.UnixMilli(milliseconds)})
		}
	}
	return out, nil
}

const (
	chunk             = 64 << 10    // bytes that Follow reads per request
	agentRetryTimeout = time.Minute // how long Follow retries an agent that has responded before, e.g. during an upgrade
)

// Follow copies a task's output file to out, starting at position, and keeps copying new output across log rotations.
// Output that has already been deleted is skipped. When ctx is canceled or a read fails, Follow returns the position
// that it has reached.
//
// The caller may close the optional channel done when the task has exited. Follow then returns without an error at the
// end of the file.
func (c *Client) Follow(ctx context.Context, path string, position uint64, out io.Writer, every time.Duration, done <-chan struct{}) (uint64, error) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	read := c.ReadOutput
	last := false // read once more after done is closed
	select {
	case <-done:
		last = true
	default:
	}
	var answered time.Time
	for {
		data, at, end, err := read(ctx, path, position, chunk)
		var status *StatusError
		if errors.As(err, &status) && status.Code == http.StatusNotFound {
			// The path is a symlink in the sandbox, and symlinks are never rotated.
			read = c.readPlain
			data, at, end, err = read(ctx, path, position, chunk)
		}
		if Temporary(err) && time.Since(answered) < agentRetryTimeout {
			select {
			case <-ctx.Done():
				return position, context.Cause(ctx)
			case <-tick.C:
				continue
			}
		}
		if err != nil {
			return position, err
		}
		answered = time.Now()
		if _, err := out.Write(data); err != nil {
			return position, fmt.Errorf("copy %s: %w", path, err)
		}
		moved := at != position
		position = at + uint64(len(data))
		if position < end && (len(data) > 0 || moved) {
			continue
		}
		if last {
			return position, nil
		}
		select {
		case <-ctx.Done():
			return position, context.Cause(ctx)
		case <-done:
			last = true
		case <-tick.C:
		}
	}
}

// readPlain is like ReadOutput for a file that is not rotated.
func (c *Client) readPlain(ctx context.Context, path string, position, length uint64) (data []byte, at, end uint64, err error) {
	data, size, err := c.ReadFile(ctx, path, position, length)
	return data, position, size, err
}
