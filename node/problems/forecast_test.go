package problems

import (
	"testing"
	"time"
)

func TestSuppliedCertificateIsReportedTwoWeeksAhead(t *testing.T) {
	for days, want := range map[int]string{13: "certificate_expiring:a", 15: ""} {
		s := parse(t, `'nodes': [{'peer': 'a'}]`)
		s.Reports = map[string]Report{"a": {Time: start, TLSExpires: start.AddDate(0, 0, days)}}
		if got := brief(Find(s)); got != want {
			t.Errorf("%d days before the expiry: got %q, want %q", days, got, want)
		}
	}
}

func TestShortLivedCertificateIsReportedInItsLastQuarter(t *testing.T) {
	for left, want := range map[time.Duration]string{5 * time.Hour: "certificate_expiring:a", 7 * time.Hour: ""} {
		s := parse(t, `'nodes': [{'peer': 'a'}]`)
		expires := start.Add(left)
		s.Reports = map[string]Report{"a": {Time: start, TLSValidFrom: expires.Add(-24 * time.Hour), TLSExpires: expires}}
		if got := brief(Find(s)); got != want {
			t.Errorf("%v before the expiry: got %q, want %q", left, got, want)
		}
	}
}

func TestExpiredTokenIsNotDescribedAsExpiring(t *testing.T) {
	found := Find(parse(t, `'tokens': [{'id': 'a', 'expires': PAST}]`))
	if len(found) != 1 || found[0].Summary != "Token a has expired" {
		t.Errorf("got %+v", found)
	}
}
