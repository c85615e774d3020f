package cron

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Schedule is an expression that was understood.
type Schedule struct {
	minutes, hours, days, months, weekdays set
	years                                  map[int]bool // nil: all
	special                                []special    // days besides; nil with days set: those alone
	specialWeekdays                        []special
	everyHour                              bool
}

// set of small numbers.
type set uint64

func (s set) has(n int) bool { return s&(1<<n) != 0 }

// special is a day that depends on the month.
type special struct {
	kind rune // L: the last day; W: the working day next to day; l: the last weekday day; #: its nth
	day  int
	nth  int
}

type field struct {
	name     string
	from, to int
	names    []string // from from on
}

var (
	months   = []string{"JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"}
	weekdays = []string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"}
	fields   = []field{
		{"minute", 0, 59, nil}, {"hour", 0, 23, nil}, {"day of month", 1, 31, nil}, {"month", 1, 12, months}, {"day of week", 0, 7, weekdays}, {"year", 1970, 2199, nil},
	}
	shorthands = map[string]string{
		"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
	}
)

// Parse reads an expression. One that is never due is an error, too.
func Parse(text string) (*Schedule, error) {
	if full, ok := shorthands[strings.ToLower(strings.TrimSpace(text))]; ok {
		text = full
	}
	parts := strings.Fields(text)
	if len(parts) != 5 && len(parts) != 6 {
		return nil, fmt.Errorf("cron %q: expecting 5 fields, as 30 2 * * MON-FRI, and perhaps a year", text)
	}
	s := &Schedule{}
	for i, into := range []*set{&s.minutes, &s.hours, &s.days, &s.months, &s.weekdays} {
		var special *[]special
		switch i {
		case 2:
			special = &s.special
		case 4:
			special = &s.specialWeekdays
		}
		if err := fields[i].read(strings.ToUpper(parts[i]), func(n int) { *into |= 1 << n }, special); err != nil {
			return nil, fmt.Errorf("cron %q: %w", text, err)
		}
	}
	if s.weekdays.has(7) {
		s.weekdays |= 1
	}
	s.everyHour = s.hours == 1<<24-1
	if len(parts) == 6 && parts[5] != "*" {
		s.years = map[int]bool{}
		if err := fields[5].read(parts[5], func(n int) { s.years[n] = true }, nil); err != nil {
			return nil, fmt.Errorf("cron %q: %w", text, err)
		}
	}
	if s.years == nil && s.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), time.UTC).IsZero() {
		return nil, fmt.Errorf("cron %q: there is no such day", text)
	}
	return s, nil
}

// read reads a field such as 1-5,10/2; special takes what depends on the month.
func (f field) read(text string, add func(int), special *[]special) error {
	for part := range strings.SplitSeq(text, ",") {
		if special != nil {
			if one, ok, err := f.special(part); err != nil {
				return err
			} else if ok {
				*special = append(*special, one)
				continue
			}
		}
		span, stepText, stepped := strings.Cut(part, "/")
		step := 1
		if stepped {
			n, err := strconv.Atoi(stepText)
			if err != nil || n < 1 || n > f.to {
				return fmt.Errorf("%s: %q is no step of 1 to %d", f.name, stepText, f.to)
			}
			step = n
		}
		from, to := f.from, f.to
		if f.name == "day of week" {
			to = 6
		}
		if span != "*" && (span != "?" || special == nil) {
			first, last, ranged := strings.Cut(span, "-")
			var err error
			if from, err = f.number(first); err != nil {
				return err
			}
			switch {
			case ranged:
				if to, err = f.number(last); err != nil {
					return err
				}
			case !stepped:
				to = from
			}
			if to < from {
				return fmt.Errorf("%s: %s ends before it begins", f.name, span)
			}
		}
		for n := from; n <= to; n += step {
			add(n)
		}
	}
	return nil
}

func (f field) number(text string) (int, error) {
	if i := slices.Index(f.names, text); i >= 0 {
		return f.from + i, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < f.from || n > f.to {
		return 0, fmt.Errorf("%s: %q is not %d to %d", f.name, text, f.from, f.to)
	}
	return n, nil
}

// special reads L, LW, 15W of a month, and 5L, 5#3 of a week.
func (f field) special(text string) (special, bool, error) {
	ofMonth := f.name == "day of month"
	number := func(of string) (int, error) {
		n, err := f.number(of)
		if !ofMonth {
			n %= 7
		}
		return n, err
	}
	switch {
	case ofMonth && text == "L":
		return special{kind: 'L'}, true, nil
	case ofMonth && text == "LW":
		return special{kind: 'W', day: 31}, true, nil
	case ofMonth && strings.HasSuffix(text, "W"):
		n, err := number(strings.TrimSuffix(text, "W"))
		return special{kind: 'W', day: n}, true, err
	case !ofMonth && text == "L":
		return special{}, false, fmt.Errorf("%s: L wants a day, as 5L for the last Friday", f.name)
	case !ofMonth && strings.HasSuffix(text, "L"):
		n, err := number(strings.TrimSuffix(text, "L"))
		return special{kind: 'l', day: n}, true, err
	case !ofMonth && strings.Contains(text, "#"):
		day, nth, _ := strings.Cut(text, "#")
		n, err := number(day)
		k, errToo := strconv.Atoi(nth)
		if err == nil && (errToo != nil || k < 1 || k > 5) {
			err = fmt.Errorf("%s: %q is not 1 to 5", f.name, nth)
		}
		return special{kind: '#', day: n, nth: k}, true, err
	}
	return special{}, false, nil
}
