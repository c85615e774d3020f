// Package csi implements the forms of `muster volume` for CSI volumes.
package csi
