package estimate

// task is the usage history of one task.
type task struct {
	id        string
	firstStep int64 // step in which the task first appeared or its allocation last grew
	kinds     [NumKinds]usage
	inherited bool // its history has been inherited since firstStep
	seen      bool // the task was in the latest call to Observe
}

// usage is a task's history for one resource.
type usage struct {
	limit      float64
	past       window // mean usage of each step
	week       peaks  // peak usage of the last week, with one value per stepsPerPeak steps
	age        int    // number of measured steps since the task's warm-up last restarted
	unmeasured int    // steps since the latest measurement

	// The following fields describe the current step.
	sum   float64
	count int
	now   float64 // the latest measurement
}

// observe records a measurement and reports whether the task's allocation has grown. A larger allocation restarts the
// task's warm-up, because the container may now run additional tasks whose usage is unknown.
func (u *usage) observe(used, limit float64) (grown bool) {
	if !measured(limit) {
		limit = 0
	}
	if grown = limit > u.limit; grown {
		u.age = 0
	}
	u.limit = limit
	if measured(used) {
		u.sum += used
		u.count++
		u.now = used
	}
	return grown
}

// closeStep completes the current step. If the step has no measurements, it gets the value of the previous step. If
// measurements are missing for longer than the warm-up period, the task's warm-up restarts. The task keeps its history.
func (u *usage) closeStep(warm int) {
	switch {
	case u.count > 0:
		u.push(u.sum / float64(u.count))
		u.age++
		u.unmeasured = 0
	case u.past.len() == 0:
	case u.unmeasured < warm:
		u.push(u.past.last())
		u.unmeasured++
	default:
		u.age = 0
	}
	u.sum, u.count = 0, 0
}

func (u *usage) push(v float64) {
	u.past.push(v)
	u.week.push(v)
}

// level returns the mean usage so far in the current step. If the step has no measurement yet, it returns the mean of
// the previous step.
func (u *usage) level() float64 {
	switch {
	case u.count > 0:
		return u.sum / float64(u.count)
	case u.past.len() > 0:
		return u.past.last()
	}
	return 0
}

// cold reports whether the task has too little history to predict from.
func (u *usage) cold(warm int) bool { return u.age < warm }
