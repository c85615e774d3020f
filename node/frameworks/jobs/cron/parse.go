package cron

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxLength is the maximum length of a cron expression, in bytes. It is enough to list every value of every field.
const maxLength = 2048

// Schedule is a parsed expression. The cost of evaluating it does not depend on the expression's length.
type Schedule struct {
	minutes, hours, months set
	years                  []int // sorted; nil means every year

	days            set // days of the month
	daysBeforeLast  set // offsets from the month's last day: 0 for "L", 3 for "L-3"
	nearestWeekdays set // days given with W: 15 for "15W", 31 for "LW"

	weekdays     set    // Sunday is 0
	lastWeekdays set    // 5L is 5
	nthWeekdays  [7]set // occurrences in the month, by weekday: "1#2" adds 2 at index 1
}

// set is a bit set of the numbers from 0 to 63.
type set uint64

func (s set) has(n int) bool { return s&(1<<n) != 0 }
func (s *set) add(n int)     { *s |= 1 << n }

// field describes the allowed values of one field of a cron expression.
type field struct {
	name     string
	min, max int
	names    []string // names of the values, starting at min
}

var (
	minuteField  = &field{"minute", 0, 59, nil}
	hourField    = &field{"hour", 0, 23, nil}
	dayField     = &field{"day of month", 1, 31, nil}
	monthField   = &field{"month", 1, 12, strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")}
	weekdayField = &field{"day of week", 0, 7, strings.Fields("SUN MON TUE WED THU FRI SAT")} // 7 is Sunday too
	yearField    = &field{"year", 1970, 2199, nil}

	shorthands = map[string]string{
		"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
		"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
	}
)

// Parse parses a cron expression. It rejects an expression that matches no date, such as 30 February.
func Parse(text string) (*Schedule, error) {
	if len(text) > maxLength {
		return nil, fmt.Errorf("cron %.40q...: has %d characters, the limit is %d", text, len(text), maxLength)
	}
	if full, ok := shorthands[strings.ToLower(strings.TrimSpace(text))]; ok {
		text = full
	}
	parts := strings.Fields(strings.ToUpper(text))
	if len(parts) != 5 && len(parts) != 6 {
		return nil, fmt.Errorf("cron %q: expected 5 fields, as in \"30 2 * * MON-FRI\", and an optional year", text)
	}
	if len(parts) == 6 && parts[5] == "*" {
		parts = parts[:5]
	}
	s := &Schedule{}
	parsers := []func(item string) error{
		func(item string) error { return minuteField.parseRange(item, s.minutes.add) },
		func(item string) error { return hourField.parseRange(item, s.hours.add) },
		s.parseDay,
		func(item string) error { return monthField.parseRange(item, s.months.add) },
		s.parseWeekday,
		func(item string) error { return yearField.parseRange(item, s.addYear) },
	}
	for i, part := range parts {
		for item := range strings.SplitSeq(part, ",") {
			if err := parsers[i](item); err != nil {
				return nil, fmt.Errorf("cron %q: %w", text, err)
			}
		}
	}
	if s.Next(time.Unix(-1, 0), time.UTC).IsZero() {
		return nil, fmt.Errorf("cron %q: matches no date (day of month and day of week must both match)", text)
	}
	return s, nil
}

func (s *Schedule) addYear(year int) {
	if i, found := slices.BinarySearch(s.years, year); !found {
		s.years = slices.Insert(s.years, i, year)
	}
}

// parseDay parses one item of the day of month: a range, L, L-3, LW or 15W.
func (s *Schedule) parseDay(item string) error {
	switch {
	case item == "L":
		s.daysBeforeLast.add(0)
	case item == "LW":
		s.nearestWeekdays.add(dayField.max)
	case strings.HasPrefix(item, "L-"):
		return dayField.parseValue(item[len("L-"):], s.daysBeforeLast.add)
	case strings.HasSuffix(item, "W"):
		return dayField.parseValue(strings.TrimSuffix(item, "W"), s.nearestWeekdays.add)
	default:
		return dayField.parseRange(item, s.days.add)
	}
	return nil
}

// parseWeekday parses one item of the day of week: a range, L, 5L or 1#2.
func (s *Schedule) parseWeekday(item string) error {
	if day, nth, ok := strings.Cut(item, "#"); ok {
		week, err := strconv.Atoi(nth)
		if err != nil || week < 1 || week > 5 {
			return fmt.Errorf("%s: %q after # is not between 1 and 5", weekdayField.name, nth)
		}
		return weekdayField.parseValue(day, func(n int) { s.nthWeekdays[n%7].add(week) })
	}
	switch {
	case item == "L": // the last day of the week, which is Sunday in Metronome
		s.weekdays.add(int(time.Sunday))
		return nil
	case strings.HasSuffix(item, "L"):
		return weekdayField.parseValue(strings.TrimSuffix(item, "L"), func(n int) { s.lastWeekdays.add(n % 7) })
	}
	return weekdayField.parseRange(item, func(n int) { s.weekdays.add(n % 7) })
}

// parseRange calls add for each value of an item such as *, 5, 1-5, */15, /15, 10/2 or 1-9/2.
func (f *field) parseRange(item string, add func(int)) error {
	span, stepText, hasStep := strings.Cut(item, "/")
	step := 1
	if hasStep {
		n, err := strconv.Atoi(stepText)
		if err != nil || n < 1 || n > f.max {
			return fmt.Errorf("%s: step %q is not between 1 and %d", f.name, stepText, f.max)
		}
		step = n
	}
	from, to, err := f.parseSpan(span, hasStep)
	if err != nil {
		return err
	}
	for n := from; n <= to; n += step {
		add(n)
	}
	return nil
}

// parseSpan returns the first and last value of an item without its step. A range of weekdays may wrap around the
// end of the week (FRI-MON); its last value is then above 6.
func (f *field) parseSpan(span string, hasStep bool) (from, to int, err error) {
	from, to = f.min, f.max
	if f == weekdayField {
		to = int(time.Saturday)
	}
	if span == "*" || span == "" && hasStep || span == "?" && (f == dayField || f == weekdayField) {
		return from, to, nil
	}
	first, last, isRange := strings.Cut(span, "-")
	if err := f.parseValue(first, func(n int) { from = n }); err != nil {
		return 0, 0, err
	}
	switch {
	case isRange:
		if err := f.parseValue(last, func(n int) { to = n }); err != nil {
			return 0, 0, err
		}
	case !hasStep:
		to = from
	}
	switch {
	case to >= from:
		return from, to, nil
	case f == weekdayField:
		return from, to + 7, nil
	}
	// Reject a descending range. Metronome accepts it but uses only its first value, which is never what the user
	// means.
	return 0, 0, fmt.Errorf("%s: range %s ends before it starts; write %d-%d,%d-%d",
		f.name, span, from, f.max, f.min, to)
}

// parseValue calls add with the value of a number or a name.
func (f *field) parseValue(text string, add func(int)) error {
	n, err := strconv.Atoi(text)
	if i := slices.Index(f.names, text); i >= 0 {
		n, err = f.min+i, nil
	}
	if err != nil || n < f.min || n > f.max {
		return fmt.Errorf("%s: %q is not between %d and %d", f.name, text, f.min, f.max)
	}
	add(n)
	return nil
}
