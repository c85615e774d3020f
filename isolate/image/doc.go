// Package image implements the step that gives a container its root file system from an image. It pulls images from
// registries, OCI layouts and docker-archives, stores their layers unpacked, shared and content-addressed, and
// garbage-collects unused ones. It applies the image's command, environment, working directory and user, and the
// settings in DockerInfo, to the Spec. It mounts nothing: the container's shim does that in its own namespace.
package image
