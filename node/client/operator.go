package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

const operatorPath = "/api/v1"

// Master sends an operator call to the node's master API. The response is empty for calls that only modify state.
func (c *Client) Master(ctx context.Context, call *master.Call) (*master.Response, error) {
	reply := &master.Response{}
	if err := c.call(ctx, operatorPath, call, reply, c.callHeader()); err != nil {
		return nil, fmt.Errorf("%s: %w", call.GetType(), err)
	}
	return reply, nil
}

// Get sends an operator call that has no payload, such as GET_STATE.
func (c *Client) Get(ctx context.Context, what master.Call_Type) (*master.Response, error) {
	return c.Master(ctx, &master.Call{Type: what.Enum()})
}

// GetTasks sends GET_TASKS with the query parameters that select tasks. It also returns the header of the response.
func (c *Client) GetTasks(ctx context.Context, query url.Values) (*master.Response_GetTasks, http.Header, error) {
	target := url.URL{Path: operatorPath, RawQuery: query.Encode()}
	resp, err := c.post(ctx, target.String(), &master.Call{Type: master.Call_GET_TASKS.Enum()}, c.callHeader())
	if err != nil {
		return nil, nil, fmt.Errorf("GET_TASKS: %w", err)
	}
	defer resp.Body.Close()

	reply := &master.Response{}
	body, err := readBody(ctx, resp)
	if err == nil && len(body) > 0 {
		err = decode(resp.Header, body, reply)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("GET_TASKS: %w", err)
	}
	return cmp.Or(reply.GetGetTasks(), &master.Response_GetTasks{}), resp.Header, nil
}

// Agent sends a call to the agent API (port 5051).
func (c *Client) Agent(ctx context.Context, call *agent.Call) (*agent.Response, error) {
	reply := &agent.Response{}
	if err := c.call(ctx, operatorPath, call, reply, c.callHeader()); err != nil {
		return nil, fmt.Errorf("%s: %w", call.GetType(), err)
	}
	return reply, nil
}

// Events is an operator event stream.
type Events = Stream[master.Event, *master.Event]

// Events subscribes to the cluster's events. The first event contains the full state.
func (c *Client) Events(ctx context.Context) (*Events, error) {
	call := &master.Call{Type: master.Call_SUBSCRIBE.Enum()}
	stream, err := open[master.Event, *master.Event](ctx, c, operatorPath, call)
	if err != nil {
		return nil, fmt.Errorf("subscribe: %w", err)
	}
	return stream, nil
}

// GetJSON fetches path and decodes the JSON response into the given value.
func (c *Client) GetJSON(ctx context.Context, path string, into any) error {
	body, err := c.Download(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, maxBody)).Decode(into); err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return fmt.Errorf("GET %s: %w", path, err)
	}
	return nil
}

// SendJSON sends body as JSON and decodes the response into the given value. Both the body and the value may be nil.
func (c *Client) SendJSON(ctx context.Context, method, path string, body, into any) error {
	var text io.Reader
	if body != nil {
		raw, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("%s %s: %w", method, path, err)
		}
		text = bytes.NewReader(raw)
	}
	resp, err := c.do(ctx, method, path, text, http.Header{"Content-Type": {string(JSON)}})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if into == nil {
		return nil
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxBody)).Decode(into); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

// Download returns a streaming reader for the content at path. The caller must close it.
func (c *Client) Download(ctx context.Context, path string) (io.ReadCloser, error) {
	resp, err := c.do(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// Send sends a request with a binary body, which may be empty, and returns the body of the response. The caller must
// close it.
func (c *Client) Send(ctx context.Context, method, path string, body []byte) (io.ReadCloser, error) {
	return c.SendStream(ctx, method, path, bytes.NewReader(body))
}

// SendStream is like Send, for a body of any size.
func (c *Client) SendStream(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	resp, err := c.do(ctx, method, path, body, http.Header{"Content-Type": {"application/octet-stream"}})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// Upload sends a request with a binary body of any size, and discards the response.
func (c *Client) Upload(ctx context.Context, method, path string, body io.Reader) error {
	resp, err := c.do(ctx, method, path, body, http.Header{"Content-Type": {"application/octet-stream"}})
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// FileInfo is one entry of a directory.
type FileInfo struct {
	Path  string  `json:"path"`
	Size  int64   `json:"size"` // bytes
	Links int     `json:"nlink"`
	Mtime float64 `json:"mtime"` // seconds since the Unix epoch
	Mode  string  `json:"mode"`  // file mode in the format of ls -l
	UID   string  `json:"uid"`
	GID   string  `json:"gid"`
}

// IsDir reports whether the entry is a directory.
func (f FileInfo) IsDir() bool { return strings.HasPrefix(f.Mode, "d") }

// Browse lists a directory of a sandbox.
func (c *Client) Browse(ctx context.Context, path string) ([]FileInfo, error) {
	var infos []FileInfo
	return infos, c.GetJSON(ctx, "/files/browse?"+url.Values{"path": {path}}.Encode(), &infos)
}

// DownloadFile returns a streaming reader for a sandbox file. The caller must close it.
func (c *Client) DownloadFile(ctx context.Context, path string) (io.ReadCloser, error) {
	return c.Download(ctx, "/files/download?"+url.Values{"path": {path}}.Encode())
}

// ReadFile reads at most length bytes of a file on an agent, starting at offset, and also returns the file's size. It
// uses the READ_FILE call because /files/read corrupts binary data.
func (c *Client) ReadFile(ctx context.Context, path string, offset, length uint64) (data []byte, size uint64, err error) {
	reply, err := c.Agent(ctx, &agent.Call{
		Type:     agent.Call_READ_FILE.Enum(),
		ReadFile: &agent.Call_ReadFile{Path: &path, Offset: &offset, Length: new(length)},
	})
	if err != nil {
		return nil, 0, err
	}
	return reply.GetReadFile().GetData(), reply.GetReadFile().GetSize(), nil
}
