// Package gpu discovers what containers need to use this machine's GPUs: the device files, and the driver's libraries
// and binaries, which must match the kernel module. Its step mounts those files into containers with an image. The
// container driver decides which container gets which GPU.
package gpu
