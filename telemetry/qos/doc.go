// Package qos decides how to throttle, freeze or evict revocable tasks when they degrade the non-revocable
// tasks on the same machine. For each short time window, a Controller receives every task's usage and CPU wait time. It
// returns the limits for each revocable task and the reasons for any change. It also decides when batch tasks must
// stop yielding to get their requests.
//
// The package is deterministic: it reads no clock, starts no goroutines and does no I/O. The caller takes the
// measurements and applies the decisions.
package qos
