// Package image implements the commands that push, pull, list and remove container images.
package image
