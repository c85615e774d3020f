package s3

import (
	"errors"
	"strings"
	"testing"

	"muster/node/volumes/s3/s3test"
)

func TestDeletedVersionsNeedALifecycleRule(t *testing.T) {
	const (
		enabled = "<Status>Enabled</Status>"
		expires = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>"
		aborts  = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>" +
			"</AbortIncompleteMultipartUpload>"
		tag = "<Tag><Key>k</Key><Value>v</Value></Tag>"
	)
	keepsNewest := strings.Replace(expires, "<NoncurrentDays>",
		"<NewerNoncurrentVersions>1</NewerNoncurrentVersions><NoncurrentDays>", 1)
	for name, c := range map[string]struct {
		rules []string
		want  error
	}{
		"whole bucket":        {[]string{enabled + aborts, enabled + "<Filter/>" + expires}, nil},
		"same prefix":         {[]string{enabled + "<Filter><Prefix>shop/</Prefix></Filter>" + expires}, nil},
		"no rules":            {nil, errVersionsKept},
		"only aborts uploads": {[]string{enabled + aborts}, errVersionsKept},
		"disabled":            {[]string{"<Status>Disabled</Status>" + expires}, errVersionsKept},
		"keeps one version":   {[]string{enabled + keepsNewest}, errVersionsKept},
		"other prefix":        {[]string{enabled + "<Prefix>logs/</Prefix>" + expires}, errVersionsKept},
		"other filter":        {[]string{enabled + "<Filter><Prefix>logs/</Prefix></Filter>" + expires}, errVersionsKept},
		"other conjunction":   {[]string{enabled + "<Filter><And><Prefix>l</Prefix></And></Filter>" + expires}, errVersionsKept},
		"tag":                 {[]string{enabled + "<Filter>" + tag + "</Filter>" + expires}, errVersionsKept},
		"tag in conjunction":  {[]string{enabled + "<Filter><And>" + tag + "</And></Filter>" + expires}, errVersionsKept},
	} {
		server := s3test.Start(t)
		server.EnableVersioning(c.rules...)
		b := openWithObject(t, server, "shop/db")
		if err := b.CheckVersionsExpire(t.Context()); err != nil {
			t.Errorf("%s: got %v before any deletion", name, err)
		}
		if err := b.Delete(t.Context(), "shop/db"); err != nil {
			t.Fatal(err)
		}
		if err := b.CheckVersionsExpire(t.Context()); err != c.want {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestUnreadableLifecycleRulesMatterOnlyInAVersionedBucket(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		server := s3test.Start(t)
		if versioned {
			server.EnableVersioning()
		}
		b := openWithObject(t, server, "k")
		if err := b.Delete(t.Context(), "k"); err != nil {
			t.Fatal(err)
		}

		server.Denying.Store(true)
		err := b.CheckVersionsExpire(t.Context())
		namesPermission := errors.Is(err, errVersionsKept) && strings.Contains(err.Error(), "s3:GetLifecycleConfiguration")
		if (err != nil) != versioned || namesPermission != versioned {
			t.Errorf("versioned=%v: got %v", versioned, err)
		}
	}
}
