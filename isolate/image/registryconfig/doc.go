// Package registryconfig defines the image registry settings that other packages share with the image store: the URL of
// a mirror, and the settings that an agent passes to a privileged executor which has its own container runtime.
package registryconfig
