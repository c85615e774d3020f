package cron

import (
	"slices"
	"time"
)

// searched is how many days are looked at: leap days fall on all days of the week within 40 years.
const searched = 41 * 366

// Next is when the schedule is due next after a time, zero for never. A time of day that a
// change to summer time leaves out is due when the clocks change; one that comes twice is due
// the first time, unless the schedule is of every hour.
func (s *Schedule) Next(after time.Time, in *time.Location) time.Time {
	after = after.In(in)
	y, m, d := after.Date()
	for i := range searched {
		day := time.Date(y, m, d+i, 12, 0, 0, 0, in) // noon exists everywhere
		if !s.on(day) {
			continue
		}
		if t := s.within(day, after); !t.IsZero() {
			return t
		}
	}
	return time.Time{}
}

// within is the first time of a day that is after a time.
func (s *Schedule) within(day, after time.Time) time.Time {
	y, m, d := day.Date()
	if s.everyHour { // by the time that passes, whatever the clocks show
		for t := moment(y, m, d, 0, 0, day.Location()); t.Day() == d; t = t.Add(time.Minute) {
			if t.After(after) && s.minutes.has(t.Minute()) {
				return t
			}
		}
		return time.Time{}
	}
	for h := range 24 {
		for minute := 0; s.hours.has(h) && minute < 60; minute++ {
			if !s.minutes.has(minute) {
				continue
			}
			if t := moment(y, m, d, h, minute, day.Location()); t.After(after) {
				return t
			}
		}
	}
	return time.Time{}
}

// moment is when clocks first show a time, or jump over it.
func moment(y int, m time.Month, d, h, minute int, in *time.Location) time.Time {
	t := time.Date(y, m, d, h, minute, 0, 0, in)
	begins, ends := t.ZoneBounds()
	if t.Hour() != h || t.Minute() != minute { // left out: it is beside a change
		if !ends.IsZero() && (begins.IsZero() || ends.Sub(t) < t.Sub(begins)) {
			return ends
		}
		return begins
	}
	if !begins.IsZero() { // it may have been shown before the clocks were put back
		_, now := t.Zone()
		_, before := begins.Add(-time.Second).Zone()
		if earlier := t.Add(time.Duration(now-before) * time.Second); earlier.Before(begins) && earlier.Hour() == h && earlier.Minute() == minute {
			return earlier
		}
	}
	return t
}

// on says whether the schedule is due on a day: both its day of the month and its day of the
// week must fit, as in Metronome.
func (s *Schedule) on(day time.Time) bool {
	if !s.months.has(int(day.Month())) || s.years != nil && !s.years[day.Year()] {
		return false
	}
	fits := func(one special) bool { return one.on(day) }
	return (s.days.has(day.Day()) || slices.ContainsFunc(s.special, fits)) && (s.weekdays.has(int(day.Weekday())) || slices.ContainsFunc(s.specialWeekdays, fits))
}

func (s special) on(day time.Time) bool {
	last := time.Date(day.Year(), day.Month()+1, 0, 12, 0, 0, 0, time.UTC).Day()
	switch s.kind {
	case 'L':
		return day.Day() == last
	case 'W':
		return day.Day() == workingDay(day.Year(), day.Month(), min(s.day, last), last)
	case 'l':
		return int(day.Weekday()) == s.day && day.Day() > last-7
	}
	return int(day.Weekday()) == s.day && (day.Day()-1)/7+1 == s.nth
}

// workingDay is the one next to a day, in the same month.
func workingDay(y int, m time.Month, d, last int) int {
	switch time.Date(y, m, d, 12, 0, 0, 0, time.UTC).Weekday() {
	case time.Saturday:
		if d == 1 {
			return 3
		}
		return d - 1
	case time.Sunday:
		if d == last {
			return d - 2
		}
		return d + 1
	}
	return d
}
