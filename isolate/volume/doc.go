// Package volume implements the step that prepares the volumes in a ContainerInfo: host paths that the operator allows,
// paths in the container's or its parent's sandbox, secrets and tmpfs mounts. It enforces the policy and creates
// directories. The driver does the mounting.
package volume
