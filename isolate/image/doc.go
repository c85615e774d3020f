// Package image implements the step that gives a container its root file system from an image. It pulls images from
// registries, OCI layouts and docker-archives. Layers are stored unpacked and content-addressed, so that images can
// share them, and unused images are garbage-collected.
//
// The step also updates the Spec with the image's command, environment, working directory and user, and with the
// settings in DockerInfo. It mounts nothing; the container's shim does that in its own mount namespace.
package image
