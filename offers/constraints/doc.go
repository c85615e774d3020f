// Package constraints evaluates a framework's offer constraints to decide which agents they exclude. It follows Mesos's
// semantics and limits.
package constraints
