// Package bpf measures containers with eBPF programs. It counts CPU time, run-queue latency, context switches, page
// faults, block I/O, network traffic and OOM kills without modifying the containers. Metrics that are available only in
// cgroup files come from telemetry/cgroup.
package bpf

//go:generate go tool bpf2go -cc clang -strip llvm-strip -target bpfel -type usage usage usage.bpf.c -- -O2 -g -mcpu=v3 -Wall -Werror
