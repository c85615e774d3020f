// Package oversubscribe offers resources that tasks have been allocated but are predicted not to use as revocable
// resources. It also limits how much of the unallocated resources the leader offers in that way. It reclaims both when
// non-revocable tasks are slowed down.
//
// An Oversubscriber runs alongside the agent in its own goroutine. Every second it samples task usage, records it in a
// persistent history, predicts the peak usage of non-revocable tasks with telemetry/estimate, and tells the agent how
// much to offer. While revocable tasks run, it also measures contention several times per second and applies the
// decisions of telemetry/qos, which throttle, freeze or evict those tasks. The same controller sets the CPU
// weights of batch tasks, even if oversubscription and QoS are off.
//
// It reads the agent's published state like any other reader. It sends the agent only the revocable total, the
// containers to evict and the containers that are frozen. It monitors and throttles top-level containers. Their cgroups
// include those of nested containers, so an executor is counted together with its tasks. The exception is a task that
// names its own cgroup in a custom executor, which is treated like a top-level container.
//
// While container or machine usage cannot be read, no additional resources are offered.
//
// While the daemon is down, revocable tasks keep their limits and frozen ones stay frozen, because an upgrade takes
// only seconds. After a kill -9 their state is unknown, so the first QoS window sets it explicitly for every revocable
// task. An Oversubscriber that is turned off removes all limits.
package oversubscribe
