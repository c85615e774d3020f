package output

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestTableFitsTerminalWidth(t *testing.T) {
	rows := [][]string{
		{"TASK", "STATE", "FRAMEWORK", "SWITCHES", "WHY"},
		{"web.5c0878e6", "FAILED", "816f642e-2fa6-4d73-9531-ed9cbcc3d742-0001", "12", "Command exited with status 3 after it had asked for more than it has"},
		{"db.1"},
	}
	for _, c := range []struct {
		width int
		want  string
		out   string
	}{
		{0, "TASK|STATE|FRAMEWORK|SWITCHES|WHY\nweb.5c0878e6|FAILED|816f642e-2fa6-4d73-9531-ed9cbcc3d742-0001|12|Command exited with status 3 after it had asked for more than it has\ndb.1||||", ""},
		{100, "TASK|STATE|FRAMEWORK|SWITCHES|WHY\nweb.5c0878e6|FAILED|816f642e-2fa6-4d73…1-ed9cbcc3d742-0001|12|Command exited with\n||||status 3 after it had\n||||asked for more than it\n||||has\ndb.1||||", ""},
		{70, "TASK|STATE|FRAMEWORK|WHY\nweb.5c0878e6|FAILED|816f642e-…d742-0001|Command exited with\n|||status 3 after it had\n|||asked for more than it\n|||has\ndb.1|||", "SWITCHES"},
	} {
		got, out := fit(rows, c.width, []string{"SWITCHES"})
		var lines []string
		for _, row := range got {
			lines = append(lines, strings.Join(row, "|"))
		}
		if text := strings.Join(lines, "\n"); text != c.want || strings.Join(out, " ") != c.out {
			t.Errorf("width %d, omitted columns %q: got\n%s\nwant\n%s", c.width, out, text, c.want)
		}
	}
}

func TestTableLinesNeverExceedWidth(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cell := rapid.StringMatching(`[a-zö-]{0,30}( [a-z]{1,15}){0,8}`)
		columns := rapid.IntRange(2, 6).Draw(t, "columns")
		rows := rapid.SliceOfN(rapid.SliceOfN(cell, 0, columns), 1, 6).Draw(t, "rows")
		rows[0] = []string{"A", "B", "C", "D", "E", "F"}[:columns]
		width := rapid.IntRange(80, 200).Draw(t, "width")
		got, _ := fit(rows, width, nil)
		if w := sum(widthsOf(got)) + gap*(columns-1); w > width {
			t.Fatalf("table is %d columns wide, want at most %d: %q", w, width, got)
		}
	})
}
