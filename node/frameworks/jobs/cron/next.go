package cron

import (
	"slices"
	"time"
)

// searchYears is how many years ahead Next searches if the expression has no year field. Within 40 years, even 29
// February falls on every day of the week.
const searchYears = 41

const allHours set = 1<<24 - 1

// Next returns the first time after the given one at which the schedule is due, or zero if there is none.
//
// A time of day that is skipped when daylight saving time starts is due at the moment the clocks change. A time
// of day that occurs twice is due only the first time, unless the schedule matches every hour.
func (s *Schedule) Next(after time.Time, zone *time.Location) time.Time {
	after = after.In(zone)
	firstYear, firstMonth, firstDay := after.Date()
	lastYear := firstYear + searchYears
	if s.years != nil {
		lastYear = s.years[len(s.years)-1]
	}
	for year := firstYear; year <= lastYear; year, firstMonth, firstDay = year+1, time.January, 1 {
		if _, found := slices.BinarySearch(s.years, year); s.years != nil && !found {
			continue
		}
		for month := firstMonth; month <= time.December; month, firstDay = month+1, 1 {
			if t := s.nextInMonth(date{year, month, firstDay}, after); !t.IsZero() {
				return t
			}
		}
	}
	return time.Time{}
}

// Last returns the last time in (after, until] at which the schedule is due, or zero if there is none. It uses
// bisection, so an interval of many years costs only a few dozen calls of Next.
func (s *Schedule) Last(after, until time.Time, zone *time.Location) time.Time {
	var last time.Time
	for probe, limit := after, until; ; {
		switch next := s.Next(probe, zone); {
		case !next.IsZero() && !next.After(until):
			last, after = next, next
		case probe.Equal(after):
			return last
		default:
			limit = probe // nothing is due after probe
		}
		if probe = after; limit.Sub(after) > time.Minute {
			probe = after.Add(limit.Sub(after) / 2)
		}
	}
}

// date is a day of the calendar, in no particular time zone.
type date struct {
	year  int
	month time.Month
	day   int
}

// nextInMonth returns the first due time that is later than the given time. It searches from the given date to the end
// of that month.
func (s *Schedule) nextInMonth(d date, after time.Time) time.Time {
	if !s.months.has(int(d.month)) {
		return time.Time{}
	}
	end := time.Date(d.year, d.month+1, 0, 0, 0, 0, 0, time.UTC)
	for length := end.Day(); d.day <= length; d.day++ {
		weekday := (end.Weekday() + time.Weekday(35+d.day-length)) % 7
		// Both the day of the month and the day of the week must match, as in Metronome. Unix cron requires only one of
		// them.
		if !s.matchesDay(d.day, length, weekday) || !s.matchesWeekday(d.day, length, weekday) {
			continue
		}
		if t := s.nextOnDay(d, after); !t.IsZero() {
			return t
		}
	}
	return time.Time{}
}

// matchesDay reports whether the day-of-month field matches a day in a month of the given length.
func (s *Schedule) matchesDay(day, length int, weekday time.Weekday) bool {
	if s.days.has(day) || s.daysBeforeLast.has(length-day) {
		return true
	}
	// nW selects the day from Monday to Friday that is nearest to day n, within the same month.
	selected := func(n int) bool {
		return n >= 1 && n < length && s.nearestWeekdays.has(n) || n == length && s.nearestWeekdays>>length != 0
	}
	switch weekday {
	case time.Saturday, time.Sunday:
		return false
	case time.Monday:
		return selected(day) || selected(day-1) || day == 3 && selected(1)
	case time.Friday:
		return selected(day) || selected(day+1) || day == length-2 && selected(length)
	}
	return selected(day)
}

// matchesWeekday reports whether the day-of-week field matches a day in a month of the given length.
func (s *Schedule) matchesWeekday(day, length int, weekday time.Weekday) bool {
	return s.weekdays.has(int(weekday)) ||
		s.lastWeekdays.has(int(weekday)) && day > length-7 ||
		s.nthWeekdays[weekday].has((day-1)/7+1)
}

// nextOnDay returns the first due time on the given date that is later than the given time. The date is interpreted in
// the zone of the given time.
func (s *Schedule) nextOnDay(d date, after time.Time) time.Time {
	if s.hours == allHours { // follow elapsed time, so that a repeated hour is due twice
		t := d.at(0, 0, after.Location())
		if after.After(t) {
			t = t.Add(after.Sub(t).Truncate(time.Minute))
		}
		for ; t.Day() == d.day; t = t.Add(time.Minute) {
			if t.After(after) && s.minutes.has(t.Minute()) {
				return t
			}
		}
		return time.Time{}
	}
	hour := 0
	if year, month, day := after.Date(); d == (date{year, month, day}) {
		hour = after.Hour()
	}
	for ; hour < 24; hour++ {
		for minute := 0; s.hours.has(hour) && minute < 60; minute++ {
			if !s.minutes.has(minute) {
				continue
			}
			if t := d.at(hour, minute, after.Location()); t.After(after) {
				return t
			}
		}
	}
	return time.Time{}
}

// at returns the first moment at which the clocks of a time zone show the given time of day. If a clock change skips
// that time, it returns the moment of the change.
func (d date) at(hour, minute int, zone *time.Location) time.Time {
	t := time.Date(d.year, d.month, d.day, hour, minute, 0, 0, zone)
	start, end := t.ZoneBounds()
	// A clock change skipped this time of day, so use the nearest zone transition.
	if t.Hour() != hour || t.Minute() != minute {
		if !end.IsZero() && (start.IsZero() || end.Sub(t) < t.Sub(start)) {
			return end
		}
		return start
	}
	if !start.IsZero() { // the same time of day may have occurred before the clocks went back
		_, offset := t.Zone()
		_, previousOffset := start.Add(-time.Second).Zone()
		earlier := t.Add(time.Duration(offset-previousOffset) * time.Second)
		if earlier.Before(start) && earlier.Hour() == hour && earlier.Minute() == minute {
			return earlier
		}
	}
	return t
}
