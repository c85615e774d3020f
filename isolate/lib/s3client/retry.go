package s3client

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"muster/isolate/egress"
	"muster/isolate/lib/httpheader"
)

// Error is an error response of the server.
type Error struct {
	XMLName xml.Name `xml:"Error"`
	Status  int      `xml:"-"`
	Code    string   // "" if the response is not an S3 error
	Message string   // may quote the request
	Region  string   // the bucket's region, if the server reported it

	retryAfter time.Duration
	date       time.Time // by the server's clock; zero if it is unknown
}

func errorOf(status int, header http.Header, body io.Reader) *Error {
	e := &Error{Status: status}
	if xml.NewDecoder(body).Decode(e) != nil {
		e.Message = "the response is not an S3 error"
	}
	if region := header.Get("X-Amz-Bucket-Region"); region != "" {
		e.Region = region
	}
	if !regionName.MatchString(e.Region) { // it becomes part of a host name
		e.Region = ""
	}
	if date, err := http.ParseTime(header.Get("Date")); err == nil {
		e.date = date
	}
	e.retryAfter, _ = httpheader.RetryAfter(header)
	return e
}

func (e *Error) Error() string {
	code := cmp.Or(e.Code, http.StatusText(e.Status))
	text := fmt.Sprintf("S3 responded with status %d: %.60s: %.200s", e.Status, code, e.Message)
	if e.Region != "" && e.Status/100 == 3 {
		text += fmt.Sprintf(" (the bucket is in region %.60s: set AWS_REGION and AWS_ENDPOINT_URL to match)", e.Region)
	}
	return text
}

// IsDigestMismatch reports whether the server has found that a body differs from its well-formed Content-MD5. Garage
// reports that with InvalidDigest, which Amazon S3 uses only for a malformed header.
func (e *Error) IsDigestMismatch() bool { return e.Code == "BadDigest" || e.Code == "InvalidDigest" }

// Permanent reports whether repeating the request cannot help.
func (e *Error) Permanent() bool {
	switch {
	case e.Status == http.StatusTooManyRequests, e.Status == http.StatusRequestTimeout:
		return false
	case e.Code == "RequestTimeout", e.Code == "OperationAborted", e.IsDigestMismatch():
		return false
	}
	return e.Status/100 != 2 && e.Status < 500 || e.Status == http.StatusNotImplemented
}

// Backoff is a retry policy.
type Backoff struct {
	InitialDelay time.Duration // delay before the first retry; it doubles up to maxDelay
	Retries      int
}

const (
	maxDelay      = 30 * time.Second
	maxRetryAfter = time.Minute
	maxLateErrors = 3 // retries after a failure that had the status 200
)

// Retry calls try until it succeeds, is denied or returns a permanent *Error, or until the retries are used up.
func (b Backoff) Retry(ctx context.Context, try func() error) error {
	for retries, delay := 0, b.InitialDelay; ; retries, delay = retries+1, min(2*delay, maxDelay) {
		err := try()
		failure, responded := errors.AsType[*Error](err)
		if err == nil || responded && failure.Permanent() || errors.Is(err, egress.ErrDenied) || retries == b.Retries {
			return err
		}
		if responded && failure.Status/100 == 2 { // the server is not overloaded, so a long wait does not help
			b.Retries = min(b.Retries, retries+maxLateErrors)
		}
		wait := delay
		if responded {
			wait = max(wait, min(failure.retryAfter, maxRetryAfter))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; the last attempt failed: %w", context.Cause(ctx), err)
		case <-time.After(wait + rand.N(delay/2+1)): // add jitter, because a service's instances act together
		}
	}
}
