// Package taskcgroup measures, throttles and kills the cgroups that custom executors create for their tasks. See
// tasklabel.Cgroup.
//
// The executor owns these cgroups. It may create one at any time after the launch, create it again, or never create it.
// The package therefore polls, never creates or removes a cgroup, and stores nothing on disk.
package taskcgroup
