package logapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"muster/isolate/logs"
	"muster/node/api/logstream"
	"muster/node/feature"
)

// maxTimesSize is in bytes. It exceeds what logs.FormatTimes returns, and limits the memory that a confined agent can
// make the serving node hold for each file.
const maxTimesSize = 8 << 10

// lacksRoute reports whether an error may be the response of a 0.7.0 agent to logstream.Path. Only admins learn that a
// route is unknown; others are denied.
func lacksRoute(err error) bool {
	_, rejected := errors.AsType[rejection](err)
	return rejected && (feature.Status(err) == http.StatusNotFound || feature.Status(err) == http.StatusForbidden)
}

// pagedSource is the logreader.Source of a 0.7.0 agent, which is polled through GET /muster/v1/output. It lives for one
// attempt of an agentStream.
type pagedSource struct {
	ctx   context.Context
	agent agentClient
}

func (p pagedSource) ReadOutput(path string, position int64, buf []byte) (logs.Chunk, error) {
	c, _, err := p.request(path, position, buf)
	return c, err
}

func (p pagedSource) OutputSamples(path string) (samples []logs.Sample, err error) {
	c, times, err := p.request(path, 0, make([]byte, 1)) // a response without data has no times
	if len(times) > maxTimesSize {
		return nil, fmt.Errorf("the task's node has sent more than %d bytes of times", maxTimesSize)
	}
	for field := range strings.FieldsSeq(times) {
		var s logs.Sample
		if _, err := fmt.Sscanf(field, "%d:%d", &s.Position, &s.Time); err == nil {
			samples = append(samples, s)
		}
	}
	if len(samples) == 0 {
		samples = []logs.Sample{{Position: c.End}}
	}
	return samples, err
}

func (pagedSource) WatchOutput(string, func()) (func(), error) { return nil, errors.ErrUnsupported }

func (p pagedSource) request(path string, position int64, buf []byte) (c logs.Chunk, times string, err error) {
	query := url.Values{
		"path": {path}, "position": {fmt.Sprint(position)}, "length": {fmt.Sprint(len(buf))}, "times": {"true"},
	}
	response, cancel, err := p.agent.send(p.ctx, http.MethodGet, "/muster/v1/output?"+query.Encode(), nil)
	if err != nil {
		return c, "", err
	}
	defer cancel()
	defer response.Body.Close()
	defer time.AfterFunc(2*logstream.SilenceTimeout, cancel).Stop()

	data, readErr := io.ReadAll(io.LimitReader(response.Body, int64(len(buf))+1))
	offset, offsetErr := strconv.ParseUint(response.Header.Get("Muster-Position"), 10, 62)
	end, endErr := strconv.ParseUint(response.Header.Get("Muster-End"), 10, 62)
	if err := errors.Join(readErr, offsetErr, endErr); err != nil {
		return c, "", feature.Errorf(http.StatusServiceUnavailable, "failed to read from the task's node: %w", err)
	}
	c = logs.Chunk{Offset: int64(offset), N: copy(buf, data), End: int64(end)}
	return c, response.Header.Get("Muster-Times"), nil
}
