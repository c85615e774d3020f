// Package cgroup reads resource usage from a container's cgroup files. It supports cgroup v2, v1 and hybrid hosts.
//
// Its Source is the fallback for hosts that cannot load eBPF programs. telemetry/bpf also uses this package for the
// metrics that only cgroup files provide: memory, throttling and the number of processes.
package cgroup
