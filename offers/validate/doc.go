// Package validate validates client input: calls, frameworks, tasks, operations and quotas. Its error messages match
// those of Mesos. Its functions depend only on their arguments and modify nothing.
//
// The size of each call is limited, because the master handles one call at a time and some costs are quadratic. For
// example, converting one resource takes about 4 µs for each distinct reservation or volume on the agent. One ACCEPT
// may therefore convert 20 resources on an agent with 1,000 reservations and volumes, or 200 resources on an agent with
// 100.
package validate
