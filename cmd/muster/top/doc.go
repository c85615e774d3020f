// Package top implements "muster cluster top", a live view of the resource usage of nodes and tasks.
package top
