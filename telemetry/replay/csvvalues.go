package replay

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// timeLayouts lists the accepted time formats, which cover the unambiguous formats of common programs and spreadsheets.
// A time without a zone is in UTC. The format 01/02/2026 is not accepted, because it can mean January or February.
var timeLayouts = []string{
	time.RFC3339, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04",
	"2006-01-02T15:04Z07:00", "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05Z07", "2006-01-02T15:04:05Z0700",
	"2006/01/02 15:04:05", "2006/01/02 15:04", "2.1.2006 15:04:05", "2.1.2006 15:04",
	"2 Jan 2006 15:04:05", "2 Jan 2006 15:04",
}

func parseTime(text string) (at time.Time, err error) {
	for _, layout := range timeLayouts {
		if at, err = time.Parse(layout, text); err == nil {
			break
		}
	}
	return at, err
}

// decimalMarks records how a file writes numbers, to tell decimal commas from thousands separators.
type decimalMarks struct {
	point, comma string // examples of numbers with a decimal point and with a decimal comma
	unambiguous  bool   // the file has a comma that cannot be a thousands separator
}

// thousands matches a number such as 1,024, whose comma could be a decimal mark or a thousands separator.
var thousands = regexp.MustCompile(`^[1-9]\d{0,2},\d{3}$`)

// normalize returns a number with a decimal point in place of a decimal comma.
func (m *decimalMarks) normalize(text string) (string, error) {
	switch hasPoint, commas := strings.Contains(text, "."), strings.Count(text, ","); {
	case commas > 1 || commas == 1 && hasPoint:
		return "", fmt.Errorf("%.40q: write numbers without thousands separators", text)
	case hasPoint:
		m.point = text
	case commas == 1:
		m.comma, m.unambiguous = text, m.unambiguous || !thousands.MatchString(text)
	}
	if m.point != "" && m.comma != "" {
		return "", fmt.Errorf("the file has both %.40q and %.40q: use one decimal mark and no thousands separators",
			m.point, m.comma)
	}
	return strings.Replace(text, ",", ".", 1), nil
}

// check returns an error if the file's numbers are ambiguous, because every comma in them could be a thousands
// separator.
func (m *decimalMarks) check() error {
	if m.comma != "" && !m.unambiguous {
		return fmt.Errorf("%q is ambiguous: use decimal points and no thousands separators", m.comma)
	}
	return nil
}

// normalizeNumbers replaces decimal commas with decimal points in the numeric cells of a row.
func (c *csvReader) normalizeNumbers(row []string) error {
	var names []string
	if !c.utc {
		names = append(names, "time")
	}
	for _, k := range c.kinds {
		names = append(names, usedColumns[k], limitColumns[k])
	}
	for _, name := range names {
		cell := &row[c.columns[name]]
		text, err := c.marks.normalize(*cell)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		*cell = text
	}
	return nil
}
