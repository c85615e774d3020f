// Package schedule generates fault schedules. It is deterministic: the same seed and Config produce the same events.
package schedule
