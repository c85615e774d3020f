// Package registryconfig defines the image registry settings that an agent shares with a privileged executor which has
// its own container runtime.
package registryconfig
