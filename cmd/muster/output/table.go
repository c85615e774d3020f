package output

import (
	"io"
	"os"
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"
)

const (
	gap          = 3  // spaces between columns
	minTextWidth = 20 // minimum width of a wrapped column
	longestName  = 32 // a longer word within a text may be split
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

// fit narrows a table to the given width. It truncates nothing, because the next command may need a name or ID.
//
// It wraps the columns that hold text or lists. If that is not enough, it omits the optional columns, and then others
// from the right. The first column identifies the row and the last one usually gives a reason, so both of them stay.
func fit(rows [][]string, width int, spare []string) (fitting [][]string, leftOut []string) {
	rows = padRows(rows)
	if width <= 0 || len(rows) == 0 || len(rows[0]) < 2 {
		return rows, nil
	}
	for {
		widths, omit := widthsOf(rows), -1
		if shrink(widths, width, minWidths(rows, false)) {
			return wrapCells(rows, widths), leftOut
		}
		for ; len(spare) > 0 && omit < 1; spare = spare[1:] {
			omit = slices.Index(rows[0], spare[0])
		}
		if omit < 1 {
			if shrink(widths, width, minWidths(rows, true)) || len(widths) <= 2 {
				return wrapCells(rows, widths), leftOut
			}
			omit = len(widths) - 2
		}
		leftOut = append(leftOut, rows[0][omit])
		for r := range rows {
			rows[r] = slices.Delete(rows[r], omit, omit+1)
		}
	}
}

// minWidths returns how narrow each column can be. A cell that is a single word is never split. A long word within a
// text is split only if splitWords is true.
func minWidths(rows [][]string, splitWords bool) []int {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			words := splitAtBreaks(cell)
			widths[i] = max(widths[i], min(runewidth.StringWidth(cell), minTextWidth))
			for _, word := range words {
				n := runewidth.StringWidth(strings.TrimSuffix(word, " "))
				if len(words) > 1 && splitWords {
					n = min(n, longestName)
				}
				widths[i] = max(widths[i], n)
			}
		}
	}
	return widths
}

// shrink repeatedly narrows the widest column that is above its minimum. It reports whether the table then fits.
func shrink(widths []int, width int, minimum []int) bool {
	excess := -gap - width
	for _, w := range widths {
		excess += w + gap
	}
	for ; excess > 0; excess-- {
		widest := -1
		for i, w := range widths {
			if w > minimum[i] && (widest < 0 || w > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			return false
		}
		widths[widest]--
	}
	return true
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
			widths[i] = max(widths[i], runewidth.StringWidth(cell))
		}
	}
	return widths
}

// wrapCells continues each cell that is wider than its column in further rows.
func wrapCells(rows [][]string, widths []int) (out [][]string) {
	for _, row := range rows {
		first := len(out)
		for i, cell := range row {
			for n, line := range wrap(cell, widths[i]) {
				if first+n == len(out) {
					out = append(out, make([]string, len(row)))
				}
				out[first+n][i] = line
			}
		}
	}
	return out
}

// splitAtBreaks splits s after each space, and after each comma that no space follows.
func splitAtBreaks(s string) (words []string) {
	start := 0
	for i := range len(s) - 1 {
		if (s[i] == ' ' || s[i] == ',') && s[i+1] != ' ' {
			words, start = append(words, s[start:i+1]), i+1
		}
	}
	return append(words, s[start:])
}

// wrap splits s into lines between words. It splits a word only if that is longer than a line.
func wrap(s string, width int) (lines []string) {
	var line string
	for _, word := range splitAtBreaks(s) {
		if line != "" && runewidth.StringWidth(line+strings.TrimRight(word, " ")) > width {
			lines = append(lines, strings.TrimRight(line, " "))
			line = ""
		}
		line += word
		if visible := strings.TrimRight(line, " "); runewidth.StringWidth(visible) > width {
			parts := strings.Split(runewidth.Wrap(visible, width), "\n")
			lines = append(lines, parts[:len(parts)-1]...)
			line = parts[len(parts)-1] + line[len(visible):]
		}
	}
	return append(lines, strings.TrimRight(line, " "))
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
			line += cell + strings.Repeat(" ", widths[i]-runewidth.StringWidth(cell)+gap)
		}
		out.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return out.String()
}
