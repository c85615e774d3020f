package images

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/isolate/image"
	"muster/isolate/image/format"
)

func TestChoosePin(t *testing.T) {
	down, offline := image.TagDigests{Error: "down"}, image.TagDigests{Cached: "old", Error: "down"}
	online := image.TagDigests{Cached: "old", Current: "new"}
	for _, c := range []struct {
		nodes        []image.TagDigests
		preferCached bool
		want         string
	}{
		{[]image.TagDigests{down, offline, online}, false, "new"},
		{[]image.TagDigests{online}, true, "old"},
		{[]image.TagDigests{down, offline}, false, "old down"},
		{[]image.TagDigests{down}, false, "down"},
	} {
		var results []chan image.TagDigests
		for n, d := range c.nodes {
			results = append(results, make(chan image.TagDigests, 1))
			results[n] <- d
		}
		if got := choosePin("app", results, c.preferCached); strings.TrimSpace(got.Digest+" "+got.Reason) != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestCachedPinNeedsTheSameDigestOnAllNodes(t *testing.T) {
	for second, want := range map[image.TagDigests]string{
		{Cached: "old"}: "old", {Cached: "new"}: "", {Current: "new"}: "", {}: "",
	} {
		if got := commonCachedPin("app", []image.TagDigests{{Cached: "old", Current: "new"}, second}); got.Digest != want {
			t.Errorf("with %+v: got %+v, want the digest %q", second, got, want)
		}
	}
}

func TestRightsCoverOnlyTheReplacedImagesOfTheirNames(t *testing.T) {
	may, digest := rights{names: []string{"hub/app:1"}}, "sha256:"+strings.Repeat("a", 64)
	for name, want := range map[string]bool{"hub/app:1": true, "hub/app:2": false, "hub/other:1": false} {
		if got := may.allowName(format.ReplacedName(name, digest)); got != want {
			t.Errorf("access to a replaced image of %s: %v, want %v", name, got, want)
		}
	}
}

func TestGroupCannotReportAPull(t *testing.T) {
	for group, want := range map[string]bool{"": true, "/shop": false} {
		var recorded bool
		f := &Feature{cfg: Config{RecordPull: func(context.Context, string, string) error { recorded = true; return nil }}}
		_, err := f.serveLease(httptest.NewRequest(http.MethodPost, "/?pull=true&name=shop/app:1&callerGroup="+group, nil))
		if recorded != want || (err == nil) != want {
			t.Errorf("group %q: recorded = %v, err = %v", group, recorded, err)
		}
	}
}

func TestResolveRouteOutlastsAnUnresponsiveImageRegistry(t *testing.T) {
	for _, route := range new(Feature).cacheRoutes() {
		if route.Pattern == "POST "+resolvePath && route.Timeout > image.ResolveTimeout {
			return
		}
	}
	t.Error("the request times out before the node can report its cached digest")
}
