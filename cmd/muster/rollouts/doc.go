// Package rollouts implements `muster rollout`, `muster node restart` and `muster node reboot`.
package rollouts
