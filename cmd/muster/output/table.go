package output

import (
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

const (
	gap               = 3  // spaces between columns
	minTruncatedWidth = 9  // minimum width of a truncated column, enough to show both ends of a word
	minLastWidth      = 24 // minimum width of a wrapped last column

	longestName = 24 // longer words are treated as IDs
)

// Width returns the width of w in columns, or 0 if w is not a terminal. Tables have no width limit in that case.
func Width(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// SetOptionalColumns marks table columns as optional, least important first. Later tables omit these columns if the
// terminal is too narrow.
func (p *Printer) SetOptionalColumns(heads ...string) { p.spare = heads }

// fit narrows a table to the given width. The first column identifies the row and is never shortened. The last column
// usually gives a reason and is wrapped.
//
// In the other columns, fit first shortens IDs. It cuts out their middle, because IDs differ at their ends. If that is
// not enough, it omits the optional columns, and finally truncates the widest ones.
func fit(rows [][]string, width int, spare []string) (fitting [][]string, leftOut []string) {
	rows = padRows(rows)
	if width <= 0 || len(rows) == 0 || len(rows[0]) < 2 {
		return rows, nil
	}
	for {
		widths := widthsOf(rows)
		last := len(widths) - 1
		shrink(widths, width, idColumns(rows))
		if last > 1 && excess(widths, width) > 0 && len(spare) > 0 {
			if i := slices.Index(rows[0], spare[0]); i > 0 {
				leftOut = append(leftOut, spare[0])
				for r := range rows {
					rows[r] = slices.Delete(rows[r], i, i+1)
				}
			}
			spare = spare[1:]
			continue
		}
		shrink(widths, width, nil)
		widths[0] = max(min(widths[0], minTruncatedWidth), widths[0]-max(0, excess(widths, width)))
		widths[last] = max(min(widths[last], minTruncatedWidth), min(widths[last], width-sum(widths[:last])-gap*last))
		return applyWidths(rows, widths), leftOut
	}
}

// shrink repeatedly narrows the widest column until the table fits. The first and last columns are never narrowed. If
// the argument some is not nil, it selects the columns that may be narrowed.
func shrink(widths []int, width int, some []bool) {
	last := len(widths) - 1
	for excess(widths, width) > 0 {
		widest := -1
		for i := 1; i < last; i++ {
			if widths[i] > minTruncatedWidth && (widest < 0 || widths[i] > widths[widest]) && (some == nil || some[i]) {
				widest = i
			}
		}
		if widest < 0 {
			return
		}
		widths[widest]--
	}
}

// idColumns reports for each column whether it holds IDs: long values without spaces.
func idColumns(rows [][]string) []bool {
	ids := make([]bool, len(rows[0]))
	for i := range ids {
		ids[i] = slices.ContainsFunc(rows[1:], func(row []string) bool { return length(row[i]) > longestName }) &&
			!slices.ContainsFunc(rows[1:], func(row []string) bool { return strings.Contains(row[i], " ") })
	}
	return ids
}

// padRows returns a copy of rows in which all rows have the same number of cells.
func padRows(rows [][]string) [][]string {
	columns := 0
	for _, row := range rows {
		columns = max(columns, len(row))
	}
	out := make([][]string, len(rows))
	for r, row := range rows {
		out[r] = append(slices.Clone(row), make([]string, columns-len(row))...)
	}
	return out
}

func widthsOf(rows [][]string) []int {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], length(cell))
		}
	}
	return widths
}

// excess returns the number of characters by which a table is too wide, assuming that its last column is wrapped.
func excess(widths []int, width int) int {
	last := len(widths) - 1
	return sum(widths[:last]) + gap*last + min(widths[last], minLastWidth) - width
}

func sum(list []int) (all int) {
	for _, v := range list {
		all += v
	}
	return all
}

func length(s string) int { return utf8.RuneCountInString(s) }

// applyWidths truncates cells to their column's width, and wraps the last column.
func applyWidths(rows [][]string, widths []int) (out [][]string) {
	last := len(widths) - 1
	for _, row := range rows {
		for i := range last {
			row[i] = truncateMiddle(row[i], widths[i])
		}
		lines := wrap(row[last], widths[last])
		row[last] = lines[0]
		out = append(out, row)
		for _, line := range lines[1:] {
			below := make([]string, len(row))
			below[last] = line
			out = append(out, below)
		}
	}
	return out
}

// truncateMiddle shortens s to width by replacing its middle with an ellipsis.
func truncateMiddle(s string, width int) string {
	runes := []rune(s)
	if len(runes) <= width || width < 1 {
		return s
	}
	head := (width - 1) / 2
	return string(runes[:head]) + "…" + string(runes[len(runes)-(width-1-head):])
}

// wrap splits s into lines at word boundaries.
func wrap(s string, width int) (lines []string) {
	if length(s) <= width {
		return []string{s}
	}
	line := ""
	for word := range strings.FieldsSeq(s) {
		word = truncateMiddle(word, width)
		switch {
		case line == "":
			line = word
		case length(line)+1+length(word) <= width:
			line += " " + word
		default:
			lines, line = append(lines, line), word
		}
	}
	return append(lines, line)
}

// align pads the cells of each column.
func align(rows [][]string) string {
	var out strings.Builder
	if len(rows) == 0 {
		return ""
	}
	widths := widthsOf(rows)
	for _, row := range rows {
		line := ""
		for i, cell := range row {
			line += cell + strings.Repeat(" ", widths[i]-length(cell)+gap)
		}
		out.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return out.String()
}
