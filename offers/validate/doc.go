// Package validate validates client input: calls, frameworks, tasks, operations and quotas. Its error messages match
// those of Mesos. It depends only on its arguments and modifies nothing.
//
// The size of each call is limited, because the master handles one call at a time and some costs are quadratic.
// Converting one resource takes about 4 µs for each part of its agent, where a part is a distinct reservation or
// volume. One ACCEPT may therefore convert 20 resources on an agent with 1,000 parts, or 200 on an agent with 100.
package validate
