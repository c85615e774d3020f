package storage

import "testing"

func TestJoinVolumeNamesListsEachNameOnce(t *testing.T) {
	for want, names := range map[string][]string{
		"/db and /db-wal":      {"/db", "/db-wal", "/db"},
		"the instances of /db": {"/db", "/db"},
	} {
		if got := JoinVolumeNames(names); got != want {
			t.Errorf("JoinVolumeNames(%q) = %q, want %q", names, got, want)
		}
	}
}
