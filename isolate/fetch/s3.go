package fetch

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"muster/isolate/lib/s3client"
	"muster/offers/mesos"
)

// isObject reports whether a URL refers to an S3 object. It accepts all three schemes that Hadoop uses for S3.
func isObject(u *url.URL) bool { return u.Scheme == "s3" || u.Scheme == "s3a" || u.Scheme == "s3n" }

// objectStore reads the AWS_* settings from the task's environment, or else from the daemon's environment. It never
// combines settings from both. Otherwise a task could have requests that are signed with the node's credentials sent to
// an endpoint of its choice.
func (j *job) objectStore(u *url.URL) s3client.Config {
	own := map[string]string{}
	for _, v := range j.spec.Command.GetEnvironment().GetVariables() {
		own[v.GetName()] = v.GetValue()
		if v.GetType() == mesos.Environment_Variable_SECRET { // a secret's value exists only in the container's environment
			for _, resolved := range j.spec.Env {
				if value, ok := strings.CutPrefix(resolved, v.GetName()+"="); ok {
					own[v.GetName()] = value
				}
			}
		}
	}
	get := os.Getenv
	if slices.ContainsFunc([]string{"AWS_ACCESS_KEY_ID", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"}, func(name string) bool { return own[name] != "" }) || u.User != nil {
		get = func(name string) string { return own[name] }
	}
	s := s3client.ConfigFrom(get)
	if u.User != nil {
		s.AccessKeyID, s.SessionToken = u.User.Username(), ""
		s.SecretAccessKey, _ = u.User.Password()
	}
	return s
}

// getObject reads s3://bucket/key. As in Amazon's tools, the key is used literally. Stored definitions may have
// %XX escapes in the key, so the decoded key is tried if the literal key does not exist. AccessDenied also counts as
// a missing key, because S3 returns that error to callers that may not list the bucket.
func (j *job) getObject(ctx context.Context, u *url.URL, p part) (content, error) {
	bucket, err := s3client.New(j.objectStore(u), u.Host, j.fetcher.client)
	if err != nil {
		return content{}, err
	}
	from, err := j.fetcher.getKey(ctx, bucket, u.Path, p)
	decoded, invalid := url.PathUnescape(u.Path)
	var status statusError
	if invalid != nil || decoded == u.Path || !errors.As(err, &status) ||
		status.status != http.StatusNotFound && status.code != "AccessDenied" {
		return from, err
	}
	j.logf("No object has the key %q; trying %q", u.Path[1:], decoded[1:])
	return j.fetcher.getKey(ctx, bucket, decoded, p)
}

// s3Retries is how often a request is repeated after a server error, such as 503 SlowDown.
const s3Retries = 5

// getKey reads one S3 object. It retries server errors, but not failed connections, as for other URIs.
func (f *Fetcher) getKey(ctx context.Context, bucket *s3client.Client, path string, p part) (from content, err error) {
	request := s3client.Request{Method: p.method(), Key: strings.TrimPrefix(path, "/"), Header: p.header()}
	failed := s3client.Backoff{InitialDelay: f.cfg.retryPause, Retries: s3Retries}.Retry(ctx, func() (rejected error) {
		from, err = f.withStallTimeout(ctx, func(ctx context.Context) (content, error) {
			response, err := bucket.Send(ctx, request)
			if failure, ok := errors.AsType[*s3client.Error](err); ok {
				rejected, err = failure, statusError{failure.Status, failure.Code, failure.Region}
			}
			if err != nil {
				return content{}, err
			}
			return p.contentOf(response)
		})
		return rejected
	})
	if failed != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	return from, err
}
