// Package top implements "muster top", a live view of the resource usage of nodes and tasks.
package top
