package kubeapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

const requestTimeout = 30 * time.Second

// UserAgent is also the manager that the API server records for the fields that a Client sets.
const UserAgent = "muster"

const applyQuery = "?force=true&fieldManager=" + UserAgent

// Client sends requests to an API server.
type Client struct {
	URL       string
	Transport http.RoundTripper // authenticates the requests
}

// Object is the JSON body of a request.
type Object = map[string]any

// Status is an error response of the API server.
type Status struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (s *Status) Error() string { return cmp.Or(s.Message, http.StatusText(s.Code)) }

// HasCode reports whether err is a Status with one of the given HTTP codes.
func HasCode(err error, codes ...int) bool {
	status, ok := errors.AsType[*Status](err)
	return ok && slices.Contains(codes, status.Code)
}

// WorkloadCollections are the paths of all pods, and of the objects that have the templates of later pods.
var WorkloadCollections = []string{
	"/api/v1/pods", "/apis/apps/v1/deployments", "/apis/apps/v1/statefulsets", "/apis/apps/v1/daemonsets",
	"/apis/batch/v1/jobs", "/apis/batch/v1/cronjobs",
}

// Get reads an object or a list.
func (c Client) Get(ctx context.Context, path string, into any) error {
	return c.do(ctx, http.MethodGet, path, nil, into)
}

// Create posts an object to a collection or a subresource.
func (c Client) Create(ctx context.Context, path string, o Object) error {
	return c.do(ctx, http.MethodPost, path, o, &struct{}{})
}

// Patch applies a strategic merge patch.
func (c Client) Patch(ctx context.Context, path string, patch Object) error {
	return c.do(ctx, http.MethodPatch, path, patch, &struct{}{})
}

// Apply creates or updates an object with server-side apply, and overrides the changes of other clients to its fields.
// It returns the object's resource version.
func (c Client) Apply(ctx context.Context, path string, o Object) (version string, err error) {
	var result position
	err = c.do(ctx, http.MethodPatch, path+applyQuery, o, &result)
	return result.Metadata.ResourceVersion, err
}

// Delete deletes an object with the given DeleteOptions.
func (c Client) Delete(ctx context.Context, path string, options Object) error {
	return c.do(ctx, http.MethodDelete, path, options, &struct{}{})
}

func (c Client) do(ctx context.Context, method, path string, body Object, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := c.open(ctx, method, path, body)
	if err == nil {
		defer response.Close()
		err = json.NewDecoder(response).Decode(into)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

// open sends a request and returns the body of a successful response.
func (c Client) open(ctx context.Context, method, path string, body Object) (io.ReadCloser, error) {
	var content bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, c.URL+path, &content)
	if err != nil {
		return nil, err
	}
	request.Header.Set("User-Agent", UserAgent)
	request.Header.Set("Content-Type", "application/json")
	if strings.HasSuffix(path, applyQuery) && method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/apply-patch+yaml") // JSON is YAML
	} else if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := c.Transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return response.Body, nil
	}
	defer response.Body.Close()
	status := &Status{}
	_ = json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(status) // without a message, the code is enough
	status.Code = response.StatusCode
	return nil, status
}
