package output

import (
	"slices"
	"strings"
	"testing"

	"github.com/mattn/go-runewidth"
	"pgregory.net/rapid"
)

func TestTableWrapsTextAndThenOmitsColumns(t *testing.T) {
	const id = "816f642e-2fa6-4d73-9531-ed9cbcc3d742-0001"
	rows := [][]string{
		{"TASK", "LABELS", "SWITCHES", "FRAMEWORK", "WHY"},
		{"web.5c0878e6", "country=no,ring=pilot,shop=17", "12", id, "Command exited with status 3"},
		{"db.1"},
	}
	for _, c := range []struct {
		width         int
		want, omitted string
	}{
		{0, "web.5c0878e6|country=no,ring=pilot,shop=17|12|" + id + "|Command exited with status 3", ""},
		{120, "web.5c0878e6|country=no,ring=pilot,|12|" + id + "|Command exited with\n|shop=17|||status 3", ""},
		{110, "web.5c0878e6|country=no,ring=pilot,|" + id + "|Command exited with\n|shop=17||status 3", "SWITCHES"},
		{80, "web.5c0878e6|country=no,ring=pilot,shop=17|Command exited with status 3", "SWITCHES FRAMEWORK"},
	} {
		got, omitted := fit(rows, c.width, []string{"MISSING", "SWITCHES"})
		var lines []string
		for _, row := range got[1 : len(got)-1] {
			lines = append(lines, strings.Join(row, "|"))
		}
		if text := strings.Join(lines, "\n"); text != c.want || strings.Join(omitted, " ") != c.omitted {
			t.Errorf("width %d, omitted columns %q: got\n%s\nwant\n%s", c.width, omitted, text, c.want)
		}
	}
}

func TestTableFits120ColumnsWithoutLosingText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cell := rapid.StringMatching(`[a-zö-]{0,58}|[a-z]{1,9}(,? ?[a-z]{1,5}[ ,][a-z/]{1,150}){1,4}`)
		columns := rapid.IntRange(2, 8).Draw(t, "columns")
		rows := rapid.SliceOfN(rapid.SliceOfN(cell, columns, columns), 1, 6).Draw(t, "rows")
		rows[0] = strings.Fields("A B C D E F G H")[:columns]
		got, omitted := fit(rows, 120, nil)
		for line := range strings.SplitSeq(align(got), "\n") {
			if runewidth.StringWidth(line) > 120 {
				t.Fatalf("a line has %d columns:\n%s", runewidth.StringWidth(line), align(got))
			}
		}
		column := func(rows [][]string, head string) (cells []string) {
			for _, row := range rows {
				cells = append(cells, row[slices.Index(rows[0], head)])
			}
			return cells
		}
		letters := func(cells []string) string { return strings.ReplaceAll(strings.Join(cells, ""), " ", "") }
		for _, head := range rows[0] {
			if slices.Contains(omitted, head) {
				continue
			}
			want, shown := column(rows, head), column(got, head)
			isSplit := func(cell string) bool { return !strings.ContainsAny(cell, " ,") && !slices.Contains(shown, cell) }
			if letters(shown) != letters(want) || slices.ContainsFunc(want, isSplit) {
				t.Fatalf("got the column %q, want %q", shown, want)
			}
		}
	})
}

func TestTablesCountTerminalColumns(t *testing.T) {
	got := align([][]string{{"NAME", "STATE"}, {"日本語", "up"}, {"web", "down"}})
	if want := "NAME     STATE\n日本語   up\nweb      down\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := strings.Join(wrap("a 日本語日本語 b", 5), "|"); got != "a|日本|語日|本語|b" {
		t.Errorf("wrapped to %s, want at most five columns in each line", got)
	}
}
