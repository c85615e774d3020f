package jobs

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/runner/driver"
)

// backoffFactor multiplies the delay before each further launch of an item. The first delay is one second.
const backoffFactor = 1.15

// Items summarizes the items of a run. The rest are waiting, or were not completed when the run ended.
type Items struct {
	Total     int   `json:"total"`
	Succeeded int   `json:"succeeded"`
	Running   int   `json:"running"`
	Failed    []int `json:"failed"`   // numbers of the items that will not run again
	Retrying  []int `json:"retrying"` // numbers of the items that have failed and will run again

	// Unfinished lists the items of a failed run that were stopped or never started, as FormatItems does. It is empty
	// if the run has only one item.
	Unfinished string `json:"unfinished,omitempty"`
}

func (r *run) items() Items {
	items := Items{
		Total: r.Count, Succeeded: r.tasks.count(slotSucceeded),
		Running: r.tasks.count(slotActive), Failed: []int{}, Retrying: []int{},
	}
	for _, number := range slices.Sorted(r.tasks.numbers(slotAnyFailed | slotAnyLost)) {
		switch t := r.tasks.newest(number); {
		case r.Result == "" && r.fatal&(1<<r.tasks.states[number]) == 0:
			items.Retrying = append(items.Retrying, number)
		case t.Killed.IsZero() || t.Lost: // an item that was stopped with its run has not failed
			items.Failed = append(items.Failed, number)
		}
	}
	if r.Result == Failed && items.Total > 1 && !r.Recovered {
		items.Unfinished = FormatItems(r.unfinishedItems(items))
	}
	return items
}

// unfinishedItems returns the numbers of the items that have neither succeeded nor failed.
func (r *run) unfinishedItems(items Items) (numbers []int) {
	finished := slices.AppendSeq(slices.Clone(items.Failed), r.tasks.numbers(slotSucceeded))
	slices.Sort(finished)
	for number := range items.Total {
		if _, found := slices.BinarySearch(finished, number); !found {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// toleratedFailures returns how many items of a run may fail before the others are stopped.
func (r *run) toleratedFailures() int {
	spec := r.spec()
	independent := !spec.StartTogether && (spec.count() > 1 || spec.Restart.Attempts > 0)
	if spec.MaxFailed == nil && independent {
		return spec.count()
	}
	return spec.maxFailed()
}

// classifySlots returns two sets of slot states. A slot in the first set needs a new task now. One in the second set
// has failed, and gets no further task.
func (r *run) classifySlots(now time.Time) (missing, fatal slotState) {
	var lost slotState
	if !now.Before(r.awaitUntil) {
		lost = slotAnyLost
	}
	if r.spec().Restart.Policy == OnFailure && !reached(now, r.RestartUntil) {
		return slotEmpty | slotFailed | lost, slotExhausted
	}
	return slotEmpty, slotAnyFailed | lost
}

// missingTasks returns the number of tasks that the run may launch now.
func (r *run) missingTasks(now time.Time) int {
	missing, _ := r.classifySlots(now)
	switch spec := r.spec(); {
	case spec.StartTogether && r.tasks.count(slotDelayed) > 0:
		return 0
	case spec.StartTogether:
		return r.tasksOfNextAttempt(missing)
	case spec.Parallelism > 0:
		return max(0, min(r.tasks.count(missing), spec.Parallelism-len(r.tasks.active)))
	}
	return r.tasks.count(missing)
}

// backOff delays the next launch of an item whose task has ended at the given time.
func (r *run) backOff(number int, ended time.Time) {
	sl := r.tasks.slots[number]
	delay := min(math.Pow(backoffFactor, float64(max(0, sl.failures+sl.setbacks-1))), r.spec().MaxLaunchDelay)
	r.tasks.delay(number, ended.Add(definition.Duration(delay)))
}

// postpone is like backOff for a task that has not failed.
func (r *run) postpone(number int, now time.Time) {
	r.tasks.slots[number].setbacks++
	r.backOff(number, now)
}

// restoreDelays continues the delays of a loaded run. The previous leader's clock may have been ahead.
func (r *run) restoreDelays(now time.Time) {
	for number := range r.tasks.numbers(slotFailed) {
		r.backOff(number, driver.Earliest(now, r.tasks.newest(number).Completed))
	}
}

// describeFailures names items whose last task has failed, with the cause for the first one.
func (r *run) describeFailures(numbers []int) string {
	t := r.tasks.newest(numbers[0])
	cause := fmt.Sprintf("task failed on %s: %s", t.Host, t.Message)
	if len(r.tasks.slots) == 1 {
		return cause
	}
	return fmt.Sprintf("%s (failed items: %s)", cause, FormatItems(numbers))
}

// persistentFailures describes the items of an active run that have failed for good or repeatedly, or returns "".
func (r *run) persistentFailures() string {
	const repeatedly = 3
	var numbers []int
	for number := range r.tasks.numbers(slotAnyFailed | slotActive) {
		if r.tasks.slots[number].failures >= repeatedly || r.fatal&(1<<r.tasks.states[number]) != 0 {
			numbers = append(numbers, number)
		}
	}
	if len(numbers) == 0 {
		return ""
	}
	slices.Sort(numbers)
	return fmt.Sprintf("failing items of run %s: %s", r.ID, FormatItems(numbers))
}

// FormatItems formats ascending item numbers, as in "3, 7-9". It abbreviates a long list.
func FormatItems(numbers []int) string {
	const maxRanges = 20
	var ranges []string
	for len(numbers) > 0 && len(ranges) < maxRanges {
		n := 1
		for n < len(numbers) && numbers[n] == numbers[0]+n {
			n++
		}
		text := strconv.Itoa(numbers[0])
		if n > 1 {
			text += "-" + strconv.Itoa(numbers[n-1])
		}
		ranges, numbers = append(ranges, text), numbers[n:]
	}
	if len(numbers) > 0 {
		ranges = append(ranges, fmt.Sprintf("and %d more", len(numbers)))
	}
	return strings.Join(ranges, ", ")
}
