package cron

import (
	"fmt"
	"strings"
)

// CheckUnambiguous rejects an expression that Parse accepts, but that its author has probably written for a program that
// reads it differently. It leaves all other errors to Parse.
func CheckUnambiguous(text string) error {
	parts := strings.Fields(text)
	if len(parts) != 5 && len(parts) != 6 {
		return nil
	}
	if len(parts) == 6 && parts[5] == "*" {
		return fmt.Errorf("cron %q: there is no field for seconds: remove the first field if it has them, or else the last", text)
	}
	// Unix cron runs on either day, unless one of the fields starts with an asterisk.
	restricts := func(field string) bool { return field[0] != '*' && field != "?" }
	if len(parts) == 5 && restricts(parts[2]) && restricts(parts[4]) && !matchesEveryDay(text) {
		return fmt.Errorf("cron %q: has both a day of month and a day of week: use one of them, such as MON#1 for the "+
			"first Monday, or add the years, such as 2000-2199, to require both", text)
	}
	return nil
}

// matchesEveryDay reports whether each of the two day fields matches every day. If only one does, Unix cron runs daily,
// unlike muster.
func matchesEveryDay(text string) bool {
	const allDays, allWeekdays set = 1<<32 - 2, 1<<7 - 1
	s, err := Parse(text)
	return err == nil && s.days == allDays && s.weekdays == allWeekdays
}
