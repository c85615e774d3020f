package problems

import "testing"

func TestSuppliedCertificateIsReportedTwoWeeksAhead(t *testing.T) {
	for days, want := range map[int]string{13: "certificate_expiring:a", 15: ""} {
		s := parse(t, `'nodes': [{'peer': 'a'}]`)
		s.Reports = map[string]Report{"a": {Time: start, TLSExpires: start.AddDate(0, 0, days)}}
		if got := brief(Find(s)); got != want {
			t.Errorf("%d days before the expiry: got %q, want %q", days, got, want)
		}
	}
}

func TestExpiredTokenIsNotDescribedAsExpiring(t *testing.T) {
	found := Find(parse(t, `'tokens': [{'id': 'a', 'expires': PAST}]`))
	if len(found) != 1 || found[0].Summary != "Token a has expired" {
		t.Errorf("got %+v", found)
	}
}
