package backups

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// listOf returns one backup a day, starting on the first. In each word, the first character is the lineage, or "?" for
// none. "u" means unverified, "m" manual, "1" the index 1, "n" the node "shop", and "r" a restored branch.
func listOf(words string) []Backup {
	names := []string{"db-0-notes.txt", "db-0-0-20260101T000000Z.tar.zst"}
	for n, word := range strings.Fields(words) {
		b := Backup{
			Service: "/db", Time: time.Date(2026, 1, n+1, 0, 0, 0, 0, time.UTC), Index: strings.Count(word, "1"),
			Manual: strings.Contains(word, "m"), Node: strings.Repeat("shop", strings.Count(word, "n")),
			Lineage: strings.Repeat(strings.Trim(word[:1], "?"), 16),
		}
		if strings.Contains(word, "r") {
			b.Lineage = BranchLineage(b.Lineage, "restored")
		}
		if names = append(names, b.Name()); !strings.ContainsAny(word, "u?") {
			names = append(names, b.Name()+ChecksumSuffix)
		}
	}
	return ForService("/db", names)
}

func TestExpiredKeepsTwoVerifiedBackupsAndAllForeignOnes(t *testing.T) {
	for _, c := range []struct {
		list    string
		written int // day
		want    string
	}{
		{"a a a a", 4, "[1 2]"},
		{"a a a a", 1, "[2 3]"}, // the clock was set back
		{"? b am a1 a a a", 7, "[5]"},
		{"a a ar a ar ar", 6, "[3]"},
		{"? ? 0 0", 4, "[]"},
		{"au a au au a", 5, "[1]"},
		{"a a a au", 4, "[]"},
	} {
		all, days := listOf(c.list), []int{}
		for _, b := range Expired(all, all[c.written-1], 2, time.Time{}) {
			days = append(days, b.Time.Day())
		}
		if got := fmt.Sprint(days); got != c.want || Expired(all, all[c.written-1], 0, time.Time{}) != nil {
			t.Errorf("%s: the days %s expire, want %s, and none without a limit", c.list, got, c.want)
		}
	}
}

func TestExpiredKeepsBackupsOfAbandonedData(t *testing.T) {
	all := listOf("a a a a a")
	if got := Expired(all, all[4], 1, all[2].Time); len(got) != 1 || got[0] != all[3] {
		t.Errorf("%v expire, want only the fourth backup", got)
	}
}

func TestLatestNeverChoosesBetweenLineages(t *testing.T) {
	for _, c := range []struct {
		list  string
		query Query
		want  string // a day, or the beginning of an error
	}{
		{"a am au b1", Query{}, "2"},
		{"au", Query{}, ErrNoBackup.Error()},
		{"a b", Query{}, ErrAmbiguous.Error()},
		{"b a", Query{Lineage: strings.Repeat("a", 16)}, "2"},
		{"a b", Query{Lineage: strings.Repeat("a", 16)}, ErrAmbiguous.Error()},
		{"b", Query{Lineage: strings.Repeat("a", 16)}, ErrNoBackup.Error()},
		{"a a ar ar", Query{}, "4"},
		{"a ar a ar", Query{}, ErrAmbiguous.Error()}, // two clusters share the location
		{"a ar", Query{Lineage: strings.Repeat("a", 16)}, ErrAmbiguous.Error()},
		{"? ?", Query{}, "2"},
		{"? 0", Query{}, "2"},                  // the volume was upgraded
		{"? a", Query{}, ErrAmbiguous.Error()}, // it was replaced after the upgrade
		{"0 ?", Query{}, ErrAmbiguous.Error()},
		{"a1n b ?", Query{Node: "shop"}, "1"},
	} {
		b, err := Latest(listOf(c.list), c.query)
		got := fmt.Sprint(b.Time.Day())
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s with %+v: got %q, want %q", c.list, c.query, got, c.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("shop_db-0-20260102T030000Z-0123456789abcdef_shop.2_-manual.tar.zst", "fd00::1/-manual")
	f.Fuzz(func(t *testing.T, name, node string) {
		b, ok := Parse("/shop/db", name)
		if !ok {
			return
		}
		b.Node = node
		again, ok := Parse("/shop/db", b.Name())
		if b.Node = SafeHost(node); !ok || again != b || strings.Contains(name+b.Name(), "/") {
			t.Errorf("%q was parsed as %+v, want %+v", b.Name(), again, b)
		}
	})
}
