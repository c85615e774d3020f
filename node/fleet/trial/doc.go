// Package trial restarts the daemon with another binary or other settings, and rolls the change back unless the new
// daemon becomes healthy in time. The previous binary makes that decision.
//
// The package owns the directory "trial" in the node directory. It never changes the installed binary, and it neither
// verifies signatures nor interprets settings.
package trial
