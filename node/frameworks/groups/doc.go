// Package groups stores the settings of groups and serves their API. It supplies them to the schedulers on the leader,
// and to the nodes that decide who may enter a container.
package groups
