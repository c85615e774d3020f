package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

var errVersionsKept = errors.New("the bucket is versioned, so deleting frees no space: " +
	"add a lifecycle rule with NoncurrentVersionExpiration")

// CheckVersionsExpire returns an error if the bucket has kept the data of an object that this client has deleted, and
// no lifecycle rule is known to remove it. The client never deletes versions itself, because they may be the user's
// protection against stolen credentials.
func (b *Bucket) CheckVersionsExpire(ctx context.Context) error {
	key := b.retainedKey.Load()
	if key == nil {
		return nil
	}

	var config lifecycle
	_, err := b.call(ctx, fewRetries, request{Method: http.MethodGet, Query: url.Values{"lifecycle": {""}}}, &config)
	if failure, responded := errors.AsType[*Error](err); responded && failure.Code == "NoSuchLifecycleConfiguration" {
		return errVersionsKept
	}
	if err != nil {
		return fmt.Errorf("%w, and allow s3:GetLifecycleConfiguration (%w)", errVersionsKept, err)
	}
	if !slices.ContainsFunc(config.Rules, func(r lifecycleRule) bool { return r.expiresVersionOf(*key) }) {
		return errVersionsKept
	}
	return nil
}

// lifecycle is the response to GetBucketLifecycleConfiguration.
type lifecycle struct {
	Rules []lifecycleRule `xml:"Rule"`
}

func (l *lifecycle) complete() bool { return true }

type lifecycleRule struct {
	Status string

	// A rule has at most one of these prefixes.
	Prefix       string
	FilterPrefix string `xml:"Filter>Prefix"`
	AndPrefix    string `xml:"Filter>And>Prefix"`

	Tag    string `xml:"Filter>Tag>Key"`
	AndTag string `xml:"Filter>And>Tag>Key"`

	Days         int `xml:"NoncurrentVersionExpiration>NoncurrentDays"`
	KeptVersions int `xml:"NoncurrentVersionExpiration>NewerNoncurrentVersions"`
}

// expiresVersionOf reports whether the rule removes a deleted object that has no tags and only one version.
func (r lifecycleRule) expiresVersionOf(key string) bool {
	applies := strings.HasPrefix(key, r.Prefix+r.FilterPrefix+r.AndPrefix) && r.Tag == "" && r.AndTag == ""
	return r.Status == "Enabled" && applies && r.Days > 0 && r.KeptVersions == 0
}
